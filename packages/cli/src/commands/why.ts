import {
  configurationOf,
  findNode,
  locateNode,
  type Places,
  type WhyAnswer,
  whyFrom,
  whyJson,
  whyOf,
} from "@quorate/answers";
import { type NodeId, QuorateError } from "@quorate/contracts";
import { asRows, inOrder } from "@quorate/journal-file";
import { type Bundle, readBundle } from "../incident/bundle.ts";
import { type Output, paintFor, type Shown } from "../output.ts";
import { explanationText } from "../why/text.ts";

export async function showWhy(places: Places, about: string | undefined, output: Output): Promise<Shown> {
  const where = locateNode(places);
  return shown(where.nodeId, await whyOf(where, about), output);
}

/** `quorate why --bundle FILE`: explains an incident from a bundle, without a cluster, as one of its hosts saw it. */
export async function showWhyOfBundle(
  path: string,
  { about, node }: { about: string | undefined; node: string | undefined },
  output: Output,
): Promise<Shown> {
  const bundle = readBundle(path);
  const config = configurationOf(bundle.configuration);
  const teller = node === undefined ? bundle.madeBy : tellerOf(bundle, node);
  const host = bundle.hosts.find((each) => each.node === teller);
  const answer = await whyFrom(
    {
      node: teller,
      rows: inOrder(asRows(host?.decisions ?? [], [])),
      problem: host?.problem ?? null,
      config,
      nowMs: bundle.madeAtMs,
      ask: async () => bundle.hosts.filter((each) => each.node !== teller),
    },
    about,
  );
  return shown(teller, answer, output);
}

function tellerOf({ hosts, configuration }: Bundle, wanted: string): NodeId {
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

function shown(node: NodeId, answer: WhyAnswer, output: Output): Shown {
  return { json: whyJson(node, answer), text: explanationText(answer, paintFor(output)) };
}
