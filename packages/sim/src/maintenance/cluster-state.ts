/** Reads the committed runs from the master, and commits changes to them, like packages/maintenance. */
import { type Maintenance, MAINTENANCE_KEY, type NodeId, type QuorumMessage } from "@quorate/contracts";
import type { Boots } from "@quorate/core-maintenance";
import type { Node } from "../host/node.ts";
import { carry } from "../records/requests.ts";
import type { RecordsService } from "../records/service.ts";

export type ClusterState = {
  readonly master: Node;
  readonly quorum: QuorumMessage;
  readonly boots: Boots;
  readonly lacksWitness: boolean;
  readonly version: number;
  readonly runs: Maintenance;
};

/** As in the real requests. */
const ASK_LIMIT_US = 2_000_000;

/** `take` is not called if the host has no master, or gets no answer in time. */
export function readCluster(
  hosts: ReadonlyMap<NodeId, Node>,
  host: Node,
  take: (cluster: ClusterState) => void,
): void {
  const master = hosts.get(quorumOf(host)?.leader ?? 0);
  if (master === undefined) return;
  const { boot } = host;
  const endUs = host.nowUs() + ASK_LIMIT_US;
  askRecords(host, master, (records) =>
    records.read(null, (answer) => {
      const quorum = quorumOf(master);
      if (typeof answer === "string" || quorum === null) return;
      const entry = answer.delta?.entries.find(({ key }) => key === MAINTENANCE_KEY);
      const runs =
        entry === undefined ? { reboot: null, shutdown: null } : (JSON.parse(entry.value) as Maintenance);
      const { witness, view } = quorum;
      const boots = Object.fromEntries(
        view.members.flatMap(({ node, bootId }) =>
          bootId === null || node === witness ? [] : [[node, bootId] as const],
        ),
      );
      const lacksWitness = witness !== undefined && !view.members.some(({ node }) => node === witness);
      carry(master, host.id, () => {
        if (host.up && host.boot === boot && host.nowUs() < endUs)
          take({ master, quorum, boots, lacksWitness, version: entry?.version ?? 0, runs });
      });
    }),
  );
}

export function commitRuns(
  host: Node,
  { master, version, runs }: ClusterState,
  change: Partial<Maintenance>,
): void {
  const write = {
    key: MAINTENANCE_KEY,
    expected: version,
    value: JSON.stringify({ ...runs, ...change }),
    documents: [],
  };
  askRecords(host, master, (records) =>
    records.commit({ writes: [write], texts: [], isOptional: false }, (outcome) =>
      host.world.log(() => `node ${host.id} maintenance ${outcome}: ${JSON.stringify(change)}`),
    ),
  );
}

function quorumOf({ evaluator, distributor }: Node): QuorumMessage | null {
  return evaluator.running ? (distributor.state?.quorum ?? null) : null;
}

function askRecords(host: Node, { id, distributor }: Node, ask: (records: RecordsService) => void): void {
  carry(host, id, () =>
    distributor.deliver(() => {
      if (distributor.records !== null) ask(distributor.records);
    }),
  );
}
