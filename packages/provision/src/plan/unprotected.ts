import type { NodeId } from "@quorate/contracts";
import type { HostFacts } from "./inspect/facts.ts";
import type { Finding } from "./spec.ts";

/**
 * Returns a fatal finding if any host knows of an unprotected VM on `node`, or on any node if that is null. `danger` is
 * a sentence that is appended to the message.
 */
export function unprotectedFindings(
  hosts: Iterable<HostFacts | null>,
  node: NodeId | null,
  danger: string,
): Finding[] {
  const problems = [...hosts].flatMap((facts) => facts?.status?.degraded ?? []);
  const found = problems.find((each) => each.code === "unprotected" && (node === null || each.node === node));
  if (found === undefined) return [];
  const remedy = `First: quorate vm protect --all. If their host is off: quorate node confirm-off ${found.node ?? "NODE"}`;
  return [{ code: "UNSAFE", host: null, what: `${found.message} ${danger}`, remedy, isFatal: true }];
}
