/** A command's part in forced stops: it asks for one with `--force`, and tells of each, whatever its cause. */
import {
  type ForcedStop,
  hostsWithout,
  type NodeId,
  nullIfExpected,
  type PlacementName,
  printable,
  QuorateError,
  quotedForShell,
} from "@quorate/contracts";
import { durationText } from "@quorate/corosync-conf";
import { ASK_LIMIT_MS, type VmKnowledge, type VmLine } from "@quorate/queries";
import { type Bus, issuer } from "@quorate/runtime";
import { isActive } from "./wanted-state.ts";

/** Hosts report a forced stop for a minute, so those from before the command are left out. */
export class ForcedStops {
  readonly #known: Set<string>;
  readonly #vms = new Set<string>();

  constructor(before: VmKnowledge) {
    this.#known = new Set(forcedIn(before).map(keyOf));
  }

  /** Returns a line if the VM has been forced off since the last call, or else nothing. */
  news(known: VmKnowledge, vm: string): string {
    const stop = forcedIn(known).find((each) => each.vm === vm && !this.#known.has(keyOf(each)));
    if (stop === undefined) return "";
    this.#known.add(keyOf(stop));
    this.#vms.add(vm);
    return `${printable(stop.message)}\n`;
  }

  json(vm: string): { forced?: true } {
    return this.#vms.has(vm) ? { forced: true } : {};
  }
}

/** An older master drops the field from the reports that it passes on. */
function forcedIn({ own, master }: VmKnowledge): ForcedStop[] {
  return [...own.reports, ...(master?.reports ?? [])].flatMap(({ forcedOff = [] }) => forcedOff);
}

function keyOf({ vm, placement: { term, number } }: ForcedStop): string {
  return `${term} ${number} ${vm}`;
}

export function placementOf({ own, master }: VmKnowledge, { vm, node }: VmLine): PlacementName | null {
  const report = (master ?? own).reports.find((each) => each.node === node);
  return report?.copies.find((each) => each.vm === vm)?.placement ?? null;
}

/** Lets the VM's host force its present instance off once that is to stop. It holds only briefly, so it is repeated. */
export async function askToForceOff(bus: Bus, known: VmKnowledge, line: VmLine): Promise<void> {
  const placement = placementOf(known, line);
  if (placement === null || line.node === null || !isActive(line)) return;
  const request = { vm: line.vm, placement, by: issuer() };
  await bus
    .request("failover-actuator", "machine-force-off", line.node, request, ASK_LIMIT_MS)
    .catch(nullIfExpected);
}

function isOnOlderHost({ own }: VmKnowledge, line: VmLine): line is VmLine & { node: NodeId } {
  const report = own.reports.find(({ node }) => node === line.node);
  if (report === undefined || !isActive(line)) return false;
  return hostsWithout("safe-defaults", [report.node], { [report.node]: report }).length > 0;
}

/** Throws QuorateError if a VM runs on a host whose version would ignore `--force`. */
export function refuseForceOnOlderHosts(known: VmKnowledge, lines: readonly VmLine[]): void {
  const line = lines.find((each) => isOnOlderHost(known, each));
  if (line === undefined) return;
  throw new QuorateError(
    "UNSAFE",
    `${line.vm} runs on node ${line.node}, whose older version knows no --force. Nothing was changed.`,
    `Leave --force out: that version forces a guest off after 60 s, or after shutdown_grace. Or then run there: virsh destroy ${quotedForShell(line.vm)}`,
  );
}

/** Says which of these VMs will be forced off if they take too long to shut down. */
export function limitNotes(known: VmKnowledge, lines: readonly VmLine[]): string {
  const notes = lines.filter(isActive).flatMap((line) => {
    const { vm, node, rules } = line;
    const graceMs = rules?.shutdownGraceMs ?? known.own.shutdownGraceMs;
    if (isOnOlderHost(known, line)) {
      const time = durationText(known.own.shutdownGraceMs ?? 60_000);
      return `warning: Node ${node} has an older version, which forces ${vm} off if it has not shut down after ${time}.\n`;
    }
    if (graceMs === undefined) return [];
    return `${vm} is forced off if it has not shut down after ${durationText(graceMs)} (shutdown_grace).\n`;
  });
  return printable(notes.join(""));
}

/** Says which of these stops a host of 1.1.0 carries out although they were withdrawn. */
export function notWithdrawnNotes(known: VmKnowledge, lines: readonly VmLine[]): string {
  const notes = lines.flatMap((line) =>
    isOnOlderHost(known, line)
      ? `warning: Node ${line.node} has an older version, which cannot withdraw the shutdown of ${line.vm} once it has begun. It forces the guest off if need be, and the VM starts again.\n`
      : [],
  );
  return printable(notes.join(""));
}

export function hasOlderMaster({ master }: VmKnowledge): boolean {
  const report = master?.report;
  return master !== null && report?.features?.includes("safe-defaults") !== true;
}
