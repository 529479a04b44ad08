import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { DiskPresence, editToStore } from "../src/resources.ts";

it.each([
  { files: ["base"], isKept: false },
  { files: ["base", "top"], isKept: true },
  { files: ["base", "middle"], isKept: true },
  { files: [], isKept: true },
])("lets an edit drop only overlays that are certainly deleted: $files exist", async ({ files, isKept }) => {
  using directory = mkdtempDisposableSync(join(tmpdir(), "overlays-"));
  for (const file of files) writeFileSync(join(directory.path, file), "");
  const chain = ([top, ...below]: string[]): string =>
    top === undefined
      ? ""
      : `<source file='${directory.path}/${top}'/><backingStore type='file'>${chain(below)}</backingStore>`;
  const domain = (...images: string[]) =>
    `<domain><name>a</name><devices><disk type='file'>${chain(images)}<target dev='vda'/></disk></devices></domain>`;
  const presence = new DiskPresence({ nowUs: () => 0 });
  const kept = await presence.keepExistingSnapshots(domain("base"), domain("top", "middle", "base"));
  expect(kept !== null).toBe(isKept);
});

const NBD = "<source protocol='nbd' name='a'><host name='192.0.2.1' port='10809'/></source>";
const withDisk = (type: string, images: string) =>
  `<domain><name>a</name><uuid>51554f52-4154-4500-b000-000000000001</uuid><devices><disk type='${type}'>${images}<target dev='vda'/></disk></devices></domain>`;
const BASE = withDisk("network", NBD);
const OVERLAID = withDisk(
  "file",
  `<source file='/srv/top'/><backingStore type='network'>${NBD}</backingStore>`,
);

it.each([
  { current: "internal", of: BASE, outcome: "stored" },
  { current: "external", of: BASE, outcome: "UNSAFE" },
  { current: "internal", of: OVERLAID, outcome: "UNSAFE" },
])(
  "lets a stopped VM drop an overlay only for an internal snapshot below it: case %#",
  async ({ current, of, outcome }) => {
    const xml = `<domainsnapshot><disks><disk name='vda' snapshot='${current}'/></disks>${of}</domainsnapshot>`;
    const catalog = () =>
      Promise.resolve({ entries: [{ kind: "snapshot" as const, name: current, xml }], current });
    const presence = new DiskPresence({ nowUs: () => 0 });
    const edit = { vm: "a", before: OVERLAID, after: BASE, live: undefined, overlays: new Map(), catalog };
    const result = await editToStore(edit, presence).then(
      () => ({ code: "stored" }),
      (error: unknown) => error,
    );
    expect(result).toMatchObject({ code: outcome });
    expect((await presence.keepExistingSnapshots(BASE, OVERLAID)) === null).toBe(outcome === "stored");
  },
);

it.each([
  { live: "<domain><name>a</name><devices/></domain>", isKept: false },
  { live: OVERLAID, isKept: true },
])(
  "lets a running VM's revert drop only an overlay that it does not use: case %#",
  async ({ live, isKept }) => {
    const xml = `<domainsnapshot><domain/>${BASE.replaceAll("domain>", "inactiveDomain>")}</domainsnapshot>`;
    const entries = [{ kind: "snapshot" as const, name: "first", xml }];
    const catalog = () => Promise.resolve({ entries, current: "first" });
    const presence = new DiskPresence({ nowUs: () => 0 });
    await editToStore(
      { vm: "a", before: OVERLAID, after: BASE, live, overlays: new Map(), catalog },
      presence,
    );
    expect((await presence.keepExistingSnapshots(BASE, OVERLAID)) !== null).toBe(isKept);
  },
);
