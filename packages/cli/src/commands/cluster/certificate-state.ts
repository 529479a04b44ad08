/** How far the hosts are with replacing the certificate that they share, and what to tell the user about it. */
import { type CertificateStatus, haveOwnKeys, type NodeConfig } from "@quorate/contracts";

export const CERTIFICATE_STATES = ["current", "pending", "common"] as const;
export type CertificateState = (typeof CERTIFICATE_STATES)[number];

/** `answers` has an entry for each host that answered, which is undefined if that host cannot read its certificate. */
export function certificateState(
  nodes: readonly NodeConfig[],
  answers: readonly (CertificateStatus | undefined)[],
): CertificateState {
  if (!haveOwnKeys(nodes)) return "common";
  const statuses = answers.filter((status) => status !== undefined);
  if (statuses.length < answers.length) return "pending";
  const kinds = new Set(statuses.map(({ generation, table }) => `${generation} ${table}`));
  return kinds.size === 1 && !statuses.some(({ isDue }) => isDue) ? "current" : "pending";
}

/** What holds after a node has left or the keys were rotated. */
export const CERTIFICATE_OUTCOMES: Record<CertificateState, string> = {
  current:
    "The cluster has a new certificate. Give the console's clients the new /etc/quorate/ca.crt: with the old file they refuse the console, and still trust the old key.",
  pending:
    "Anyone who has the old cluster.key can still pose as the console: not all hosts have a new certificate yet. The master goes on trying; see: quorate keys",
  common:
    "The common key is still valid, and anyone who has had it can pose as a host or as the console. When all hosts are up: quorate keys rotate",
};
