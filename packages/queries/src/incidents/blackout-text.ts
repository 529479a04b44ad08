/** Says what is known about a blackout, in the same words wherever it is reported. */
import { nodesText } from "@quorate/contracts/host-names";
import { clock, day, dayAndTime, list, withoutMillis } from "../why/phrases.ts";
import { type Blackout, blackoutBeganMs, type DownHost } from "./blackouts.ts";
import { TOGETHER_MS } from "./timing.ts";

export const BLACKOUT_TITLE = "Blackout: all hosts went down";

/** Returns a clause, and perhaps further sentences, without the last full stop. */
export function blackoutText(blackout: Blackout): string {
  const those = (wanted: DownHost["how"]) =>
    blackout.hosts.flatMap(({ node, how }) => (how === wanted ? node : []));
  const [crashed, stopped, unheard] = [those("crashed"), those("stopped"), those("unheard")];
  const who = crashed.length === blackout.hosts.length ? "They" : sentenceStart(crashed);
  const was = (nodes: readonly number[]) => (nodes.length === 1 ? "was" : "were");
  return [
    `all hosts went down ${whenText(blackout)}`,
    `${who} had no clean shutdown (power loss, crash or reset)`,
    ...(stopped.length === 0 ? [] : [`${sentenceStart(stopped)} ${was(stopped)} shut down`]),
    ...(unheard.length === 0
      ? []
      : [
          `${sentenceStart(unheard)} did not come back with the others, and ${was(unheard)} presumably down too`,
        ]),
  ].join(". ");
}

function sentenceStart(nodes: readonly number[]): string {
  return nodesText(nodes).replace(/^n/, "N");
}

/** Whether all hosts went down within seconds. Without a known time, nothing says otherwise. */
export function isSimultaneous(blackout: Blackout): boolean {
  const beganMs = blackoutBeganMs(blackout);
  return beganMs === null || (blackout.lastUpMs ?? beganMs) - beganMs < TOGETHER_MS;
}

function whenText(blackout: Blackout): string {
  const { hosts, lastUpMs, isTimed, backMs } = blackout;
  const at = (ms: number) => (day(ms) === day(backMs) ? withoutMillis(clock(ms)) : dayAndTime(ms));
  const beganMs = blackoutBeganMs(blackout);
  const last =
    lastUpMs === null
      ? `at an unknown time before ${at(backMs)}`
      : isTimed
        ? `at about ${at(lastUpMs)}`
        : `at an unknown time between ${at(lastUpMs)} and ${at(backMs)}`;
  if (beganMs === null || (isTimed && isSimultaneous(blackout))) return last;
  const first = hosts.flatMap(({ node, downMs }) =>
    downMs !== null && Math.abs(downMs - beganMs) < TOGETHER_MS ? node : [],
  );
  return `one after another: ${nodesText(first)} at ${at(beganMs)}, and the last ${last}`;
}

/** Beyond this number VMs are counted. The JSON forms list all. */
const VMS_NAMED = 50;

export function vmNames(vms: readonly string[]): string {
  return list(vms.length > VMS_NAMED ? [...vms.slice(0, VMS_NAMED), `${vms.length - VMS_NAMED} more`] : vms);
}
