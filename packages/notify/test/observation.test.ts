import { HostNames, type ReceivedReason, receivedCode } from "@quorate/contracts";
import { GRACE_MS, initialState, type NotifyInput, type Observation, step } from "@quorate/core-notify";
import type { JournalRow } from "@quorate/journal-file";
import type { NodeLine, Status, VmLine } from "@quorate/queries";
import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { type HostView, observationOf } from "../src/observation.ts";
import { isNotified } from "../src/planned-work.ts";

type Facts = NonNullable<ReceivedReason["facts"]>;
const problem = (code: string, facts: Facts = {}): ReceivedReason => ({
  code: receivedCode(code),
  message: `${code}.`,
  facts,
});
const row = (code: string, facts: Facts, seq = 1) =>
  ({ code, facts, seq, run: "r", node: 1, message: code, event: null }) as JournalRow;

/** Node 1 is master of three, and `third` says how node 3 is. Only what the observation reads is filled in. */
function observe(
  degraded: ReceivedReason[],
  third: Partial<NodeLine> = {},
  more: Partial<HostView> = {},
  own: Partial<Status> = {},
) {
  const line = (id: number) => ({
    id,
    state: "joined",
    isLocal: id === 1,
    isMember: true,
    drainedUntil: null,
  });
  const status = {
    node: { id: 1 },
    role: "master",
    quorate: "yes",
    leader: 1,
    view: { members: third.state === undefined ? [1, 2, 3] : [1, 2] },
    nodes: [line(1), line(2), { ...line(3), ...third }],
    ages: { peers: 0, report: 0 },
    machines: null,
    degraded,
    ...own,
  } as Status;
  const hosts = new HostNames([1, 2, 3].map((id) => ({ id, name: `h${id}` })));
  return observationOf({
    status,
    hosts,
    tokenMs: 1000,
    vms: [],
    lastVms: new Map(),
    neverHeard: [],
    rows: [],
    blackout: null,
    wasMember: true,
    ...more,
  });
}

const AWAY = [problem("peer_away", { node: 3 }), problem("machine_waits", { vm: "db", node: 3 })];

it("a failed host counts at once, with its VMs, and explains those that wait for it", () => {
  expect(
    observe(AWAY, { state: "failed" }, { lastVms: new Map([[3, ["db", "web"]]]) }).cluster,
  ).toMatchObject([
    { key: "host:3", graceMs: 0, vms: ["db", "web"], text: expect.stringContaining("h3") },
    { key: "vm:db", cause: "host:3" },
  ]);
});

it.each<Partial<NodeLine>>([{ state: "left" }, { state: "failed", drainedUntil: "2100-01-01T00:00:00Z" }])(
  "a host that is out of service on purpose opens no incident: %j",
  (third) => {
    const [host, vm] = observe([...AWAY, problem("drained"), problem("disarmed")], third).cluster;
    expect(host?.graceMs).toBeNull();
    expect(vm?.graceMs).toBeGreaterThan(10 * GRACE_MS);
  },
);

it("a drained host that fails with VMs on it is an incident", () => {
  const third = { state: "failed", drainedUntil: "2100-01-01T00:00:00Z" } as const;
  expect(observe([], third, { lastVms: new Map([[3, ["db"]]]) }).cluster).toMatchObject([{ graceMs: 0 }]);
});

it("a host that has not come up yet gets time", () => {
  expect(observe([], { state: "failed" }, { neverHeard: [3] }).cluster[0]?.graceMs).toBeGreaterThan(GRACE_MS);
});

it("a problem that this code does not know is told, but not what an administrator has set", () => {
  const { local } = observe(["NEW", "drained", "unprotected", "notify_failing"].map((code) => problem(code)));
  expect(local).toMatchObject([{ key: "NEW:1", graceMs: GRACE_MS, seenBy: 1 }]);
});

it("the newest crash or restart of each VM is an event, and a shutdown is not", () => {
  const rows = [
    row("VM_GUEST_RESET", { vm: "db" }),
    row("VM_GUEST_RESTARTED", { vm: "db", node: 2, cause: "probe" }, 2),
    row("VM_ENDED", { vm: "web", how: "shut-down" }, 3),
    row("VM_STARTED", { vm: "web" }, 4),
  ];
  expect(observe([], {}, { rows }).local).toMatchObject([{ key: "guest:db", event: "r/2", graceMs: 0 }]);
});

it("a forced stop is told at once", () => {
  const rows = [row("VM_SHUTTING_DOWN", { vm: "db" }, 1), row("VM_ENDED_HARD", { vm: "db" }, 2)];
  expect(observe([], {}, { rows }).local).toMatchObject([{ code: "VM_ENDED_HARD", vms: ["db"], graceMs: 0 }]);
});

it("a shutdown counts as notified once it is delivered, and both messages name the VMs that stay off", () => {
  const maintenance = { kind: "shutdown", id: "s", state: "running", text: "It is shut down.", hosts: [] };
  const during = observe([], {}, { staysOff: ["db"] }, { maintenance, nodes: [] } as unknown as Status);
  const after = observe([], {}, { vms: [] }, { nodes: [] });
  let state = initialState(1);
  const sent: { lines: readonly string[]; wasNotified: boolean }[] = [];
  const take = (input: NotifyInput, second: number) => {
    const result = step(state, input, { nowMs: second * 1000, wallMs: second * 1000 });
    state = result.state;
    for (const effect of result.effects) {
      if (effect.kind !== "send") continue;
      const wasNotified = isNotified("s", state.incidents.cluster, ["r"]);
      sent.push({ lines: effect.incident[effect.phase]?.lines ?? [], wasNotified });
      take({ kind: "sent", receiver: "r", outcome: { ok: true } }, second);
    }
  };
  take({ kind: "receivers", receivers: [{ id: "r", name: "r" }] }, 0);
  for (let second = 0; second < 60; second += 1) {
    const observation = { ...(second < 30 ? during : after), members: [1], nodes: [1] };
    take(
      { kind: "observed", observation: { ...observation, vmStates: new Map([["db", "db is stopped."]]) } },
      second,
    );
    take({ kind: "tick" }, second);
  }
  expect(sent.map(({ wasNotified }) => wasNotified)).toEqual([false, true]);
  expect(sent[0]?.lines.join()).toMatch(mentioning("quorate vm start db"));
  expect(sent[1]?.lines.join()).toMatch(mentioning("did not start", "db is stopped"));
});

it("a tool's edit is told at once if it is undone or ends failover", () => {
  expect(observe([problem("VM_EDIT_UNDONE")]).local).toMatchObject([{ graceMs: 0 }]);
  expect(observe([problem("failover_ended", { vm: "db", isEdit: true })]).cluster).toMatchObject([
    { key: "failover_ended:db", code: "VM_EDIT_ENDS_FAILOVER", graceMs: 0, vms: ["db"] },
  ]);
});

it("a guest that is being shut down or boots keeps its incident open", () => {
  const vms = ["failing", "booting", "ready"].map(
    (state) =>
      ({
        vm: state,
        state: "running",
        node: 1,
        wanted: "running",
        blocked: null,
        troubles: [],
        health: { state },
      }) as unknown as VmLine,
  );
  expect(Object.fromEntries(observe([], {}, { vms }).unready)).toEqual({
    failing: "failing",
    booting: "starting",
  });
});

it("a host without a quorum says so, unless it is being stopped", () => {
  const own = { role: "suspended", quorate: "no", leader: null } as const;
  expect(observe([problem("suspended")], {}, {}, own)).toMatchObject({
    isMember: false,
    isolation: { code: "suspended" },
  });
  expect(observe([problem("NODE_STOPPING")], {}, {}, own).isolation).toBeNull();
});

describe("the messages about a VM", () => {
  const FAILED = problem("guest_failed", { vm: "db", node: 2 });
  const WAITS = problem("machine_waits", { vm: "db" });
  const ENDED = row("VM_ENDED", { vm: "db", how: "died" });
  const RESTARTED = row("VM_GUEST_RESTARTED", { vm: "db", node: 2, cause: "probe" });

  /** These stand for the state of db's probe, which is no problem of the status. */
  const [BOOTING, UNREADY, READY] = [
    problem("health:booting"),
    problem("health:failed"),
    problem("health:ready"),
  ];

  /** Each period has its seconds, its problems and the decisions so far. Returns the titles that are sent in each. */
  function toldIn(...periods: [number, ReceivedReason[], ...JournalRow[]][]): string[][] {
    let state = initialState(1);
    let nowMs = 0;
    const take = (input: NotifyInput): string[] => {
      const result = step(state, input, { nowMs, wallMs: nowMs });
      state = result.state;
      return result.effects.flatMap((effect) => {
        if (effect.kind !== "send") return [];
        take({ kind: "sent", receiver: effect.receiver, outcome: { ok: true } });
        return effect.incident[effect.phase]?.title ?? [];
      });
    };
    take({ kind: "receivers", receivers: [{ id: "mail:a", name: "mail" }] });
    return periods.map(([seconds, problems, ...rows]) => {
      const health = problems.find(({ code }) => code.startsWith("health:"))?.code.slice("health:".length);
      const line = {
        vm: "db",
        state: "running",
        node: 1,
        blocked: null,
        troubles: [],
        health: { state: health },
      };
      const vms = health === undefined ? [] : [line as unknown as VmLine];
      const shown = problems.filter(({ code }) => !code.startsWith("health:"));
      const observation: Observation = { ...observe(shown, {}, { rows, vms }), members: [1] };
      take({ kind: "observed", observation });
      return Array.from({ length: seconds }).flatMap(() => {
        nowMs += 1000;
        return take({ kind: "tick" });
      });
    });
  }

  it("tell of a failed probe after a minute", () => {
    expect(toldIn([55, [FAILED]], [20, [FAILED]], [30, []])).toEqual([
      [],
      ["guest_failed"],
      ["Resolved: guest_failed"],
    ]);
  });

  it("resolve a crash only when the guest is ready", () => {
    expect(toldIn([300, [BOOTING], ENDED], [300, [UNREADY], ENDED], [20, [READY], ENDED])).toEqual([
      ["VM_ENDED"],
      [],
      ["Resolved: VM_ENDED"],
    ]);
  });

  it("resolve a storage's failure when its guests have booted, whether or not their probes pass", () => {
    const lost = problem("storage_gone", { vm: "db" });
    expect(toldIn([60, [lost]], [300, [BOOTING]], [20, [UNREADY]])).toEqual([
      ["storage_gone; affected: db"],
      [],
      ["Resolved: storage_gone; affected: db"],
    ]);
  });

  it("do not tell of a failed migration that a restart has ended before the message is due", () => {
    const refused = problem("MIGRATION_REFUSED", { subject: "db", remedy: "The VM keeps running." });
    expect(toldIn([63, [refused]], [60, []]).flat()).toEqual([]);
    expect(toldIn([70, [refused]]).flat()).toHaveLength(1);
  });

  it("tell of a crash loop at once, although the first crash is still open", () => {
    const loop = problem("machine_keeps_ending", { vm: "db" });
    expect(toldIn([10, [], ENDED], [10, [loop], ENDED])).toEqual([["VM_ENDED"], ["machine_keeps_ending"]]);
  });

  it("tell of a crash while a failed probe is open, and resolve neither while the VM is down", () => {
    expect(toldIn([600, [FAILED]], [600, [WAITS], ENDED], [60, []])).toEqual([
      ["guest_failed"],
      ["VM_ENDED"],
      ["Resolved: guest_failed", "Resolved: VM_ENDED"],
    ]);
  });

  it("are one incident for a hang and its restart", () => {
    expect(toldIn([600, [FAILED]], [40, [WAITS], RESTARTED], [60, [], RESTARTED])).toEqual([
      ["guest_failed"],
      [],
      ["Resolved: guest_failed"],
    ]);
  });

  it("tell that the restart after a hang does not succeed", () => {
    expect(toldIn([600, [FAILED]], [600, [WAITS], RESTARTED])).toEqual([["guest_failed"], ["machine_waits"]]);
  });
});
