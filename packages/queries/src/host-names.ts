/** Collects what `HostNames` needs: the hosts' names, and the VM names that it must leave alone. */
import { HostNames, QuorateError } from "@quorate/contracts";
import { openBus } from "./bus-client.ts";
import { runningConfiguration } from "./configuration-file.ts";
import { locateNode, type NodeDirs, type Snapshot } from "./status/snapshot.ts";
import type { KnownVms } from "./vm/lines.ts";
import { requestVms } from "./vm/requests.ts";

export function hostNamesOf({ config, machines }: Pick<Snapshot, "config" | "machines">): HostNames {
  const known = [machines?.value?.own, machines?.value?.master];
  return new HostNames(
    config?.nodes ?? [],
    known.flatMap((each) => (each == null ? [] : vmNamesIn(each))),
  );
}

/** Reads the names from the node at `paths`. If it does not answer, the command that follows reports that. */
export async function readHostNames(paths: NodeDirs): Promise<HostNames> {
  let hosts = new HostNames([]);
  try {
    const where = locateNode(paths);
    const config = runningConfiguration(where.stateDir);
    if (config === null || config.nodes.every(({ name }) => name === undefined)) return hosts;
    hosts = new HostNames(config.nodes);
    if (config.machines === undefined) return hosts;
    const bus = await openBus(where);
    try {
      const known = await requestVms(bus, where.nodeId, { vms: [], withoutReports: true });
      return hosts.keeping(known.filtered?.namesLikeHosts ?? []);
    } finally {
      await bus.close();
    }
  } catch (error) {
    if (error instanceof QuorateError) return hosts;
    throw error;
  }
}

function vmNamesIn({ reports, recorded = [], forgotten = [] }: KnownVms): string[] {
  return [
    ...reports.flatMap(({ records, copies }) => [...records, ...copies]),
    ...recorded.map(({ record }) => record),
    ...forgotten,
  ].map(({ vm }) => vm);
}
