import { QuorateError, RETRY_HINTS } from "@quorate/contracts";
import { expect, it } from "vitest";
import { moveFailure } from "../../src/vm/step-failure.ts";

it.each([
  new QuorateError("HYPERVISOR_DOWN", "Libvirt is gone.", `Check libvirtd. ${RETRY_HINTS.sameHost}`),
  new QuorateError("NO_MEMORY", "No memory.", `Free some. ${RETRY_HINTS.otherHost}`),
  new Error("unexpected"),
])("a move that fails with %s is not said to be repeated", (error) => {
  const { hint } = moveFailure(error, 2).error;
  expect(hint).not.toMatch(/is tried/);
  expect(hint).toContain("quorate vm move does not");
});

it("names the host to which the hint of a failed move applies", () => {
  const error = new QuorateError("HYPERVISOR_DOWN", "Libvirt is gone.", "Check libvirtd on this host.");
  expect(moveFailure(error, 2).error.hint).toBe("Check libvirtd on node 2.");
});
