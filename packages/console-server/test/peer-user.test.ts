import { expect, it } from "vitest";
import { ownersIn } from "../src/peer-user.ts";

const ends = "0      0      127.0.0.1:40000 127.0.0.1:7405";

it.each([
  ["root's socket", `${ends} ino:77 sk:1 cgroup:/ <->`, [0]],
  ["a user's socket", `${ends} timer:(keepalive,59sec,0) uid:1000 ino:77 sk:1 <->`, [1000]],
  ["a mapped address", "0 0 [::ffff:127.0.0.1]:40000 [::ffff:127.0.0.1]:7405 uid:33 ino:7 sk:1", [33]],
  ["a socket that is bound to a device", "0 0 127.0.0.1%lo:40000 127.0.0.1:7405 uid:33 ino:7 sk:1", [33]],
  ["a closed socket", `${ends} ino:0 sk:1`, []],
  ["the same port on another address", "0 0 127.0.0.2:40000 127.0.0.1:7405 ino:77 sk:1", []],
  ["the same port to another server", "0 0 127.0.0.1:40000 127.0.0.2:7405 ino:77 sk:1", []],
  ["a cgroup that is named like a socket", `${ends} uid:1000 ino:77 sk:1 cgroup:/${ends} ino:78 <->`, [1000]],
  ["an unknown field before the user", `${ends} new:1 uid:1000 ino:77 sk:1`, []],
])("reads the owner of %s", (_, line, owners) => {
  expect(ownersIn(`${line}\n`, "127.0.0.1:40000", "127.0.0.1:7405")).toEqual(owners);
});
