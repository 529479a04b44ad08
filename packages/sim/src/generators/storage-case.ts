/** The common frame of the cases for VMs on a given kind of storage. */
import type { NodeId } from "@quorate/contracts";
import type { StorageKind } from "../schedule.ts";
import type { Generator } from "./generator.ts";
import { gatherVms } from "./narrow/vms.ts";
import { inRounds, type Round, VMS } from "./rounds.ts";

/** Puts the VMs of a generator on these kinds of storage, in turn. */
export function on(kinds: readonly StorageKind[], base: Generator, name: string): Generator {
  return {
    ...base,
    name,
    about: `${base.about} (on ${kinds.join(", ")})`,
    generate: (input) => ({ ...base.generate(input), storageKinds: [...kinds] }),
  };
}

export function storageCase(
  kind: StorageKind,
  name: string,
  about: string,
  play: (round: Round) => void,
): Generator {
  const spec = { name: `${kind}-${name}`, about, tokens: 38, vms: VMS.length, once: true, play } as const;
  return on([kind], inRounds(spec), spec.name);
}

/** When the faults of a case begin, in tokens. All VMs have been moved to one host by then. */
export const AT = 10;
export const END = 37;

/** Moves all VMs to a host that is not the master. */
export function gather(round: Round): { host: NodeId; master: NodeId; other: NodeId } {
  const { master, others } = round.assignRoles();
  const [host, other] = others;
  gatherVms(round, host);
  return { host, master, other };
}

export function expectAllOn(round: Round, at: number, node: NodeId, since: number, times: number): void {
  for (const vm of VMS)
    round.at(at, { kind: "expect-started", vm, times, withinUs: round.us(at - since), node });
}
