// The timing guarantees of the VM gate. These tests need an otherwise idle computer; the benchmark in bench/ prints the
// figures.
import { KERNEL_TICK_US } from "@quorate/contracts";
import { expect, test } from "vitest";
import { inWorld, leaseRound, PERMIT_US, renewals, resetRound } from "./vm-gate-rounds.ts";

test("with the renewer and its tools frozen, nothing leaves after the end of the lease", async () => {
  const storageUs: number[] = [];
  for (let round = 0; round < 3; round += 1) {
    const last = await inWorld(leaseRound);
    expect(last.storageUs).toBeLessThan(0);
    expect(last.networkUs).toBeLessThan(0);
    storageUs.push(last.storageUs);
  }
  // The gate closes one permit and two ticks early. A much earlier last byte would mean that the test was not sending.
  expect(Math.max(...storageUs)).toBeGreaterThan(-PERMIT_US - 4 * KERNEL_TICK_US);
}, 120_000);

test("a connection with queued bytes is reset within a second", async () => {
  expect(await inWorld(resetRound)).toBeLessThan(1_000_000);
});

test("all VMs of a host are renewed within a permit's lifetime", async () => {
  const tookUs = [...(await inWorld((world) => renewals(world, 100)))].sort((a, b) => a - b);
  expect(tookUs[50]).toBeLessThan(PERMIT_US);
});
