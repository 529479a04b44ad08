import { uuidOf } from "@quorate/host/identity";
import { expect, it } from "vitest";
import { uriOverSsh } from "../../src/commands/vm/libvirt-uri.ts";

it.each([
  ["qemu:///system", "10.0.0.2", "qemu+ssh://10.0.0.2/system"],
  ["qemu:///system", "root@fd00::2", "qemu+ssh://root@[fd00::2]/system"],
  ["qemu:///system", "ann@example.org@h2", "qemu+ssh://ann%40example.org@h2/system"],
  ["qemu+unix:///system?socket=/run/s", "h2", "qemu+ssh://h2/system?socket=/run/s"],
  ["qemu+tcp://localhost:16509/system", "h2", "qemu+ssh://h2/system"],
])("%s on %s is reached as %s", (local, sshName, uri) => {
  expect(uriOverSsh(local, sshName)).toBe(uri);
});

it("a domain is named by its UUID as virsh needs it, never by one in a comment", () => {
  const xml = "<domain><!-- <uuid>0</uuid> --><uuid> 51554F524154450080000000000000AB </uuid></domain>";
  expect(uuidOf(xml)).toBe("51554f52-4154-4500-8000-0000000000ab");
});
