/** The refusals by which `vm restart`, `vm move` and `--force` spare a healthy VM. The mutations run them too. */
import { QuorateError } from "@quorate/contracts";
import {
  type ClusterStatus,
  OPEN_POLICY,
  planMove,
  planRestart,
  refuseMoveOrder,
  restartInput,
  type VmStatus,
} from "../../src/index.ts";
import { queryContext } from "../../src/master/query-context.ts";
import { whyNotRestarted } from "../../src/master/restart-check.ts";
import { type MasterBench, OLD, record, withRunningVm } from "./master-bench.ts";

const ALL = [1, 2, 3];
const NO_FACTS = { obstacles: [], groupWarnings: [] };
const RUNNING: VmStatus = {
  vm: "a",
  node: 2,
  state: "running",
  stateText: "running",
  wanted: "running",
  isAgreed: true,
  placement: OLD,
  isActive: true,
  isReady: true,
  isStopping: false,
  isRestarting: false,
  hasRestartHold: false,
  isUnplaced: false,
  hasTroubles: false,
  isOnOlderHost: false,
  movingTo: null,
  blocked: null,
  diskConflict: undefined,
  diskHosts: [],
  after: [],
  afterTimeout: "",
  shutdownLimitNotes: [],
  keptCopiesNotes: [],
};

function statusOf(...changes: Partial<VmStatus>[]): ClusterStatus {
  const vms = changes.map((change) => ({ ...RUNNING, ...change }));
  return { vms: new Map(vms.map((each) => [each.vm, each])), hasMaster: true, hasOlderMaster: false };
}

function readerOf({ state, nowUs }: MasterBench): Parameters<typeof restartInput>[0] {
  const context = queryContext(state, nowUs);
  return {
    stateOf: (vm) => state.masterState?.table[vm]?.state,
    whyNotRestarted: (vm, placement) => (context === null ? "" : whyNotRestarted(context, vm, placement)),
  };
}

function isRefused(plan: () => unknown, words: string): boolean {
  try {
    plan();
    return false;
  } catch (error) {
    return error instanceof QuorateError && error.message.includes(words);
  }
}

/** Whether the master refuses to restart a, which runs on node 2, after this change. */
function refusesRestart(
  words: string,
  change: (bench: MasterBench) => void,
  bench = withRunningVm(),
): boolean {
  change(bench);
  bench.advance(bench.members);
  const placement = bench.state.masterState?.table["a"]?.placement ?? OLD;
  return isRefused(() => restartInput(readerOf(bench), { vm: "a", placement }), words);
}

function setOnOwner(bench: MasterBench, change: Partial<ReturnType<MasterBench["hosts"]["get"]>>): void {
  const host = bench.hosts.get(2);
  if (host !== undefined) bench.hosts.set(2, { ...host, ...change });
}

export const CASES: Record<string, () => boolean> = {
  "a VM that is to stop, or is paused, is not restarted": () =>
    [{ wanted: "stopped" } as const, { state: "paused" }].every((change) =>
      isRefused(() => planRestart(statusOf(change), null, { vm: "a" }), "is not restarted"),
    ),
  "no VM is restarted if a later one of the command does not run": () =>
    isRefused(
      () => planRestart(statusOf({}, { vm: "b", state: "stopped" }), null, { vm: "a", later: ["b"] }),
      "b is not restarted",
    ),
  "a VM is not restarted while the cluster is disarmed": () =>
    refusesRestart("failover is off", (bench) => (bench.disarmed = true)),
  "an unprotected VM is not restarted": () =>
    refusesRestart("unprotected", () => {}, withRunningVm({ unprotected: { revision: 1, stage: "open" } })),
  "a VM is not restarted on a host that is stopping": () =>
    refusesRestart(
      "is stopping",
      (bench) => setOnOwner(bench, { change: { leaving: true, keepsLocal: true } }),
      withRunningVm({ move: "restart" }),
    ),
  "a VM is not restarted on a host whose disk is not writable": () =>
    refusesRestart("not writable", (bench) => setOnOwner(bench, { change: { unsavedReleases: ["b"] } })),
  "a VM is not restarted while its start would wait for another host": () =>
    refusesRestart("known not to run it", (bench) => {
      bench.fence(3, "pending");
      bench.term += 1;
      bench.replica();
    }),
  "a VM is not restarted while its start would wait for another VM": () => {
    const policy = { ...OPEN_POLICY, rules: [{ vm: "a", after: ["b"] }] };
    const records = [record(), record({ vm: "b", memoryMib: 5000, released: { to: null } })];
    return refusesRestart(
      "wait for b",
      (bench) => setOnOwner(bench, { records }),
      withRunningVm({}, { policy }),
    );
  },
  "a VM is not restarted if no host has room for it": () => {
    const started = { definition: "earlier", gated: true, memoryBeforeMib: 100 };
    return refusesRestart(
      "could not be started again",
      () => {},
      withRunningVm({ memoryMib: 5000, started }),
    );
  },
  "a VM on a host that would ignore --force is not said to be forced off": () =>
    isRefused(
      () => planRestart(statusOf({ isOnOlderHost: true }), null, { vm: "a", force: true }),
      "knows no --force",
    ),
  "a VM without a host gets no order to move": () =>
    isRefused(
      () => planMove(statusOf({ isUnplaced: true, wanted: "stopped" }), NO_FACTS, { vm: "a", to: 3 }),
      "runs on no host",
    ),
  "a VM that is being migrated gets no second order to move": () => {
    const bench = withRunningVm();
    bench.input({ kind: "move", vm: "a", to: 3 });
    return isRefused(() => refuseMoveOrder(readerOf(bench), ALL, { vm: "a", to: 1 }), "is being moved");
  },
  "no VM is moved to a host that has not reported": () =>
    isRefused(
      () => refuseMoveOrder(readerOf(withRunningVm()), [1, 2], { vm: "a", to: 3 }),
      "has not reported",
    ),
};
