import {
  configurationOf,
  findNode,
  locateNode,
  type NodeDirs,
  type WhyAnswer,
  whyFrom,
  whyJson,
  whyOf,
} from "@quorate/queries";
import { type NodeId, QuorateError } from "@quorate/contracts";
import { asRows, inOrder } from "@quorate/journal-file";
import { type Bundle, readBundle } from "../../incident/bundle.ts";
import { type Output, colorsFor, type CommandResult } from "../../output.ts";
import { explanationText } from "./why-text.ts";

interface WhyOptions {
  about: string | undefined;
  verbose: boolean;
}

export async function showWhy(
  paths: NodeDirs,
  { about, verbose }: WhyOptions,
  output: Output,
): Promise<CommandResult> {
  const where = locateNode(paths);
  return whyResult(where.nodeId, await whyOf(where, about), output, verbose);
}

/** `quorate why --bundle FILE`: explains an incident from a bundle, without a cluster, as one of its hosts saw it. */
export async function showWhyOfBundle(
  path: string,
  { about, verbose, node }: WhyOptions & { node: string | undefined },
  output: Output,
): Promise<CommandResult> {
  const bundle = readBundle(path);
  const config = configurationOf(bundle.configuration);
  const viewpoint = node === undefined ? bundle.madeBy : viewpointOf(bundle, node);
  const host = bundle.hosts.find((each) => each.node === viewpoint);
  const answer = await whyFrom(
    {
      node: viewpoint,
      rows: inOrder(asRows(host?.decisions ?? [], [])),
      problem: host?.problem ?? null,
      config,
      nowMs: bundle.madeAtMs,
      isFromFile: true,
      ask: async () => bundle.hosts.filter((each) => each.node !== viewpoint),
    },
    about,
  );
  return whyResult(viewpoint, answer, output, verbose);
}

function viewpointOf({ hosts, configuration }: Bundle, wanted: string): NodeId {
  const config = configurationOf(configuration);
  const found = hosts.find(({ node }) => String(node) === wanted)?.node;
  if (found !== undefined) return found;
  if (config !== null) return findNode(config, wanted).id;
  const known = hosts.map(({ node }) => node).join(", ");
  throw new QuorateError(
    "NODE_UNKNOWN",
    `The file has no journal of node ${wanted}.`,
    `It has the journals of node ${known}.`,
  );
}

function whyResult(node: NodeId, answer: WhyAnswer, output: Output, verbose: boolean): CommandResult {
  return { json: whyJson(node, answer), text: explanationText(answer, colorsFor(output), verbose) };
}
