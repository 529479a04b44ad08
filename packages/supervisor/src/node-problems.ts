import { snapshotOver, type Snapshot } from "@quorate/queries";
import type { NodeId } from "@quorate/contracts";
import { type Bus, LOW_SPACE_BYTES } from "@quorate/runtime";

type Where = { nodeId: NodeId; clusterName: string; stateDir: string; runDir: string };

/** Returns the problems that keep this node from working, by name. It uses the same data as `quorate status`. */
export async function nodeProblems(bus: Bus, where: Where): Promise<ReadonlyMap<string, string>> {
  return problemsOf(await snapshotOver(bus, where));
}

export function problemsOf(snapshot: Snapshot): ReadonlyMap<string, string> {
  const { quorum, peers, report, distributor, machines, journal } = snapshot;
  const found = new Map<string, string>();
  const services = {
    membership: peers,
    "quorum-evaluator": quorum,
    "failover-actuator": report,
    "config-distributor": distributor,
    ...(machines === null ? {} : { machines }),
  };
  for (const [name, { value, problem }] of Object.entries(services))
    if (value === null) found.set(name, `${name} does not answer: ${problem}`);
  if (!journal.answers) found.set("journal", `journal does not answer: ${journal.problem}.`);
  if (quorum.value !== null && quorum.value.quorate !== "yes")
    found.set("quorum", `this node has no lease: ${quorum.value.reason.message}`);
  const isMaster = quorum.value?.role === "master";
  if (isMaster && report.value !== null && report.value.gate !== "open")
    found.set("gate", `this master's gate is ${report.value.gate}`);
  // A running service may survive a full disk, but a starting one needs free space.
  const { stateFreeBytes, stateDir } = snapshot;
  if (stateFreeBytes !== null && stateFreeBytes < LOW_SPACE_BYTES)
    found.set("disk", `the file system of ${stateDir} is almost full`);
  return found;
}
