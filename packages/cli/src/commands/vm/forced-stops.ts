/** A command's part in forced stops: it asks for one with `--force`, and tells of each, whatever its cause. */
import { type ForcedStop, nullIfExpected, printable } from "@quorate/contracts";
import {
  ASK_LIMIT_MS,
  isActive,
  placementOf,
  shutdownLimitNotes,
  type VmKnowledge,
  type VmLine,
} from "@quorate/queries";
import { type Bus, issuer } from "@quorate/runtime";
import { linesText } from "../replication/dialogue.ts";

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

/** A master with 1.1.0 drops `forcedOff` from the reports that it passes on. */
function forcedIn({ own, master }: VmKnowledge): ForcedStop[] {
  return [...own.reports, ...(master?.reports ?? [])].flatMap(({ forcedOff = [] }) => forcedOff);
}

function keyOf({ vm, placement: { term, number } }: ForcedStop): string {
  return `${term} ${number} ${vm}`;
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

/** Says which of these VMs will be forced off if they take too long to shut down. */
export function limitNotes(known: VmKnowledge, lines: readonly VmLine[]): string {
  return linesText(lines.flatMap((line) => shutdownLimitNotes(known, line)));
}
