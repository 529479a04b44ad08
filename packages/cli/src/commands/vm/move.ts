import { posix } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import {
  ASK_LIMIT_MS,
  fetchNamedVms,
  masterOf,
  stateText,
  stopNotes,
  vmLines,
  type NodeDirs,
} from "@quorate/queries";
import {
  type MovePurpose,
  type NodeId,
  QuorateError,
  quotedForShell,
  quotedShort,
  nullIfExpected,
  type VmCommandOf,
} from "@quorate/contracts";
import { refuseFailedMove, refuseLateCancel, runsOn, unmovedVm } from "@quorate/core-vm";
import { poll } from "@quorate/contracts/jobs";
import { type Bus, issuer, retryTransient } from "@quorate/runtime";
import { askToForceOff, ForcedStops, limitNotes } from "./forced-stops.ts";
import { MoveLog } from "./move-log.ts";
import type { CommandResult } from "../../output.ts";
import { linesText } from "../replication/dialogue.ts";
import { sendCommand } from "./send-command.ts";
import { lineOf, nodeNamed, withVms } from "./vms.ts";

/** How long the command waits while nothing happens. A migration that makes progress has no time limit. */
const IDLE_LIMIT_MS = 600_000;
/** The master drops a request that it could not start within two tokens. */
const MOVE_BEGINS_MS = 15_000;
const CANCEL_LIMIT_MS = 30_000;
const POLL_MS = 250;

export interface MoveOptions {
  /** In MiB/s; 0 lifts the configuration's limit. */
  readonly bandwidth?: number;
  /** If the VM is moved by a restart, its guest is forced off. */
  readonly force?: boolean;
  /** How long the command waits while nothing happens. */
  readonly timeout?: number;
  /** Set if the master has planned the move. */
  readonly purpose?: MovePurpose;
  /** The directory for the VM's local disks on the target, or true for the paths that they have now. */
  readonly withDisks?: string | true;
  readonly dryRun?: boolean;
}

interface ConnectedMove extends Omit<MoveOptions, "withDisks"> {
  readonly withDisks: VmCommandOf<"move">["withDisks"];
  readonly isPlanShown?: boolean;
}

function disksOption(withDisks: MoveOptions["withDisks"]): { directory?: string } | undefined {
  if (typeof withDisks !== "string") return withDisks && {};
  if (posix.isAbsolute(withDisks)) return { directory: posix.normalize(withDisks) };
  const message = `--with-disks takes a directory on the target, and ${quotedShort(withDisks)} is no absolute path.`;
  throw new QuorateError("USAGE", message, "For example: --with-disks /var/lib/libvirt/images");
}

/** Moves a VM according to its policy, and waits until it is on the target or the move has failed. */
export async function moveVm(
  paths: NodeDirs,
  name: string,
  wanted: string,
  progress: (text: string) => void,
  options: MoveOptions = {},
): Promise<CommandResult> {
  const withDisks = disksOption(options.withDisks);
  return withVms(paths, async (bus, { nodeId }) =>
    moveTo(bus, name, await nodeNamed(bus, nodeId, wanted), progress, { ...options, withDisks }),
  );
}

/** Like `moveVm`, for a command that is connected already. */
export async function moveTo(
  bus: Bus,
  name: string,
  to: NodeId,
  progress: (text: string) => void,
  { bandwidth, purpose, force = false, timeout = IDLE_LIMIT_MS, withDisks, ...options }: ConnectedMove,
): Promise<CommandResult> {
  const { nodeId } = bus;
  const known = await fetchNamedVms(bus, nodeId, [name]);
  const { vm, wanted } = lineOf(vmLines(known.own, known.master), name);
  const isStopped = withDisks !== undefined && wanted === "stopped";
  const began = performance.now();
  const command = { kind: "move", vm, to, force, bandwidthMibPerS: bandwidth, purpose, withDisks } as const;
  if (options.dryRun === true) {
    const { effects, obstacles, notes } = await sendCommand(bus, command, { isDryRun: true });
    return {
      json: { vm, node: to, preview: { effects, obstacles, notes } },
      text: linesText([...effects, ...obstacles, ...notes]),
    };
  }
  // The term is read first, so that a change of master during the request leads to a repetition.
  let asked = await masterOf(bus).catch(nullIfExpected);
  const { effects, outcome, notes: warnings } = await sendCommand(bus, command);
  // Only a move that has nothing to do has an outcome at once.
  if (outcome.length > 0)
    return { json: { vm, node: to, tookMs: 0, changed: false }, text: linesText(outcome) };
  if (options.isPlanShown !== true) for (const warning of warnings) progress(`warning: ${warning}\n`);
  if (withDisks !== undefined && options.isPlanShown !== true) progress(linesText(effects));
  const log = new MoveLog(began);
  const show = `See: quorate vm show ${quotedForShell(vm)}`;
  const forced = new ForcedStops(known);
  let [begun, activeMs, isRestart] = [false, performance.now(), false];
  let waits: string[] = [];
  for (; performance.now() - activeMs < timeout; await delay(POLL_MS)) {
    const { own, master } = await fetchDuringMove(bus, nodeId, vm);
    const line = lineOf(vmLines(own, master), vm);
    const entry = master?.table.find((each) => each.vm === vm);
    const nowMs = performance.now();
    waits = stopNotes(line, line.stopping).map((note) => `${vm}: ${note}`);
    if (entry?.isRestarting === true && force) await askToForceOff(bus, { own, master }, line);
    if (entry?.isRestarting === true && !force && !isRestart) progress(limitNotes({ own, master }, [line]));
    isRestart ||= entry?.isRestarting === true;
    progress(forced.news({ own, master }, vm));
    const hasArrivedStopped = isStopped && line.keeper === to && entry?.owner === null;
    if (runsOn(line, to) || hasArrivedStopped) {
      const tookMs = Math.round(nowMs - began);
      return {
        json: { vm, node: to, tookMs, ...forced.json(vm), ...(warnings.length === 0 ? {} : { warnings }) },
        text: `${vm} ${hasArrivedStopped ? "is stopped, and is now" : "runs"} on node ${to}; it took ${(tookMs / 1000).toFixed(1)} s.\n`,
      };
    }
    // During a change of master no node reports the move. The next master takes it over.
    if (entry === undefined && line.blocked === null) continue;
    refuseFailedMove(line, {
      to,
      hasBegun: begun,
      isUnplaced: entry?.owner === null,
      isStopped,
      refusal: master?.refusedMoves?.find((each) => each.vm === vm && each.to === to)?.why,
      hint: entry?.moveFailure?.hint,
    });
    // The target of a large VM may take longer than the limit to start, and the source gives that up by itself.
    if (line.state === "migrating" || line.migration !== undefined || line.blocked !== null) activeMs = nowMs;
    if (line.movingTo !== null) begun = true;
    else if (!begun && line.blocked === null && line.node !== to) {
      // A request that has not started is known only to the master that accepted it, so it is sent again to a new
      // one.
      const current = await masterOf(bus).catch(() => asked);
      if (current?.term !== asked?.term) {
        [asked, activeMs] = [current, nowMs];
        await sendCommand(bus, command);
      } else if (nowMs - activeMs > MOVE_BEGINS_MS) throw unmovedVm(line, "did not start");
    }
    const text = log.lines(line, stateText(line.state), entry?.moveFailure, nowMs);
    if (text !== "") progress(text);
  }
  const withdraw = `The move stays in effect. To withdraw it: quorate vm start ${quotedForShell(vm)}`;
  const message = [`${vm} is not on node ${to} yet.`, ...waits].join("\n");
  throw new QuorateError("REQUEST_TIMEOUT", message, waits.length === 0 ? show : withdraw);
}

/** The migration goes on while this node's processes are replaced, so the command keeps following it. */
function fetchDuringMove(bus: Bus, nodeId: NodeId, vm: string) {
  return retryTransient(() => fetchNamedVms(bus, nodeId, [vm]), ["BUS_UNREACHABLE", "REQUEST_TIMEOUT"]);
}

/** Cancels a VM's live migration, and waits until it is known on which host the VM continues. */
export async function cancelMove(paths: NodeDirs, name: string): Promise<CommandResult> {
  return withVms(paths, async (bus, { nodeId }) => {
    const known = await fetchNamedVms(bus, nodeId, [name]);
    const { vm } = lineOf(vmLines(known.own, known.master), name);
    const leader = (await masterOf(bus)).node;
    const { from, to } = await bus.request(
      "failover-actuator",
      "machine-cancel-move",
      leader,
      { vm, by: issuer() },
      ASK_LIMIT_MS,
    );
    const isRestart =
      known.master?.table.some((each) => each.vm === vm && each.isRestarting === true) === true;
    const outcome = async () => {
      const { own, master } = await fetchNamedVms(bus, nodeId, [vm]);
      const line = lineOf(vmLines(own, master), vm);
      if (line.movingTo !== null || master?.table.some((each) => each.vm === vm) !== true) return null;
      refuseLateCancel(line, from, to, line.storage === "local");
      const where = line.node === null ? "" : ` on node ${line.node}`;
      const text = `The ${isRestart ? "restart" : "migration"} of ${vm} ${isRestart ? "on" : "to"} node ${to} is cancelled. It is ${stateText(line.state)}${where}.\n`;
      return {
        json: { vm, node: line.node, to },
        text: line.blocked === null ? text : `${text}${line.blocked}\n`,
      };
    };
    const cancelled = await poll(outcome, { everyMs: POLL_MS, limitMs: CANCEL_LIMIT_MS });
    if (cancelled !== null) return cancelled;
    const message = `Node ${from} has not confirmed yet that the migration of ${vm} has ended.`;
    throw new QuorateError("REQUEST_TIMEOUT", message, `See: quorate vm show ${quotedForShell(vm)}`);
  });
}
