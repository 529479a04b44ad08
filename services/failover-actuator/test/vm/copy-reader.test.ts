import { expect, it } from "vitest";
import { CopyReader } from "../../src/vm/verification/copy-reader.ts";
import { MemoryDrbd } from "./support/memory-drbd.ts";

const MIB = 1024 ** 2;

it("shares the bandwidth among all comparisons", async () => {
  const drbd = new MemoryDrbd().driver("", () => {});
  const reader = new CopyReader(drbd, () => 20);
  const question = { kind: "checksums", span: { volume: 0, offset: 0, bytes: MIB }, unitBytes: MIB } as const;
  const beganMs = performance.now();
  await Promise.all(["a", "b", "c", "d", "e"].map((id) => reader.answer(id, question)));
  // The fifth read waits for four others of 50 ms each. Load can only make that longer.
  expect(performance.now() - beganMs).toBeGreaterThan(150);
});
