import { type KnownVms, vmLines, vmsStatus, VmStates } from "../src/index.ts";
import type { InstanceReport, VmReport } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { GIVEN, known, record, report } from "./vm-fixture.ts";

/** Builds a reply in which web was last reported running on node 2. */
function answer(
  change: Partial<KnownVms>,
  instance: Partial<InstanceReport> = {},
  host: Partial<VmReport> = {},
) {
  const last = report(2, [record("web")], ["web"]);
  const reports = [{ ...last, ...host, copies: last.copies.map((each) => ({ ...each, ...instance })) }];
  const table = [{ vm: "web", owner: 2, placement: GIVEN, movingTo: null }];
  return known({ reports, table, blocked: [], silent: [], ...change });
}

function displayed(own: KnownVms, master: KnownVms | null = own) {
  const status = vmsStatus({ value: { own, master }, ageMs: 0, problem: "" });
  const instances = new VmStates(own, master).instancesOf("web", (master ?? own).reports);
  return {
    states: [vmLines(own, master)[0]?.state, ...instances.map(({ state }) => state)],
    running: status?.running,
    waiting: status?.waiting.map(({ vm }) => vm),
  };
}

const waits = (state: string) => ({ states: [state, state], running: 0, waiting: ["web"] });

describe("the state of a VM that was last reported running", () => {
  it("is running while its host reports", () => {
    expect(displayed(answer({}))).toEqual({ states: ["running", "running"], running: 1, waiting: [] });
  });

  it.each([
    ["down", "its host is fenced", answer({ silent: [2], down: ["web"] })],
    ["unknown", "its host is only silent", answer({ silent: [2] })],
    ["unknown", "its host's libvirt is silent", answer({}, {}, { hypervisorSilent: true })],
    ["crashed", "its guest has panicked", answer({}, { state: "paused", held: true, pausedBy: "panic" })],
    ["suspended", "its guest sleeps", answer({}, { condition: "suspended" })],
    ["shutting down", "its guest has ended", answer({}, { condition: "shutting-down" })],
    ["stalled", "a post-copy migration has failed", answer({}, { condition: "stalled" })],
    ["unknown", "libvirt's state is unknown", answer({}, { condition: "unknown" })],
    ["unknown", "a later version names a condition", answer({}, { condition: "constructor" })],
    [
      "paused",
      "libvirt's reason is unknown",
      answer({}, { state: "paused", held: true, condition: "unknown" }),
    ],
    ["paused", "its fenced host reports again", answer({ down: ["web"] }, { state: "paused" })],
  ])("is %s when %s", (state, _when, own) => {
    expect(displayed(own)).toEqual(waits(state));
  });

  it("is unknown on a host that is cut off", () => {
    const own = answer({ silent: [2] });
    expect(displayed(own, null)).toEqual(waits("unknown"));
  });

  it("ends the line of a crashed VM with the command to run, whatever other notes it has", () => {
    const started = { definition: "d", gated: true, given: ["a CPU"] };
    const crashed = { state: "paused", held: true, pausedBy: "panic" } as const;
    const own = answer({}, crashed, { records: [record("web", { started })] });
    const status = vmsStatus({ value: { own, master: own }, ageMs: 0, problem: "" });
    expect(status?.waiting[0]?.why).toMatch(/quorate vm start web$/);
  });

  it("omits the stale problems that a silent host last reported", () => {
    const own = answer({ silent: [2] }, { state: "paused", held: true });
    expect(vmLines(own, own)[0]?.troubles).toEqual([]);
  });
});

describe("a VM that runs with more memory and CPUs than its definition", () => {
  it("is shown with them until it is down", () => {
    const started = { definition: "d", gated: true, size: { memoryMib: 512, vcpus: 2 } };
    const grown = (change: Partial<KnownVms>) => {
      const own = answer(change, {}, { records: [record("web", { started })] });
      return vmLines(own, own)[0];
    };
    expect(grown({})).toMatchObject({ memoryMib: 512, vcpus: 2 });
    expect(grown({ silent: [2], down: ["web"] })).toMatchObject({ memoryMib: 96, vcpus: 1 });
  });
});
