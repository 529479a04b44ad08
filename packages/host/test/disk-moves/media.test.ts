import { mentioning } from "@quorate/testing";
import { expect, it } from "vitest";
import { localFilesOf } from "../../src/disk-moves/moved-definitions.ts";

function filesWithFloppy(readonly: string, isRunning: boolean) {
  const floppy = `<disk type='file' device='floppy'><source file='/srv/a.img'/><target dev='fda'/>${readonly}</disk>`;
  const definition = `<domain type='qemu'><name>a</name><devices>${floppy}</devices></domain>`;
  return localFilesOf({ vm: "a", definition, live: isRunning ? definition : null, sharedMounts: [] });
}

it("refuses to move a floppy to which the running guest can write", () => {
  const { media, obstacles } = filesWithFloppy("", true);
  expect(media).toEqual([]);
  expect(obstacles).toMatchObject([
    { hint: expect.stringMatching(mentioning("virsh change-media a fda --eject")) },
  ]);
});

it.each([
  ["<readonly/>", true],
  ["", false],
])("copies a floppy that cannot change: %s, running: %s", (readonly, isRunning) => {
  expect(filesWithFloppy(readonly, isRunning)).toMatchObject({ media: [{ target: "fda" }], obstacles: [] });
});
