/** The refusals by which commands keep a VM from running twice, and two VMs from sharing a disk. The mutations run them too. */
import { type DesiredVm, QuorateError, type VmRecord } from "@quorate/contracts";
import {
  afterCreation,
  type CommandView,
  type ComparedVm,
  type Comparisons,
  type DefineRequest,
  NO_STATUS,
  NOT_CONFIGURED,
  planDefine,
  planForget,
  planRename,
  planStart,
} from "../../src/index.ts";
import { instance, record } from "./master-bench.ts";

const STOPPED: Partial<VmRecord> = { wanted: "stopped", released: { to: null } };
const FORGOTTEN: Partial<VmRecord> = { wanted: "undefined" };
const RELEASED: Partial<VmRecord> = { wanted: "undefined", handedBack: { process: "7" } };
const HELD: Partial<VmRecord> = { ...STOPPED, hold: { id: "first", node: 2 } };
const NODE_2_AWAY = { members: [1, 3] };
const UNMANAGED_ON_3 = { reports: [{ node: 3, copies: [instance({ placement: null })] }] };
const NOBODY: Comparisons = { near: [], shadowed: [] };
const { memoryMib, vcpus, storage, storages, gated } = record();
const derived = { definition: "next", memoryMib, vcpus, storage, storages, gated };
const A = { vm: "a", vms: ["a"], by: null };

/** The view of node 1. Node 2 has the record of a, unless `change` is null. */
function viewOf(change: Partial<VmRecord> | null, more: Partial<CommandView> = {}): CommandView {
  const storedOf = (vm: string) =>
    vm === "a" && change !== null ? { node: 2, record: record(change) } : undefined;
  const nodes = [1, 2, 3];
  return { node: 1, nodes, members: nodes, reports: [], desired: {}, followsTools: false, storedOf, ...more };
}

/** The VM b of node 2, which has the disk of a. */
function sharer(change: Partial<VmRecord>, more: Partial<ComparedVm> = {}): ComparedVm[] {
  const clash = new QuorateError("MACHINE_EXISTS", "b has the disk.", "");
  return [
    {
      node: 2,
      record: record({ vm: "b", ...change }),
      isUnknown: false,
      clash,
      clashIfManaged: clash,
      ...more,
    },
  ];
}

function define(
  view: CommandView,
  others: Partial<Comparisons> = {},
  request: Partial<DefineRequest> = {},
  objection: QuorateError | null = null,
): DesiredVm {
  const facts = { vm: "a", derived, others: { ...NOBODY, ...others }, objection, definedFrom: undefined };
  return planDefine(view, facts, { prio: null, wanted: null, ...request });
}

function rename(view: CommandView, isNewNameInUseHere = false) {
  const facts = { configured: NOT_CONFIGURED, hasSectionForNewName: false, isNewNameInUseHere };
  return planRename(view, { ...facts, renamed: { derived, others: NOBODY } }, { ...A, to: "c" });
}

function isRefused(plan: () => unknown, words: string): boolean {
  try {
    plan();
    return false;
  } catch (error) {
    return error instanceof QuorateError && error.message.includes(words);
  }
}

export const CASES: Record<string, () => boolean> = {
  "a stopped VM is not started while another program runs it": () =>
    isRefused(() => planStart(viewOf(STOPPED, UNMANAGED_ON_3), NO_STATUS, A), "not started by Quorate"),
  "a VM whose disks are held is neither started, nor forgotten, nor renamed": () =>
    [
      () => planStart(viewOf(HELD), NO_STATUS, A),
      () => planForget(viewOf(HELD), NO_STATUS, NOT_CONFIGURED, A),
      () => rename(viewOf(HELD)),
    ].every((plan) => isRefused(plan, "are held")),
  "a forgotten VM is not started": () =>
    isRefused(() => planStart(viewOf(FORGOTTEN), NO_STATUS, A), "manages no VM"),
  "a VM that should run is not renamed": () =>
    isRefused(() => rename(viewOf({ released: { to: null } })), "is not stopped"),
  "a VM that is shutting down is not renamed": () =>
    isRefused(() => rename(viewOf({ wanted: "stopped" })), "still shutting down"),
  "a VM that another program runs is not renamed": () =>
    isRefused(() => rename(viewOf(STOPPED, UNMANAGED_ON_3)), "without Quorate"),
  "a VM whose image is in doubt is not renamed": () =>
    isRefused(() => rename(viewOf({ ...STOPPED, diskDoubts: { definition: "d", disks: [] } })), "in doubt"),
  "a VM does not get the name of a domain that runs here": () =>
    isRefused(() => rename(viewOf(STOPPED), true), "runs on this host"),
  "a VM does not get the name of a managed one": () => {
    const storedOf = (vm: string) => ({ node: 2, record: record({ ...STOPPED, vm }) });
    return isRefused(() => rename(viewOf(null, { storedOf })), "manages a VM c already");
  },
  "a renamed VM replaces its old name, which is forgotten in the same commit": () => {
    const [renamed, old] = rename(viewOf({ wanted: "stopped" }, NODE_2_AWAY)).writes;
    return renamed?.replaces?.includes("a") === true && old?.record.wanted === "undefined";
  },
  "no definition has the name of an unmanaged VM of another host": () =>
    [null, STOPPED].every((change) =>
      isRefused(() => define(viewOf(change, UNMANAGED_ON_3)), "does not manage it"),
    ),
  "the name of a forgotten VM is not reused while its host shuts it down": () =>
    isRefused(() => define(viewOf(FORGOTTEN)), "is being removed"),
  "the name of a released VM is not reused while it may run": () =>
    isRefused(() => define(viewOf(RELEASED, NODE_2_AWAY)), "was released"),
  "the name of an ungated VM is not reused while its successor waits for it": () => {
    const settings = { ...derived, vm: "b", prio: 0, wanted: "running" as const };
    const b = afterCreation(undefined, undefined, { by: null, settings, node: 1, replaces: ["a"] });
    const view = viewOf({ ...FORGOTTEN, gated: false }, { ...NODE_2_AWAY, desired: { b } });
    return isRefused(() => define(view), "may still run");
  },
  "no definition has the disk of a managed VM, even of one whose host is away": () =>
    [null, STOPPED].every((change) =>
      isRefused(() => define(viewOf(change, NODE_2_AWAY), { near: sharer({}) }), "has the disk"),
    ),
  "no definition has the disk of a forgotten VM that its host shuts down": () =>
    isRefused(() => define(viewOf(null), { near: sharer(FORGOTTEN) }), "has the disk"),
  "no definition has the disk of a released VM that may run": () =>
    isRefused(() => define(viewOf(null, NODE_2_AWAY), { near: sharer(RELEASED) }), "has the disk"),
  "no definition has the disk of a VM that may run although its name was reused": () =>
    isRefused(() => define(viewOf(null, NODE_2_AWAY), { shadowed: sharer({}) }), "has the disk"),
  "a new VM replaces a forgotten one of a lost host whose disks are unknown": () => {
    const near = sharer(FORGOTTEN, { isUnknown: true, clash: null, clashIfManaged: null });
    return define(viewOf(null, NODE_2_AWAY), { near }).replaces?.includes("b") === true;
  },
  "an edit is refused if the definition has changed since it was read": () =>
    isRefused(() => define(viewOf(STOPPED), {}, { basedOn: 3 }), "came first"),
  "a backup does not replace a managed VM": () =>
    isRefused(() => define(viewOf(STOPPED), {}, { restored: {} }), "manages a already"),
  "a definition is not replaced by another VM's, or by an outdated copy": () =>
    isRefused(
      () => define(viewOf(STOPPED), {}, {}, new QuorateError("UNSAFE", "It is outdated.", "")),
      "outdated",
    ),
};
