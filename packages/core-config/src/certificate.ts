/**
 * Decides when the certificate that all hosts share is replaced, and who gets it from whom. Each host remembers who
 * could read its key. A replacement is due once one of those is no longer in the node list, whatever removed it.
 */
import { type CertificateStatus, haveOwnKeys, type NodeConfig, type NodeId } from "@quorate/contracts";

type Listed = readonly NodeConfig[];

export type CertificateStep =
  | { kind: "done" | "wait" }
  | { kind: "replace"; generation: number }
  | { kind: "fetch"; from: NodeId }
  | { kind: "send"; to: NodeId[] };

/**
 * Adds the listed nodes, and the keys that a rotation is retiring. A key that is lost with its disk is not added, so
 * that clients keep working after such a repair.
 */
export function withHolders(holders: readonly string[], nodes: Listed): string[] {
  const present = nodes.flatMap(({ id, keys = [] }) => [`node ${id}`, ...keys.slice(1)]);
  return [...new Set([...holders, ...present])].sort();
}

export function isReplacementDue(holders: readonly string[], nodes: Listed): boolean {
  const listed = new Set(nodes.flatMap(({ id, keys = [] }) => [`node ${id}`, ...keys]));
  return holders.some((holder) => !listed.has(holder));
}

export interface CertificateKnowledge {
  readonly self: NodeId;
  readonly own: CertificateStatus;
  /** The other members. `unsupported` is a host that cannot read its certificate. */
  readonly others: ReadonlyMap<NodeId, CertificateStatus | "unsupported" | "silent">;
  readonly nowS: number;
}

/** The master's next step. `nodes` is the committed node list. */
export function nextCertificateStep(
  nodes: Listed,
  { self, own, others, nowS }: CertificateKnowledge,
): CertificateStep {
  // Under the common key the routes depend on the certificate, and anyone who had the old one could fetch the new one.
  if (!haveOwnKeys(nodes)) return { kind: "done" };
  const ready = [[self, own] as const, ...others].flatMap(([node, status]) =>
    typeof status === "object" && status.table === own.table ? [{ node, ...status }] : [],
  );
  const newest = Math.max(...ready.map(({ generation }) => generation));
  const having = ready.filter(({ generation }) => generation === newest);
  if (having.some(({ isDue }) => isDue)) {
    // A member that went on with the old certificate would be refused by clients whenever it is master.
    if (ready.length <= others.size) return { kind: "wait" };
    // The clock puts this one after any that a host which is down has made.
    return { kind: "replace", generation: Math.max(newest + 1, Math.floor(nowS)) };
  }
  if (own.generation < newest) return { kind: "fetch", from: having[0]?.node ?? self };
  const behind = ready.flatMap(({ node, generation }) => (generation < newest ? [node] : []));
  if (behind.length > 0) return { kind: "send", to: behind };
  const supporting = [...others.values()].filter((status) => status !== "unsupported");
  return { kind: ready.length > supporting.length ? "done" : "wait" };
}
