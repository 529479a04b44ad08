import {
  ASK_LIMIT_MS,
  findNode,
  fetchVmKnowledge,
  offWarning,
  parseConfiguration,
  type NodeDirs,
} from "@quorate/queries";
import { type ClusterConfig, HostNames, type NodeId, QuorateError } from "@quorate/contracts";
import { type Answer, type Bus, issuer } from "@quorate/runtime";
import type { CommandResult } from "../../output.ts";
import type { Prompt } from "../../prompt.ts";
import { withBus } from "../config/change.ts";

/** This allows for the master asking all other nodes whether they still hear the host. */
const CONFIRM_LIMIT_MS = 5000;

function warning(id: number, address: string, answer: string): string {
  return `${offWarning(id, address).join("\n")}\nIf the host is off, type ${answer}: `;
}

/** Passes on the operator's confirmation that a host is powered off. `ask` is null with `--yes`. */
export async function confirmOff(
  paths: NodeDirs,
  wanted: string,
  ask: Prompt | null,
): Promise<CommandResult> {
  return withBus(paths, async (bus, { nodeId }) => {
    const { text } = await bus.request("config-distributor", "status", nodeId, {}, ASK_LIMIT_MS);
    const { config } = parseConfiguration(text, "running.conf");
    const { id, addresses } = (await formerNode(bus, nodeId, config, wanted)) ?? findNode(config, wanted);
    const name = new HostNames(config.nodes).short(id);
    if (
      ask !== null &&
      ![name, String(id)].includes((await ask(warning(id, addresses[0] ?? "?", name))).trim())
    )
      throw new QuorateError("USAGE", "Not confirmed: nothing was done.", `Type ${name}, or add --yes.`);
    const { quorum } = await bus.request("quorum-evaluator", "status", nodeId, {}, ASK_LIMIT_MS);
    if (quorum.leader === null)
      throw new QuorateError(
        "NOT_MASTER",
        "There is no master at present, so nothing could be started elsewhere.",
        "See: quorate status",
      );
    const answer = await bus.request(
      "failover-actuator",
      "machine-confirm-off",
      quorum.leader,
      { node: id, by: issuer() },
      CONFIRM_LIMIT_MS,
    );
    return confirmedResult(id, answer);
  });
}

/** Finds a node that was removed from the node list, but that a VM is still waiting for. */
async function formerNode(bus: Bus, nodeId: NodeId, config: ClusterConfig, wanted: string) {
  const id = Number(wanted);
  if (config.machines === undefined || !Number.isInteger(id) || config.nodes.some((node) => node.id === id))
    return null;
  const { master } = await fetchVmKnowledge(bus, nodeId);
  const isAwaited = master?.blocked.some(({ reason }) => reason.facts?.["node"] === id) === true;
  return isAwaited ? { id, addresses: ["no longer in the node list"] } : null;
}

function confirmedResult(
  node: number,
  { term, placed, left }: Extract<Answer<"failover-actuator", "machine-confirm-off">, { ok: true }>,
): CommandResult {
  const lines = [
    `Node ${node} counts as off now. Keep its host off until its VMs run elsewhere.`,
    ...placed.map(({ vm, to }) => `${vm}: starts on node ${to}`),
    ...left.map(({ vm, reason }) => `${vm}: still waits. ${reason.message}`),
  ];
  if (placed.length + left.length === 0) lines.push("No VM was waiting for this.");
  return { json: { node, term, placed, left }, text: `${lines.join("\n")}\n` };
}
