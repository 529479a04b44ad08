import type { VmRecord } from "@quorate/contracts";
import { type Hypervisor, runningTaps } from "@quorate/host";
import type { GateRuleset } from "./ruleset.ts";

export interface NicDeps {
  readonly hypervisor: Pick<Hypervisor, "live">;
  readonly ruleset: GateRuleset;
}

/** Puts the bridged NICs of a running VM behind its gate. Returns the gated taps that libvirt has named. Throws QuorateError. */
export async function gateNics(
  { hypervisor, ruleset }: NicDeps,
  record: VmRecord | null,
  live?: string,
): Promise<readonly string[]> {
  if (record === null) return [];
  const { vm, unprotected } = record;
  const read = async () => (await hypervisor.live([vm])).map(({ xml }) => runningTaps(xml))[0];
  const taps = live === undefined ? await read() : runningTaps(live);
  // Only a renewal opens a tap, and an unprotected VM has to run without one.
  const confirm = async () => (unprotected === undefined ? ((await read())?.added ?? []) : []);
  return taps === undefined ? [] : await ruleset.gateTaps(vm, taps, confirm);
}
