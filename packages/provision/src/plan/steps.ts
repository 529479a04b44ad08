/**
 * Computes the steps that remain until the hosts form the desired cluster. They are recomputed from the hosts' facts
 * after each step and each interruption, and no state is carried between inspections.
 */
import type { NodeId } from "@quorate/contracts";
import type { HostFacts } from "./inspect/facts.ts";
import { listensOnlyOnRing0 } from "./rings/bus-listener.ts";
import type { Cluster, Hosts } from "./spec.ts";

export type Step =
  | { kind: "install"; host: string }
  /** The host generates its own key, whose public half goes into every host's configuration. */
  | { kind: "key"; host: string; node: NodeId }
  /** Installs the configuration, the common keys and an initial state. All hosts get the same versions of them. */
  | { kind: "prepare"; host: string; node: NodeId }
  | { kind: "start"; host: string }
  /** Changes the rings of a running cluster, provided that its configuration is still `base`. */
  | { kind: "rings"; host: string; base: string }
  /** A rolling restart, which a running node needs to accept the bus on its second ring. */
  | { kind: "restart"; host: string };

/**
 * Returns the steps in batches. The steps of a batch run in parallel, and the batches run in order. No host starts
 * before all are prepared identically, so from then on a host without state must have lost it and is not a new one.
 */
export function stepsLeft(cluster: Cluster, hosts: Hosts): Step[][] {
  const members = cluster.members.flatMap(({ host, node }) => {
    const facts = hosts.get(host);
    return facts === undefined ? [] : [{ host, node, facts }];
  });
  const install = members.filter(({ facts }) => facts.version === null);
  const isPrepared = cluster.hasBegun || arePreparedAlike(cluster, members);
  const keyless = members.filter(({ node, facts }) => !facts.hostKeys.some((each) => each.node === node));
  const start = members.filter(({ facts }) => !isRunning(facts));
  const { config, replaces } = cluster;
  const rings: Step[] =
    replaces === undefined
      ? []
      : members.slice(0, 1).map(({ host }) => ({ kind: "rings", host, base: replaces.digest }));
  const restart = members.filter(({ node, facts }) => listensOnlyOnRing0(config, node, facts));
  return [
    install.map(({ host }): Step => ({ kind: "install", host })),
    isPrepared ? [] : keyless.map(({ host, node }): Step => ({ kind: "key", host, node })),
    isPrepared ? [] : members.map(({ host, node }): Step => ({ kind: "prepare", host, node })),
    start.map(({ host }): Step => ({ kind: "start", host })),
    rings,
    ...restart.map(({ host }): Step[] => [{ kind: "restart", host }]),
  ].filter((steps) => steps.length > 0);
}

/**
 * Returns true if one host holds the cluster address although none appears to have run. An earlier attempt or another
 * operator started them during the inspection, so the facts are inconsistent.
 */
export function isBeingStarted(hosts: Hosts): boolean {
  const all = [...hosts.values()];
  const macs = new Set(all.flatMap(({ interfaces }) => interfaces.map(({ mac }) => mac)));
  return (
    all.every(({ memory }) => memory.kind !== "used") &&
    all.some(({ claim }) => claim !== null && macs.has(claim))
  );
}

function isRunning({ units }: HostFacts): boolean {
  return units["quorate"]?.isActive === true && units["quorate"].isEnabled;
}

function arePreparedAlike(
  { document }: Cluster,
  members: readonly { node: NodeId; facts: HostFacts }[],
): boolean {
  const keys = new Set(members.map(({ facts }) => facts.keys));
  return (
    keys.size === 1 &&
    !keys.has(null) &&
    members.every(
      ({ node, facts: { memory, nodeEnv, file } }) =>
        memory.kind === "fresh" &&
        memory.node === node &&
        nodeEnv === node &&
        memory.document === document &&
        file === document,
    )
  );
}
