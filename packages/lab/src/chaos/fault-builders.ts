/** A fault as written in the catalogue. The functions below add the defaults and the victim. */
import type { AllowedReaction, Fault } from "./fault.ts";

export type FaultDraft = Pick<Fault, "title" | "expectedCause" | "inject"> &
  Partial<Pick<Fault, "n" | "hosts" | "group" | "samplesPerLab" | "watchMs" | "targets" | "allows">>;

const SAMPLES = 10;
/** Two and a half tokens. If the fault causes a lease to expire or the view to change, that has happened by then. */
const WATCH_MS = 2500;

function build(name: string, victim: Fault["victim"], draft: FaultDraft, allows: AllowedReaction): Fault {
  return {
    n: SAMPLES,
    hosts: "plain",
    needsGuests: false,
    group: name,
    samplesPerLab: SAMPLES,
    watchMs: WATCH_MS,
    targets: [],
    allows,
    ...draft,
    name,
    victim,
  };
}

/**
 * Builds a master and a slave variant. Unless `allows` is given, the first allows a failover and the second a view
 * change.
 */
export function onBoth(family: string, draft: FaultDraft, allows?: AllowedReaction): Fault[] {
  return [
    build(`${family}-master`, "master", draft, allows ?? "failover"),
    build(`${family}-slave`, "slave", draft, allows ?? "view"),
  ];
}

export function onMaster(family: string, draft: FaultDraft, allows: AllowedReaction = "failover"): Fault {
  return build(`${family}-master`, "master", draft, allows);
}

export function onSlave(family: string, draft: FaultDraft, allows: AllowedReaction): Fault {
  return build(`${family}-slave`, "slave", draft, allows);
}

export function onAll(name: string, draft: FaultDraft, allows: AllowedReaction): Fault {
  return build(name, "all", draft, allows);
}
