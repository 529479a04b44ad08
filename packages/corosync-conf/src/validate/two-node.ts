import type { ClusterConfig, PowerDeviceConfig, WitnessConfig } from "@quorate/contracts";
import type { ConfSection } from "../syntax/document.ts";
import { sectionsNamed } from "../syntax/document.ts";
import type { Findings } from "./findings.ts";
import type { LocatedNode } from "./nodes.ts";
import { TypedSection } from "./typed-section.ts";

interface Parts {
  readonly nodes: readonly LocatedNode[];
  readonly witness: WitnessConfig | undefined;
  readonly powerDevices: readonly PowerDeviceConfig[] | undefined;
  readonly tieBreaker: LocatedNode | null;
}

/**
 * Reads `two_node`. It only takes effect with two hosts that have equal votes, no third vote and a power device each.
 * Returns undefined otherwise.
 */
export function readTwoNode(
  root: ConfSection,
  quorum: TypedSection,
  { nodes, witness, powerDevices = [], tieBreaker }: Parts,
  findings: Findings,
): ClusterConfig["twoNode"] {
  const fencing = new TypedSection("fencing", sectionsNamed(root, "fencing"), findings, root);
  const headStart = fencing.integerOrDefault("head_start");
  const areEqual = nodes.every(({ config }) => config.votes > 0 && config.votes === nodes[0]?.config.votes);
  const isPair = nodes.length === 2 && areEqual && witness === undefined && tieBreaker === null;
  const isWanted = quorum.boolean("two_node")?.value === true;
  if (isWanted && isPair && withoutDevice(nodes, powerDevices).length === 0) {
    const waits = quorum.boolean("wait_for_all");
    if (waits?.value === false && waits.position !== undefined)
      findings.notHonoured(
        waits.position,
        "quorum.wait_for_all",
        false,
        "wait_for_all is always on with two_node: a host that has booted waits until it has contact with the other one, which may have a newer configuration",
        "delete it; if the other host is gone for good, use `quorate recover`",
      );
    return { headStartMs: headStart.value };
  }
  if (headStart.position !== undefined)
    findings.warning(headStart.position, "head_start has no effect without two_node", "delete it");
  return undefined;
}

export function withoutDevice(
  nodes: readonly LocatedNode[],
  powerDevices: readonly PowerDeviceConfig[],
): number[] {
  return nodes.map(({ config }) => config.id).filter((id) => !powerDevices.some(({ node }) => node === id));
}
