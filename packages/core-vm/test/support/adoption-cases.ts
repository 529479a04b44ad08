/** Directed cases for an adoption under an earlier VM's name (ADR 116). Each returns whether its rule held. */
import { QuorateError, VM_FEATURES, type VmOrder, type VmRecord } from "@quorate/contracts";
import { type CommandView, predecessorToAdopt, refuseNewName, startedByLibvirt } from "../../src/index.ts";
import { HostBench, OURS, recordAt, run } from "./host-bench.ts";
import { emptyReport, instance, MasterBench, OLD, record } from "./master-bench.ts";
import { recordOf } from "./model.ts";
import { command } from "./commands.ts";

const GIVEN_UP = { wanted: "undefined", released: { to: null } } as const;
const NEXT = { ...OURS, number: OURS.number + 1 };
const DESTROY: VmOrder = { kind: "destroy", vm: "a", owner: null, forget: false };

function adopted(own: VmRecord[] = [], after: VmRecord = { ...recordAt(OURS), ...GIVEN_UP }): HostBench {
  const bench = new HostBench(own);
  bench.copies = [{ vm: "a", state: "running", identity: "unknown" }];
  bench.run(1_500_000);
  bench.input({ kind: "define", record: recordOf("a"), after, running: startedByLibvirt("a") });
  if (bench.state.vms["a"]?.instance != null) bench.copies = [{ vm: "a", state: "running" }];
  bench.run(300_000);
  return bench;
}

function isUntouched(bench: HostBench): boolean {
  return bench.kinds().every((kind) => !kind.endsWith("-instance"));
}

function viewWith(earlier: Partial<VmRecord>, change: Partial<CommandView> = {}): CommandView {
  return {
    ...{ node: 1, nodes: [1, 2, 3], members: [1, 2, 3], desired: {}, followsTools: true },
    reports: [1, 2, 3].map((node) => ({ ...emptyReport(node), features: [...VM_FEATURES] })),
    storedOf: () => ({ node: 2, record: record({ ...GIVEN_UP, ...earlier }) }),
    ...change,
  };
}

function isRefused(act: () => unknown): boolean {
  try {
    act();
    return false;
  } catch (error) {
    return error instanceof QuorateError;
  }
}

const refusesReuse = (view: CommandView) => isRefused(() => predecessorToAdopt(view, "a"));
const WITH_OLDER_HOST = { reports: [1, 2, 3].map(emptyReport) };

/** The master has the forgotten VM in its table. Node 3 then reports the adopted one. */
function masterAfterAdoption(prepare: (master: MasterBench) => void = () => {}): MasterBench {
  const master = new MasterBench();
  master.hosts.set(2, {
    copies: [],
    records: [record({ wanted: "stopped", released: { to: null } })],
    change: {},
  });
  master.replica();
  master.advance([1, 2, 3]);
  prepare(master);
  master.hosts.set(2, { copies: [], records: [record({ ...GIVEN_UP, revision: 3 })], change: {} });
  master.advance([1, 2, 3]);
  const placement = { ...OLD, number: OLD.number + 1 };
  const records = [record({ placement, started: startedByLibvirt("a") })];
  master.hosts.set(3, { copies: [instance({ placement, confirmed: false })], records, change: {} });
  master.advance([1, 2, 3]);
  return master;
}

export const CASES: Record<string, () => boolean> = {
  "the adopted process runs on under a later placement until a master confirms it": () => {
    const bench = adopted([{ ...recordAt(OURS), ...GIVEN_UP }]);
    bench.run(3_000_000);
    bench.assign([run(NEXT)]);
    bench.run(500_000);
    return isUntouched(bench) && bench.reports.at(-1)?.copies[0]?.confirmed === true;
  },
  "orders for the earlier VM do not reach the adopted process": () =>
    [DESTROY, run(), { kind: "stop", vm: "a", placement: OURS } as const].every((order) => {
      const bench = adopted();
      bench.assign([order]);
      bench.run(2_000_000);
      return isUntouched(bench);
    }),
  "once its host was out, or a master has confirmed it, it obeys an order to be destroyed": () =>
    [(bench: HostBench) => bench.assign([run(NEXT)]), (bench: HostBench) => bench.run(300_000, "out")].every(
      (act) => {
        const bench = adopted();
        act(bench);
        bench.assign([DESTROY], { view: { term: 1, number: 2 } });
        bench.run(2_000_000, "out");
        return bench.kinds().includes("destroy-instance");
      },
    ),
  "a host does not replace its newer record of that name": () =>
    adopted([{ ...recordAt(NEXT), ...GIVEN_UP }]).state.vms["a"]?.record?.wanted === "undefined",
  "the master gives the adopted VM to its host": () => masterAfterAdoption().orderTo(3)?.kind === "run",
  "it does so too if the earlier VM's last start was withdrawn": () => {
    const start = (master: MasterBench) => {
      master.hosts.set(2, {
        copies: [],
        records: [record({ released: { to: null }, revision: 2 })],
        change: {},
      });
      master.advance([1, 2, 3]);
    };
    return masterAfterAdoption(start).orderTo(3)?.kind === "run";
  },
  "a name is reused once the earlier VM has ended, and not before": () =>
    !refusesReuse(viewWith({})) &&
    refusesReuse(viewWith({ released: null })) &&
    refusesReuse(viewWith({ wanted: "stopped" })),
  "the new record counts the earlier VM's commands as applied, which its host must have confirmed": () => {
    const forget = command({ wanted: "undefined" }, { node: 2, record: record({ released: { to: null } }) });
    const desired = { a: forget };
    const isCounted =
      predecessorToAdopt(viewWith({}, { desired: { a: { ...forget, isConfirmed: true } } }), "a")?.applied ===
      1;
    return isCounted && refusesReuse(viewWith({ wanted: "stopped" }, { desired }));
  },
  "a name is not reused while a host is away": () => refusesReuse(viewWith({}, { members: [1, 2] })),
  "a name is not reused while a host runs 1.1.0": () => refusesReuse(viewWith({}, WITH_OLDER_HOST)),
  "a name with a watchdog guarantee is not reused for a running VM": () =>
    refusesReuse(viewWith({ watchdogUs: 10_000_000 })),
  "only ASCII names are accepted while a host runs 1.1.0": () =>
    isRefused(() => refuseNewName(viewWith({}, WITH_OLDER_HOST), "büro")) &&
    !isRefused(() => refuseNewName(viewWith({}, WITH_OLDER_HOST), "office")) &&
    !isRefused(() => refuseNewName(viewWith({}), "büro")),
};
