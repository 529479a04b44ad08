import {
  isNetworkLapse,
  type LeaseLapses,
  locateNode,
  localTime,
  type NodeDirs,
  readLeaseLapses,
} from "@quorate/queries";
import type { CommandResult } from "../../output.ts";
import { formatTable } from "../../table.ts";

export async function showLapses(paths: NodeDirs): Promise<CommandResult> {
  const json = await readLeaseLapses(locateNode(paths), Date.now());
  const rows = json.lapses.map(({ atMs, gapMs, tokenMs, avoidedByTokenMs, cause }) => [
    localTime(atMs),
    `${gapMs / 1000} s`,
    `${tokenMs} ms`,
    avoidedByTokenMs === null ? "-" : `${avoidedByTokenMs} ms`,
    cause,
  ]);
  const table =
    rows.length === 0 ? "" : formatTable([["TIME", "FOR", "TOKEN", "AVOIDED BY", "CAUSE"], ...rows]);
  return { json, text: `${table}This host ${lapsesSummary(json)}\n` };
}

/** The predicate of a sentence about the host. */
export function lapsesSummary({ sinceMs, lapses }: LeaseLapses): string {
  if (lapses.length === 0) return `has recorded no lapse of its lease since ${localTime(sinceMs)}.`;
  const times = ({ length }: readonly unknown[]) => (length === 1 ? "once" : `${length} times`);
  const causes = [...Map.groupBy(lapses, ({ cause }) => cause)].map(
    ([cause, each]) => `${cause} (${times(each)})`,
  );
  const longestMs = Math.max(...lapses.map(({ gapMs }) => gapMs));
  const effect = lapses.every(({ pausesVms }) => pausesVms === false)
    ? "which is too short to pause managed VMs"
    : "which pauses managed VMs";
  return `lost its lease ${times(lapses)} since ${localTime(sinceMs)}, for up to ${longestMs / 1000} s, ${effect}: ${causes.join("; ")}. ${adviceFor(lapses)}`;
}

/** A longer token delays every failover, so it is not advised for what a repair of the network would end. */
function adviceFor(lapses: LeaseLapses["lapses"]): string {
  const others = lapses.filter((lapse) => !isNetworkLapse(lapse));
  const tokens = others.flatMap(({ avoidedByTokenMs }) => avoidedByTokenMs ?? []);
  const avoided = tokens.length === lapses.length ? "that" : `${tokens.length} of them`;
  const token =
    tokens.length === 0
      ? "That is too long for a token to cover."
      : `A token of ${Math.max(...tokens)} ms would have avoided ${avoided}.`;
  if (others.length === lapses.length) return token;
  const network = "Check the network, and whether the other hosts were up: quorate incident";
  return tokens.length === 0 ? network : `${token} ${network}`;
}
