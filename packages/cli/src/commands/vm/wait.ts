/** Waits until VMs are as a command wants them. */
import { EXIT_CODES, type NodeId, printable, QuorateError, quotedForShell } from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import { durationText } from "@quorate/corosync-conf";
import { fetchVmKnowledge, linesOf, type VmKnowledge, type VmLine } from "@quorate/queries";
import type { Bus } from "@quorate/runtime";
import { linesText } from "../replication/dialogue.ts";
import { type Wanted, waitReasons } from "./wanted-state.ts";

/** This covers the defaults of `after_timeout` and `probe_grace` together. */
export const DEFAULT_WAIT_MS = 600_000;
const POLL_MS = 250;
/** The steps of an ordinary start or shutdown are not worth a line each. */
const QUIET_MS = 3000;

export interface WaitOptions {
  readonly limitMs: number;
  readonly progress: (text: string) => void;
  /** A guest that is to stop is forced off instead of waited for. */
  readonly force?: boolean;
  /** The wait for a VM ends if its host is lost. */
  readonly skipsLostHosts?: boolean;
}

interface Goal {
  readonly vms: readonly string[];
  readonly wanted: Wanted;
  /** What to do after a timeout. */
  readonly hint: string;
  /** A further reason to wait for a VM, as a line that names it, or null. */
  readonly whyNotYet?: (known: VmKnowledge, line: VmLine) => Promise<string | null>;
}

/** The host of each VM, or null for a stopped one. */
export type Reached = ReadonlyMap<string, NodeId | null>;

/** Throws QuorateError if the time runs out, or another command overrules this one. */
export async function untilWanted(
  bus: Bus,
  nodeId: NodeId,
  { vms, wanted, hint, whyNotYet }: Goal,
  { limitMs, progress, skipsLostHosts = false }: WaitOptions,
): Promise<Reached> {
  const reached = new Map<string, NodeId | null>();
  const open = new Map(vms.map((vm) => [vm, ""]));
  // The master may learn of the command late, so only a change away from it shows another command.
  const commanded = new Set<string>();
  const printed = new Set<string>();
  const quietUntilMs = performance.now() + QUIET_MS;

  const update = async () => {
    const known = await fetchVmKnowledge(bus, nodeId, { vms: [...vms] });
    const lines = new Map(linesOf(known).map((line) => [line.vm, line]));
    const reasonOf = waitReasons(known, wanted);
    for (const vm of vms) {
      const line = lines.get(vm);
      if (known.master !== null && line !== undefined) {
        if (line.wanted === wanted) commanded.add(vm);
        else if (commanded.has(vm)) throw overruled(vm, line.wanted);
      }
      // A new master lists a VM only once its host has reported.
      const reason =
        line === undefined
          ? `${vm}: it is not listed, and may have been forgotten`
          : ((await whyNotYet?.(known, line)) ?? reasonOf(line));
      const isLost = known.master !== null && (line?.state === "down" || line?.state === "unknown");
      if (reason !== null && !(skipsLostHosts && isLost)) open.set(vm, reason);
      else {
        open.delete(vm);
        reached.set(vm, line?.node ?? null);
      }
    }
  };
  const areReached = async () => {
    await update().catch((error: unknown) => {
      // A restarted service answers again within moments.
      if (!(error instanceof QuorateError) || error.exitCode !== EXIT_CODES.unreachable) throw error;
      for (const vm of open.keys()) open.set(vm, `${vm}: this node does not answer, so its state is unknown`);
    });
    for (const note of performance.now() < quietUntilMs ? [] : open.values()) {
      if (!printed.has(note)) progress(`${printable(note)}\n`);
      printed.add(note);
    }
    return open.size === 0;
  };

  // A poll costs the master more with each VM.
  if (await poll(areReached, { everyMs: POLL_MS + vms.length, limitMs })) return reached;
  throw new QuorateError(
    "REQUEST_TIMEOUT",
    [
      `Not ${wanted === "running" ? "ready" : "stopped"} after ${durationText(limitMs)}:`,
      ...open.values(),
    ].join("\n"),
    hint,
  );
}

function overruled(vm: string, wanted: string): QuorateError {
  return new QuorateError(
    "MACHINE_BUSY",
    `The wanted state of ${vm} was changed to ${wanted} while this command waited.`,
    `See by whom: quorate why vm:${quotedForShell(vm)}`,
  );
}

export function reachedText(reached: Reached): string {
  return linesText(
    [...reached].map(([vm, node]) => (node === null ? `${vm} is stopped.` : `${vm} runs on node ${node}.`)),
  );
}
