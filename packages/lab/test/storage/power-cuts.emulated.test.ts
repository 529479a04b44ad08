/** The core and the driver for replicated disks, on disks that lose unflushed writes. This part fits into CI. */
import { describe, expect, it } from "vitest";
import { cutAfterScatteredWrites, cutDuringResync } from "./power-cuts/scenarios.ts";

// Debian builds User-Mode Linux only for x86.
describe.runIf(process.arch === "x64")("no current copy lacks a write after a power cut", () => {
  it("of a resync's target", async () => {
    await expect(cutDuringResync()).resolves.toBeUndefined();
  });

  it("of a primary whose activity log has turned over", async () => {
    await expect(cutAfterScatteredWrites()).resolves.toBeUndefined();
  });
});
