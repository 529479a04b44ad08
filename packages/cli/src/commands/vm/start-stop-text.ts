/** What `vm start` and `vm stop` print. They return once the command is stored, so it says what will happen. */
import { type DiskConflict, type NodeId, quotedForShell, VM_RULE_DEFAULTS } from "@quorate/contracts";
import { durationText } from "@quorate/corosync-conf";
import { linesOf, type VmKnowledge, type VmLine, vmLines } from "@quorate/queries";
import { linesText } from "../replication/dialogue.ts";
import { pendingText } from "./pending.ts";
import { isReady, isStopPending, type Wanted } from "./wanted-state.ts";

interface Sent {
  readonly vm: string;
  readonly node: NodeId;
  readonly pending?: true;
}

/** `known` is from before the commands were sent. `withdrawn` are the VMs whose restart was withdrawn. */
export function startStopText(
  known: VmKnowledge,
  sent: readonly Sent[],
  {
    wanted,
    isSingle,
    withdrawn: restarts = [],
  }: { wanted: Wanted; isSingle: boolean; withdrawn?: readonly string[] },
): string {
  if (sent.length === 0) return "Quorate manages no VMs.\n";
  const { own, master } = known;
  const lines = new Map(linesOf(known).map((line) => [line.vm, line]));
  // Either this node or the master may be the first to learn of an earlier command.
  const wantedHere = new Map(vmLines(own, null).map((line) => [line.vm, line.wanted]));
  const isDone = ({ vm }: Sent) =>
    master !== null &&
    !restarts.includes(vm) &&
    wantedHere.get(vm) === wanted &&
    isAsWanted(lines.get(vm), wanted);
  const conflicts = new Map(
    wanted === "running" ? master?.diskConflicts?.map((each) => [each.vm, each]) : [],
  );
  const [done, left] = [sent.filter(isDone), sent.filter((each) => !isDone(each))];
  const paused = wanted === "running" ? left.filter(({ vm }) => staysPaused(lines.get(vm))) : [];
  const unstopped = new Set(
    wanted === "running"
      ? [
          ...linesOf(known)
            .filter(isStopPending)
            .map(({ vm }) => vm),
          ...restarts,
        ]
      : [],
  );
  const withdrawn = left.filter(({ vm }) => unstopped.has(vm));
  const open = left.filter(
    (each) => !conflicts.has(each.vm) && !paused.includes(each) && !unstopped.has(each.vm),
  );
  const [first] = open;
  const pending = sent.filter((each) => each.pending === true);
  const started = new Set(sent.map(({ vm }) => vm));
  const text = linesText([
    ...(first === undefined ? [] : [isSingle ? singleText(first, wanted) : severalText(open, wanted)]),
    ...(done.length === 0 ? [] : [`${namesOf(done)} ${done.length === 1 ? "is" : "are"} ${wanted} already.`]),
    ...(withdrawn.length === 0 ? [] : [withdrawnText(withdrawn)]),
    ...paused.map(
      ({ vm }) =>
        `${vm} is paused, and this command does not resume it. See why: quorate vm show ${quotedForShell(vm)}`,
    ),
    ...left.flatMap(({ vm }) => conflictNotes(conflicts.get(vm))),
    ...(wanted === "running" ? open.flatMap(({ vm }) => orderNotes(vm, lines, started)) : []),
  ]);
  if (pending[0] === undefined) return text;
  return isSingle
    ? text + pendingText({ node: pending[0].node, isDone: false })
    : `${text}This is recorded, not yet done, for ${namesOf(pending)}.\n`;
}

function isAsWanted(line: VmLine | undefined, wanted: Wanted): boolean {
  if (line?.wanted !== wanted || line.state !== wanted) return false;
  // `vm start` allows a failed guest another restart. The trouble of a stopped VM may be that it runs without Quorate.
  return wanted === "running" ? line.restartHold === undefined : line.troubles.length === 0;
}

function staysPaused(line: VmLine | undefined): boolean {
  return line?.state === "paused" && line.restartHold === undefined;
}

function namesOf(some: readonly Sent[]): string {
  return some.map(({ vm }) => vm).join(", ");
}

function singleText({ vm, node }: Sent, wanted: Wanted): string {
  return wanted === "running"
    ? `Quorate will start ${vm} and keep it running. To follow it: quorate vm show ${quotedForShell(vm)}`
    : `Quorate will shut down ${vm} on node ${node} and keep it off.`;
}

function severalText(open: readonly Sent[], wanted: Wanted): string {
  return `Quorate will ${wanted === "running" ? "start" : "shut down"} ${namesOf(open)}. To follow that: quorate vm list`;
}

function withdrawnText(some: readonly Sent[]): string {
  return `${namesOf(some)} had not stopped yet, and the stop is withdrawn. A VM whose shutdown has begun is started again, and any other runs on without a restart.`;
}

function conflictNotes(conflict: DiskConflict | undefined): string[] {
  if (conflict === undefined) return [];
  return [
    conflict.message,
    `The command is stored, and takes effect once that has ended. ${conflict.remedy}`,
  ];
}

/** Names the VMs in `after` that are not ready, and that the same command does not start. */
function orderNotes(vm: string, lines: ReadonlyMap<string, VmLine>, started: ReadonlySet<string>): string[] {
  const { rules, state } = lines.get(vm) ?? {};
  if (state === "running" || state === "migrating") return [];
  const { after = [], afterTimeoutMs = VM_RULE_DEFAULTS.afterTimeoutMs } = rules ?? {};
  const needed = after.flatMap((name) => (started.has(name) ? [] : (lines.get(name) ?? [])));
  const stopped = needed.filter(({ wanted }) => wanted === "stopped").map((line) => line.vm);
  const awaited = needed.filter((line) => line.wanted === "running" && !isReady(line)).map((line) => line.vm);
  const are = (names: readonly string[]) => `${names.join(", ")} ${names.length === 1 ? "is" : "are"}`;
  return [
    ...(awaited.length === 0
      ? []
      : [`${vm} waits until ${are(awaited)} ready, for at most ${durationText(afterTimeoutMs)} (after).`]),
    ...(stopped.length === 0
      ? []
      : [
          `${are(stopped)} stopped, so ${vm} does not wait for ${stopped.length === 1 ? "it" : "them"} (after). To start what it needs: quorate vm start ${stopped.map(quotedForShell).join(" ")}`,
        ]),
  ];
}
