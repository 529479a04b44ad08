import { isSameImage } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { diskUsesOf, hotpluggedDevices, removedDevices, runningDisks } from "../../src/index.ts";

const domain = (...devices: string[]) =>
  `<domain type='qemu'><name>a</name><uuid>00000000-0000-4000-8000-000000000001</uuid><memory>1024</memory><devices>${devices.join("")}</devices></domain>`;
const nbd = (name: string, target: string, host = "name='10.0.0.1'", more = "") =>
  `<disk type='network' device='disk'><source protocol='nbd' name='${name}'><host ${host}/></source><target dev='${target}'/>${more}</disk>`;
const drive = (file?: string) =>
  `<disk type='file' device='cdrom'>${file === undefined ? "" : `<source file='${file}'/>`}<target dev='hdc'/></disk>`;

const [SYSTEM, DATA] = [nbd("system", "vda"), nbd("data", "sda")];
const DEFINED = domain(SYSTEM, DATA, drive("/iso/a.iso"));

describe("a detached disk", () => {
  const live = domain(SYSTEM, drive("/iso/a.iso"));

  it("leaves the running definition, and stays noted until it is back", () => {
    const { notes } = removedDevices({ live, next: DEFINED, ran: DEFINED });
    expect(notes).toEqual([expect.stringContaining("disk sda (nbd:data) was detached")]);
    const ran = runningDisks(DEFINED, live) ?? "";
    expect(diskUsesOf(ran, []).map(({ target }) => target)).toEqual(["vda"]);
    expect(removedDevices({ live, next: DEFINED, ran, noted: notes }).notes).toEqual(notes);
    expect(removedDevices({ live: DEFINED, next: DEFINED, ran, noted: notes }).notes).toEqual([]);
  });

  it("is told apart from one that a new definition adds", () => {
    expect(removedDevices({ live, next: DEFINED, ran: live }).notes).toEqual([]);
  });

  it("stays noted beside another one that takes its target", () => {
    const { notes } = removedDevices({ live, next: DEFINED, ran: DEFINED });
    const other = domain(SYSTEM, nbd("other", "sda"), drive("/iso/a.iso"));
    const removed = removedDevices({ live: other, next: DEFINED, ran: live, noted: notes });
    expect(removed.notes).toEqual(notes);
    expect(hotpluggedDevices(other, DEFINED, live, removed.vacated).names).toEqual(["disk sda (nbd:other)"]);
  });
});

it.each([
  ["/iso/a.iso", undefined, /hdc is empty.*a\.iso/],
  ["/iso/a.iso", "/iso/b.iso", /hdc has \/iso\/b\.iso.*a\.iso/],
  [undefined, "/iso/b.iso", /b\.iso.*ejects/],
])("notes a drive that had %s and has %s, unless only its definition has changed", (before, now, note) => {
  const [defined, live] = [domain(drive(before)), domain(drive(now))];
  expect(removedDevices({ live, next: defined, ran: defined }).notes).toEqual([expect.stringMatching(note)]);
  expect(removedDevices({ live: defined, next: live, ran: defined }).notes).toEqual([]);
  expect(removedDevices({ live, next: live, ran: defined }).notes).toEqual([]);
});

describe("the identity of an image", () => {
  const isSame = (one: string, other: string) =>
    diskUsesOf(domain(one), []).some((mine) =>
      diskUsesOf(domain(other), []).some((theirs) => isSameImage(mine, theirs, false)),
    );

  it("does not depend on the target or on a default port, but on the server", () => {
    expect(isSame(DATA, nbd("data", "vdz", "name='10.0.0.1' port='10809'"))).toBe(true);
    expect(isSame(DATA, nbd("data", "sda", "name='10.0.0.2'"))).toBe(false);
  });

  it("is read from a domain that Quorate could not manage, without its read-only disks", () => {
    const socket = nbd("x", "vda", "transport='unix' socket='/run/x.sock'");
    const uses = diskUsesOf(
      domain(socket, nbd("y", "vdb", "name='nas'", "<readonly/>"), drive("/a.iso")),
      [],
    );
    expect(uses).toMatchObject([{ target: "vda", access: "alone" }]);
  });
});
