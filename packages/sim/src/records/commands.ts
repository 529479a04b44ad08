/** The operator's commands for VMs. The product's functions decide them, and this gathers their facts and commits. */
import { assertNever, type DesiredVm, nullIfExpected, QuorateError, type VmRecord } from "@quorate/contracts";
import type { WriteOutcome } from "@quorate/core-config";
import {
  basisIn,
  type CommandView,
  commandView,
  type Comparisons,
  endsHold,
  entryWith,
  findManaged,
  isGivenUp,
  needsReplica,
  NO_STATUS,
  NOT_CONFIGURED,
  planDefine,
  planForget,
  planPolicy,
  planRename,
  planStart,
  planStop,
  processToHandBack,
  refuseToHandBack,
  refuseToHold,
  requireManaged,
  shadowedRecords,
  type StoredRecord,
  undoneRelease,
  type VmsLoop,
  vmsRelyingOnWatchdog,
} from "@quorate/core-vm";
import type { CommandChecker } from "../checkers/command-checker.ts";
import { uuidOfName } from "../domains/texts.ts";
import type { Host } from "../host/host.ts";
import type { VmCommand } from "../schedule.ts";
import { LOCAL_DISK, replicaOf, settingsOf, uuidOf } from "../vm/initial-records.ts";
import { otherNameOf } from "../vm/storage.ts";
import type { RecordsClient } from "./client.ts";

const CONFLICT_LIMIT_US = 5_000_000;

/** `start-here` and `start-by-tool` are the commands that another tool's start becomes. */
export type Command = VmCommand | "start-here" | "start-by-tool" | "release" | "undo-release" | StoredEdit;
/** `decided` gets the definition that it replaces, and the serial of the command if one is needed. */
type StoredEdit = {
  definition: string;
  basedOn: number;
  decided(before: string, serial: number | null): void;
};
export type Answer = WriteOutcome | "refused" | "unreachable";

type Site = {
  host: Host;
  loop: VmsLoop;
  records: RecordsClient;
  checker: CommandChecker;
  /** Whether a process outside Quorate has the disk of this VM. */
  runsPlain(vm: string): boolean;
};
/** `asked` is what the operator expects of the entry. The checker goes by that, and not by the plan. */
type Write = { desired: DesiredVm; asked: Partial<VmRecord> };

export function issueCommand(
  site: Site,
  vm: string,
  command: Command,
  ended: (answer: Answer) => void,
): void {
  const { host, records, checker } = site;
  const { world } = host;
  const { cache } = records;
  const endUs = world.nowUs + CONFLICT_LIMIT_US;
  const answer = (text: Answer) => {
    world.countFault(`vm-command-${text}`);
    world.log(
      () => `node ${host.id} operator ${typeof command === "string" ? command : "edit"} ${vm}: ${text}`,
    );
    if (command === "rename") world.countFault(`vm-rename-${text}`);
    ended(text);
  };
  const attempt = () => {
    const writes = unlessRefused(() => writesFor(site, vm, command)) ?? [];
    if (writes.length === 0) return answer("refused");
    const sent = writes.map(({ desired, asked }) =>
      checker.noteSent(desired.record.vm, desired.serial, asked),
    );
    const kind = writes.some(({ asked }) => "definition" in asked) ? "definition" : "command";
    const changes = writes.map(({ desired }) => ({ desired, xml: null }));
    records.commit(cache.commitOf(cache.basis, changes, kind), (result) => {
      const outcome = result?.outcome ?? "unknown";
      if (result !== null) for (const each of sent) checker.noteAnswered(each, result.outcome, result.term);
      if (outcome === "conflict" && world.nowUs < endUs) attempt();
      else answer(outcome);
    });
  };
  records.read((hasFailed) => (hasFailed || !cache.exist ? answer("unreachable") : attempt()));
}

function unlessRefused<Result>(plan: () => Result): Result | null {
  try {
    return plan();
  } catch (error) {
    return nullIfExpected(error);
  }
}

/** Throws QuorateError if the command is refused. */
function writesFor(site: Site, vm: string, command: Command): Write[] {
  const { host, loop } = site;
  const view = commandView(loop, needsReplica(loop.cluster) ? replicaOf(host.disk.vmReplica) : []);
  const asking = (asked: Write["asked"], { writes }: { writes: readonly DesiredVm[] }) =>
    writes.map((desired) => ({ desired, asked }));
  const request = { vm, vms: [vm], by: null };
  if (typeof command !== "string") return editWrites(view, vm, command);
  switch (command) {
    case "start":
      return asking({ wanted: "running" }, planStart(view, NO_STATUS, request));
    case "start-here":
    case "start-by-tool": {
      const tool = { node: host.id, isOnlyStarter: command === "start-by-tool" };
      const asked = { wanted: "running", ...(tool.isOnlyStarter && { onlyByTool: true as const }) } as const;
      return asking(asked, planStart(view, NO_STATUS, { ...request, tool }));
    }
    case "stop":
      return asking({ wanted: "stopped" }, planStop(view, NO_STATUS, request));
    case "forget":
      return asking({ wanted: "undefined" }, planForget(view, NO_STATUS, NOT_CONFIGURED, request));
    case "wait-none":
      return asking({}, planPolicy(view, NO_STATUS, null, { ...request, relocateAfterMs: 0 }));
    case "wait-long": {
      const relocateAfterMs = Math.round((1.5 * host.world.relocateAfterUs) / 1000);
      return asking({}, planPolicy(view, NO_STATUS, null, { ...request, relocateAfterMs }));
    }
    case "wait-default":
      return asking({}, planPolicy(view, NO_STATUS, null, { ...request, relocateAfterMs: null }));
    case "define":
      return defineWrites(site, view, vm);
    case "define-local":
      return defineWrites(site, view, vm, LOCAL_DISK);
    case "rename":
      return renameWrites(site, view, vm);
    case "hold":
    case "end-hold":
    case "release":
    case "undo-release": {
      const current = command === "undo-release" ? basisIn(view, vm).current : requireManaged(view, vm);
      const asked = current === undefined ? null : settingsFor(site, current, command);
      return asked === null ? [] : [{ desired: entryWith(view, vm, asked, null), asked }];
    }
    default:
      return assertNever(command);
  }
}

function defineWrites({ host, runsPlain }: Site, view: CommandView, vm: string, disks = {}): Write[] {
  const definition = `${vm} ${host.world.nowUs}`;
  const isNew = findManaged(view, vm) === undefined;
  // The actuator asks libvirt and the start guard about processes outside Quorate.
  if (isNew && runsPlain(vm)) return [];
  const derived = { ...settingsOf(vm, host.world.storage), ...disks, definition };
  const { vm: _vm, prio: _prio, wanted: _wanted, ...ofText } = derived;
  const facts = {
    vm,
    derived: ofText,
    others: comparisons(view, vm),
    objection: null,
    definedFrom: undefined,
  };
  const desired = planDefine(view, facts, { prio: null, wanted: null, anywhere: true });
  return [{ desired, asked: isNew ? derived : { definition } }];
}

function editWrites(view: CommandView, vm: string, edit: StoredEdit): Write[] {
  const { definition, basedOn } = edit;
  const { definition: before, memoryMib, vcpus, storage, storages, gated } = requireManaged(view, vm).record;
  if (before === definition) {
    edit.decided(definition, null);
    return [];
  }
  const derived = { definition, memoryMib, vcpus, storage, storages, gated };
  const facts = { vm, derived, others: comparisons(view, vm), objection: null, definedFrom: undefined };
  const desired = planDefine(view, facts, { prio: null, wanted: null, basedOn });
  edit.decided(before, desired.serial);
  return [{ desired, asked: { definition } }];
}

/** A VM is renamed to the other name that its disk can have. */
function renameWrites({ host }: Site, view: CommandView, vm: string): Write[] {
  const to = otherNameOf(vm);
  const definition = `${to} ${host.world.nowUs}`;
  const {
    vm: _vm,
    prio: _prio,
    wanted: _wanted,
    ...derived
  } = { ...settingsOf(to, host.world.storage), definition };
  const facts = {
    configured: NOT_CONFIGURED,
    hasSectionForNewName: false,
    isNewNameInUseHere: host.vmKernel?.instances.has(to) === true,
    renamed: { derived, others: { ...comparisons(view, to), near: [] } },
  };
  return planRename(view, facts, { vm, to, by: null }).writes.map((desired) => ({
    desired,
    asked: desired.record.vm === to ? { wanted: "stopped", definition } : { wanted: "undefined" },
  }));
}

/** A simulated definition clashes with exactly one VM: the one with the other name of its disk. */
function comparisons(view: CommandView, vm: string): Comparisons {
  const { stored, current } = basisIn(view, otherNameOf(vm));
  const compared = (other: StoredRecord) => {
    const clash = new QuorateError("MACHINE_EXISTS", `${other.record.vm} has the disk of ${vm}.`, "");
    return { ...other, isUnknown: false, clash, clashIfManaged: clash };
  };
  return {
    near: current === undefined || isGivenUp(current.record) ? [] : [compared(current)],
    shadowed: shadowedRecords(stored === undefined ? [] : [stored], view.desired).map(compared),
  };
}

function settingsFor(
  { host, loop }: Site,
  { node, record }: StoredRecord,
  command: "hold" | "end-hold" | "release" | "undo-release",
): Partial<VmRecord> | null {
  const { vm } = record;
  const process = host.vmKernel?.processOf(vm) ?? null;
  switch (command) {
    case "hold":
      refuseToHold({ node, record }, { node: host.id, replications: new Map(), isFirmwareUnsaved: false });
      return { hold: { id: uuidOf(Math.floor(host.world.nowUs)), node: host.id } };
    case "end-hold":
      return endsHold(record, null) ? { hold: undefined } : null;
    case "release":
      if (node !== host.id) return null;
      refuseToHandBack(record, {
        uuid: uuidOfName(vm),
        peers: {
          nodes: loop.cluster.nodes.filter((each) => each !== host.id),
          reports: loop.cluster.reports,
        },
        hasSavedState: host.disk.savedStates.has(vm),
        watchdogVms: vmsRelyingOnWatchdog(loop.host),
      });
      return {
        wanted: "undefined",
        handedBack: { process: processToHandBack(record, process, loop.host.vms[vm]) },
      };
    case "undo-release":
      return undoneRelease(record, record.handedBack?.process !== process);
  }
}
