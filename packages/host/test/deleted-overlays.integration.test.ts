import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { DiskPresence } from "../src/resources.ts";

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
