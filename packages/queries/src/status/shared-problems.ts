import type { ReceivedReason } from "@quorate/contracts";
import { isSameStorageFault } from "./problem-groups.ts";
import type { DocumentedCode } from "./remedies.ts";

/** Hosts usually see these alike, though in different words, such as for how long a host has been silent. */
const SHARED: ReadonlySet<string> = new Set<DocumentedCode>([
  "peer_away",
  "witness_away",
  "WITNESS_SET_BACK",
  "network-parted",
  "no_master",
  "MASTER_UNABLE",
  "VOTES_MISSING",
  "JOINT",
  "disarmed",
  "drained",
  "not_honoured",
  "NO_CLUSTER_IP",
  "PORTAL_UNNAMED",
]);

/** Whether a problem that another host reports is among this host's already. */
export function isListed(problem: ReceivedReason, own: readonly ReceivedReason[]): boolean {
  const { code, facts } = problem;
  if (code === "STORAGE_GONE") return own.some((each) => isSameStorageFault(each, problem));
  if (code === "DISARMED") return own.some((each) => each.code === "DISARMED" || each.code === "disarmed");
  return (
    SHARED.has(code) && own.some((each) => each.code === code && each.facts?.["node"] === facts?.["node"])
  );
}
