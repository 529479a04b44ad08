import { HostNames, type ReceivedReason, receivedCode } from "@quorate/contracts";
import { GRACE_MS } from "@quorate/core-notify";
import type { JournalRow } from "@quorate/journal-file";
import type { NodeLine, Status } from "@quorate/queries";
import { expect, it } from "vitest";
import { type HostView, observationOf } from "../src/observation.ts";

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
    row("VM_ENDED", { vm: "db", how: "died" }),
    row("VM_GUEST_RESTARTED", { vm: "db", node: 2, cause: "probe" }, 2),
    row("VM_ENDED", { vm: "web", how: "shut-down" }, 3),
    row("VM_STARTED", { vm: "web" }, 4),
  ];
  expect(observe([], {}, { rows }).local).toMatchObject([{ key: "vm:db", event: "r/2", graceMs: 0 }]);
});

it("a host without a quorum says so, unless it is being stopped", () => {
  const own = { role: "suspended", quorate: "no", leader: null } as const;
  expect(observe([problem("suspended")], {}, {}, own)).toMatchObject({
    isMember: false,
    isolation: { code: "suspended" },
  });
  expect(observe([problem("NODE_STOPPING")], {}, {}, own).isolation).toBeNull();
});
