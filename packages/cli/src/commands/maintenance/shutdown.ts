import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { isSameJson, nullIfExpected, QuorateError } from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import { joinShutdown, SHUTDOWN_MINIMUM_MS, shutdownTimes } from "@quorate/core-maintenance";
import { askHost, commitRuns, HostControl, readCluster } from "@quorate/maintenance";
import {
  ASK_LIMIT_MS,
  duration,
  type NodeDirs,
  parseDuration,
  recentStops,
  recentStopsText,
} from "@quorate/queries";
import {
  type Bus,
  DEFAULT_CONFIG_FILE,
  DEFAULT_RUN_DIR,
  issuer,
  readNodeFile,
  retryTransient,
} from "@quorate/runtime";
import type { CommandResult, Output } from "../../output.ts";
import { confirm } from "../../prompt.ts";
import { withBus } from "../config/change.ts";
import { linesText } from "../replication/dialogue.ts";

export interface ShutdownOptions extends NodeDirs {
  readonly within: string;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
  readonly json?: boolean;
}

/** The power failure may have taken the master along, so an election is waited for. */
const TRANSIENT = [
  "NOT_MASTER",
  "NOT_QUORATE",
  "CONFIG_STALE",
  "REQUEST_TIMEOUT",
  "BUS_UNREACHABLE",
] as const;
const READ_WAIT = { everyMs: 100, limitMs: 12_000 };

/** Commits the shutdown of all hosts. If that is not possible, it powers off this one, because a battery is running down. */
export async function shutdown(options: ShutdownOptions, output: Output): Promise<CommandResult> {
  const withinMs = parseDuration(options.within, "--within");
  if (withinMs < SHUTDOWN_MINIMUM_MS)
    throw new QuorateError(
      "USAGE",
      `${options.within} is too short for a shutdown.`,
      `Give at least: --within ${SHUTDOWN_MINIMUM_MS / 1000}s`,
    );
  const control = new HostControl(configFileOf(options));
  if (control.cannotReboot !== null)
    throw new QuorateError(
      "TOOL_MISSING",
      `This host cannot be powered off. ${control.cannotReboot}`,
      "Then try again.",
    );
  const { vmsEndMs, forceMs } = shutdownTimes(null, withinMs, 0);
  const plan = linesText([
    `All VMs are shut down in the reverse of their start order, by force after ${duration(vmsEndMs)} at the latest.`,
    `Then all hosts are powered off, by force after ${duration(forceMs)}. Without a quorum, only this host is.`,
    "This cannot be cancelled. The VMs that run now start again with the hosts.",
  ]);
  if (options.dryRun === true) return { json: { withinMs, vmsEndMs, forceMs }, text: plan };
  await confirm(output, options, plan, "Nothing was shut down.");
  const beganMs = performance.now();
  const left = (spanMs: number) => Math.max(1, Math.round(spanMs - (performance.now() - beganMs)));
  const outcome = await withBus(options, (bus) => order(bus, () => left(withinMs))).catch(
    (error: unknown) => {
      if (!(error instanceof QuorateError) || error.code === "UNSAFE" || error.code === "NOT_ROOT")
        throw error;
      return {
        hosts: [],
        staysOff: [],
        isTaken: false,
        text: `${error.message}\nOnly this host is being powered off.\n`,
      };
    },
  );
  const { hosts, staysOff, text, isTaken } = outcome;
  // The host's shutdown ends this process too.
  if (options.json !== true) output.write(text);
  if (!isTaken) {
    // The node's ordinary stop then keeps to this deadline.
    const leave = (bus: Bus) =>
      bus.request(
        "failover-actuator",
        "machine-leave",
        bus.nodeId,
        { leftMs: left(vmsEndMs), usesAllTime: true },
        ASK_LIMIT_MS,
      );
    await withBus(options, leave).catch(nullIfExpected);
    await control.powerOff(left(forceMs));
  }
  return { json: { withinMs, isCommitted: hosts.length > 0, hosts, staysOff }, text: "" };
}

/** The node may be stopped. But a directory that was named and is wrong must not power off this computer. */
function configFileOf({ runDir }: NodeDirs): string {
  try {
    return readNodeFile(runDir ?? DEFAULT_RUN_DIR).configFile;
  } catch (error) {
    if (runDir !== undefined || !existsSync(DEFAULT_CONFIG_FILE)) throw error;
    return DEFAULT_CONFIG_FILE;
  }
}

async function order(bus: Bus, leftMs: () => number) {
  const id = randomUUID().slice(0, 8);
  const isGoingDown = async () => (await askHost(bus, bus.nodeId))?.isGoingDown === true;
  const hosts = await retryTransient(async () => {
    const cluster = await readCluster(bus, true);
    // Whole seconds, so that hosts that call at the same moment need not all commit.
    const asked = { id, by: issuer(), boots: cluster.boots, withinMs: Math.ceil(leftMs() / 1000) * 1000 };
    const runs = joinShutdown(cluster.runs, asked, Date.now());
    if (!isSameJson(runs, cluster.runs)) await commitRuns(bus, cluster, runs);
    return Object.keys(cluster.boots).map(Number);
  }, TRANSIENT);
  const warnings = hosts.map(async (node) => {
    const why = (await askHost(bus, node))?.cannotReboot;
    return why == null ? [] : [`warning: Node ${node} will stay on. ${why}`];
  });
  const isTaken = (await poll(isGoingDown, READ_WAIT)) !== null;
  const begun = `The shutdown of node ${hosts.join(", node ")} has begun, and goes on without this terminal.`;
  // A guest that ends after its host has taken the order starts again.
  const staysOff = await recentStops(bus, hosts);
  const { text, remedy } = recentStopsText(staysOff);
  const lines = [begun, ...(await Promise.all(warnings)).flat()];
  if (staysOff.length > 0) lines.push(`warning: ${text} ${remedy}`);
  return { hosts, staysOff, isTaken, text: linesText(lines) };
}
