import { QuorateError } from "@quorate/contracts";
import { createFakeHypervisor, FakeVms } from "@quorate/host/fakes";
import { expect, it } from "vitest";
import { probeGuest } from "../../src/vm/guest-probe.ts";

const STEP = { kind: "probe-guest", vm: "a", probe: { kind: "agent" }, checksBackup: true } as const;
const UNKNOWN = new QuorateError("TOOL_FAILED", "It did not end.", "Try again.");

it.each([
  ["stalls", () => Promise.resolve(true), expect.stringContaining("waiting")],
  ["cannot be checked", () => Promise.reject(UNKNOWN), expect.stringContaining("cannot tell")],
  ["answers", () => Promise.resolve(false), undefined],
])("a failed probe is excused unless the storage answers: it %s", async (_what, isStalled, exemption) => {
  const outcome = await probeGuest(STEP, createFakeHypervisor(new FakeVms()), { isStalled });
  expect(outcome).toEqual({ kind: "probed", failure: expect.any(String), exemption });
});
