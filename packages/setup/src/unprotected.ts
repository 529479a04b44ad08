import type { NodeId } from "@quorate/contracts";
import type { HostFacts } from "./facts.ts";
import type { Finding } from "./wish.ts";

/** Refuses for unprotected VMs that any of these hosts knows of: on that node, or on any. `danger` is a sentence. */
export function unprotectedFindings(
  hosts: Iterable<HostFacts | null>,
  node: NodeId | null,
  danger: string,
): Finding[] {
  const said = [...hosts].flatMap((facts) => facts?.status?.degraded ?? []);
  const found = said.find((each) => each.code === "unprotected" && (node === null || each.node === node));
  if (found === undefined) return [];
  const remedy = `First: quorate vm protect --all. If their host is off: quorate node confirm-off ${found.node ?? "NODE"}`;
  return [{ code: "UNSAFE", host: null, what: `${found.message} ${danger}`, remedy, isFatal: true }];
}
