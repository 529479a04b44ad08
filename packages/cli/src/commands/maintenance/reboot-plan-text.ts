import { someNames } from "@quorate/contracts";
import type { RebootPlan } from "@quorate/core-maintenance";
import { diskMovesText } from "@quorate/maintenance";

const SKIPS = {
  "not-needed": "it needs no reboot",
  "done-before": "the last run, which was not completed, has done it",
} as const;

/** One sentence for each host, and one for each VM that would be interrupted. */
export function planLines(
  { hosts, run }: RebootPlan,
  bandwidthMibPerS?: number,
): { effects: string[]; obstacles: string[] } {
  const steps =
    run?.update === true ? `, updated and${run.ifNeeded ? ", if it then needs that," : ""}` : " and";
  const effects = hosts.map(({ node, skipped, leaving }) => {
    if (skipped !== null && node === run?.step.node)
      return `Node ${node} only gets its VMs back: ${SKIPS[skipped]}.`;
    if (skipped !== null) return `Node ${node} is skipped: ${SKIPS[skipped]}.`;
    const live = leaving.flatMap(({ vm, how }) => (how === "live" || how === "after-backup" ? vm : []));
    const disks = diskMovesText(leaving, bandwidthMibPerS);
    return [
      `Node ${node} is drained${steps} rebooted.`,
      ...(live.length === 0 ? [] : [`Live-migrated: ${someNames(live)}.`]),
      ...(disks === null
        ? []
        : [`${disks} The way back takes as long. To copy no disks, add --leave-local.`]),
    ].join(" ");
  });
  const obstacles = hosts
    .filter(({ skipped }) => skipped === null)
    .flatMap(({ node, leaving }) =>
      leaving.flatMap(({ vm, how, why }) => {
        if (how === "restart")
          return `${vm} is restarted on another host, and again if that is rebooted later. ${why}`;
        if (how === "paused")
          return `${vm} is live-migrated when node ${node} stops, runs for a moment, and is paused again. ${why}`;
        return how === "stop" ? `${vm} is shut down with node ${node}. ${why}` : [];
      }),
    );
  return { effects, obstacles };
}
