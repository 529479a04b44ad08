/** The operator's commands for VMs, as the actuator on which they are issued carries them out. */
import { assertNever, nullIfExpected, type DesiredVm, type VmRecord } from "@quorate/contracts";
import type { WriteOutcome } from "@quorate/core-config";
import {
  afterCommand,
  afterCreation,
  definitionSerial,
  desiredOf,
  isGivenUp,
  runsHandedBack,
  endsHold,
  processToHandBack,
  refuseToHandBack,
  refuseToHold,
  undoneRelease,
  shadowedRecords,
  type StoredRecord,
  type VmsLoop,
  vmsRelyingOnWatchdog,
  waitingSuccessors,
  withDesired,
} from "@quorate/core-vm";
import type { CommandChecker } from "../checkers/command-checker.ts";
import { uuidOfName } from "../domains/texts.ts";
import type { Host } from "../host/host.ts";
import type { VmCommand } from "../schedule.ts";
import { replicaOf, settingsOf, uuidOf } from "../vm/initial-records.ts";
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
type Decision = { desired: DesiredVm; settings: Partial<VmRecord> };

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
    ended(text);
  };
  const attempt = () => {
    const decision = decide(site, vm, command);
    if (decision === null) return answer("refused");
    const { desired, settings } = decision;
    if (desired.record.hold !== undefined && desired.record.wanted !== "stopped") return answer("refused");
    const sent = checker.noteSent(vm, desired.serial, settings);
    const kind = "definition" in settings ? "definition" : "command";
    records.commit(cache.commitOf(cache.basis, [{ desired, xml: null }], kind), (result) => {
      const outcome = result?.outcome ?? "unknown";
      if (result !== null) checker.noteAnswered(sent, result.outcome, result.term);
      if (outcome === "conflict" && world.nowUs < endUs) attempt();
      else answer(outcome);
    });
  };
  records.read((hasFailed) => (hasFailed || !cache.exist ? answer("unreachable") : attempt()));
}

/** Returns null if the command is refused. */
function decide(site: Site, vm: string, command: Command): Decision | null {
  const { host, loop, records } = site;
  const { nodes, reports, members } = loop.cluster;
  const replica = nodes.every((node) => reports[node] !== undefined) ? [] : replicaOf(host.disk.vmReplica);
  const { desired: entries } = records.cache;
  const basisOf = (name: string) => {
    const stored = loop.inventory.ofVm(name, "saved", replica);
    const before = desiredOf(entries, name);
    return { stored, before, current: before === undefined ? stored : withDesired(stored, before) };
  };
  const { stored, before, current } = basisOf(vm);
  if (typeof command !== "string") {
    if (current === undefined || current.record.wanted === "undefined") return null;
    const settings = { definition: command.definition };
    const isSame = current.record.definition === command.definition;
    if (isSame) command.decided(command.definition, null);
    if (isSame || command.basedOn !== definitionSerial(before)) return null;
    const desired = afterCommand(stored, before, { by: null, settings });
    command.decided(current.record.definition, desired.serial);
    return { desired, settings };
  }
  const definition = `${vm} ${host.world.nowUs}`;
  if (current !== undefined && (current.record.wanted !== "undefined" || command === "undo-release")) {
    const settings =
      command === "define" ? { definition } : unlessRefused(() => settingsFor(site, current, command));
    return settings && { desired: afterCommand(stored, before, { by: null, settings }), settings };
  }
  if (command !== "define") return null;
  // The checks of `vm define` for a name or a disk that is in use.
  const isInView = ({ node }: StoredRecord) => members?.includes(node) !== false;
  if (current !== undefined && current.record.released?.to !== null && isInView(current)) return null;
  if (current !== undefined && waitingSuccessors(current, entries).length > 0) return null;
  const other = basisOf(otherNameOf(vm));
  if (runsHandedBack(current?.record) || runsHandedBack(other.current?.record) || site.runsPlain(vm))
    return null;
  if (other.stored !== undefined && shadowedRecords([other.stored], entries).length > 0) return null;
  const user = other.current === undefined || isGivenUp(other.current.record) ? null : other.current;
  if (user !== null && (user.record.wanted !== "undefined" || isInView(user))) return null;
  const settings = { ...settingsOf(vm, host.world.storage), definition };
  const replaces = user === null ? [] : [user.record.vm];
  return {
    desired: afterCreation(stored, before, { by: null, settings, node: host.id, replaces }),
    settings,
  };
}

function unlessRefused<Result>(decide: () => Result): Result | null {
  try {
    return decide();
  } catch (error) {
    return nullIfExpected(error);
  }
}

function settingsFor(
  { host, loop }: Site,
  { node, record }: StoredRecord,
  command: Exclude<Command, "define" | StoredEdit>,
): Partial<VmRecord> | null {
  const { vm } = record;
  const peers = {
    nodes: loop.cluster.nodes.filter((each) => each !== host.id),
    reports: loop.cluster.reports,
  };
  const process = host.vmKernel?.processOf(vm) ?? null;
  switch (command) {
    case "start":
      return { wanted: "running", ...(loop.host.config.followsTools === true && { mayHaveBooted: true }) };
    case "start-here":
      return { wanted: "running", firstNode: host.id };
    case "start-by-tool":
      return { wanted: "running", firstNode: host.id, onlyByTool: true };
    case "stop":
      return { wanted: "stopped" };
    case "forget":
      return { wanted: "undefined" };
    case "wait-none":
      return { relocateAfterMs: 0 };
    case "wait-long":
      return { relocateAfterMs: Math.round((1.5 * host.world.relocateAfterUs) / 1000) };
    case "wait-default":
      return { relocateAfterMs: undefined };
    case "hold":
      refuseToHold({ node, record }, { node: host.id, replications: new Map(), isFirmwareUnsaved: false });
      return { hold: { id: uuidOf(Math.floor(host.world.nowUs)), node: host.id } };
    case "end-hold":
      return endsHold(record, null) ? { hold: undefined } : null;
    case "release":
      if (node !== host.id) return null;
      refuseToHandBack(record, {
        uuid: uuidOfName(vm),
        peers,
        hasSavedState: host.disk.savedStates.has(vm),
        watchdogVms: vmsRelyingOnWatchdog(loop.host),
      });
      return {
        wanted: "undefined",
        handedBack: { process: processToHandBack(record, process, loop.host.vms[vm]) },
      };
    case "undo-release":
      return undoneRelease(record, record.handedBack?.process !== process);
    default:
      return assertNever(command);
  }
}
