/** A VM's state, as every page shows it. */
import type { HostNames } from "@quorate/contracts/host-names";
import type { VmLine } from "@quorate/queries";
import { currentCopies } from "@quorate/queries/copy-texts";
import {
  copyProblemOf,
  healthText,
  migrationText,
  pendingNote,
  relocatable,
  stateText,
  verificationProblemOf,
} from "@quorate/queries/vm-texts";
import type { Tone } from "../mark.tsx";

export const TONES_WORST_FIRST: readonly Tone[] = ["bad", "unknown", "warn", "busy", "good", "off"];

const HEALTH_TONES = { booting: "busy", ready: "good", failing: "warn", failed: "bad" } as const;

export function toneOfVm(line: VmLine): Tone {
  const { state, wanted, movingTo, blocked, troubles, replication, health } = line;
  if (state === "unknown") return "unknown";
  if (health?.state === "failed" || line.isCrashLoop === true) return "bad";
  if (movingTo !== null || state === "migrating" || state === "starting") return "busy";
  if (wanted !== "running") return troubles.length > 0 ? "warn" : state === "running" ? "busy" : "off";
  if (state !== "running") return "bad";
  const lacksCopy = replication !== undefined && currentCopies(replication).length < 2;
  if (troubles.length > 0 || blocked !== null || lacksCopy) return "warn";
  return health === undefined ? "good" : HEALTH_TONES[health.state];
}

export function needsAttention(line: VmLine): boolean {
  const tone = toneOfVm(line);
  return tone === "bad" || tone === "warn" || tone === "unknown";
}

export function stateOf({ state, wanted, movingTo }: VmLine, hosts: HostNames): string {
  if (movingTo !== null && state !== "unknown") return `moving to ${hosts.of(movingTo)}`;
  return state === "running" && wanted !== "running" ? "running, told to stop" : stateText(state);
}

/** The column HEALTH of `quorate vm list`. Null: its guest is not watched, or does not run. */
export function healthOf(line: VmLine): { tone: Tone; text: string } | null {
  const text = healthText(line);
  if (text === null) return null;
  if (line.isCrashLoop === true) return { tone: "bad", text };
  return { tone: line.health === undefined ? "unknown" : HEALTH_TONES[line.health.state], text };
}

/** The column RELOCATABLE of `quorate vm list`. */
export function failoverOf(line: VmLine): { tone: Tone; text: string } {
  const text = relocatable(line);
  if (text === "unknown") return { tone: "unknown", text };
  const failsOver = text === "yes" || text === "by power device" || text === "by watchdog";
  return { tone: failsOver ? "good" : "warn", text };
}

/** What is wrong or under way now, the most important first. */
export function notesOf(line: VmLine): string[] {
  return [
    line.blocked ?? [],
    line.troubles,
    copyProblemOf(line)?.message ?? [],
    verificationProblemOf(line)?.message ?? [],
    line.migration === undefined ? [] : `it has been migrating for ${migrationText(line.migration)}`,
    line.pending === true ? pendingNote(line) : [],
  ].flat();
}
