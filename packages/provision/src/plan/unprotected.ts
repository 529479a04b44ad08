import type { NodeId } from "@quorate/contracts";
import type { HostFacts } from "./inspect/facts.ts";
import type { Finding } from "./spec.ts";

/** Returns a fatal finding if any host knows of an unprotected VM on the node that is to be removed. */
export function unprotectedFindings(hosts: Iterable<HostFacts | null>, node: NodeId): Finding[] {
  const problems = [...hosts].flatMap((facts) => facts?.status?.degraded ?? []);
  const found = problems.find((each) => each.code === "unprotected" && each.node === node);
  if (found === undefined) return [];
  const remedy = `First: quorate vm protect --all. If their host is off: quorate node confirm-off ${node}`;
  return [
    {
      code: "UNSAFE",
      host: null,
      what: `${found.message} They would not leave that host.`,
      remedy,
      isFatal: true,
    },
  ];
}
