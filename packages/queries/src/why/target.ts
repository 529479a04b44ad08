import { type ClusterConfig, QuorateError, VmIdSchema } from "@quorate/contracts";
import { findNode, matchName } from "../configuration-file.ts";
import { parseMoment } from "../parse-time.ts";
import { dayAndTime } from "./phrases.ts";

export type WhyTarget =
  | { kind: "last" }
  | { kind: "node"; node: number }
  | { kind: "term"; term: number }
  | { kind: "time"; atMs: number }
  | { kind: "vm"; vm: string };

/**
 * Parses the argument of `why`: none (the latest incident), `node:4` or a node's id, name or address, `term:7`, a time,
 * or `vm:web` or a VM's name. A bare number is a node id if the node list has it, and otherwise a term. A name that no
 * node has is taken for a VM.
 */
export function parseTarget(
  text: string | undefined,
  config: ClusterConfig | null,
  nowMs: number,
): WhyTarget {
  if (text === undefined) return { kind: "last" };
  const named = /^(node|term|vm):(.*)$/.exec(text);
  if (named?.[1] === "vm") return { kind: "vm", vm: named[2] ?? "" };
  if (named?.[1] === "term") return { kind: "term", term: wholeNumber(named[2] ?? "", "term") };
  if (named?.[1] === "node") return { kind: "node", node: nodeOf(named[2] ?? "", config) };
  const atMs = parseMoment(text, nowMs);
  if (atMs !== null) return { kind: "time", atMs };
  if (/^\d+$/.test(text)) {
    const value = Number(text);
    const isId = config?.nodes.some(({ id }) => id === value) === true;
    return isId ? { kind: "node", node: value } : { kind: "term", term: wholeNumber(text, "term") };
  }
  return isNode(text, config) || !VmIdSchema.safeParse(text).success
    ? { kind: "node", node: nodeOf(text, config) }
    : { kind: "vm", vm: text };
}

function isNode(text: string, config: ClusterConfig | null): boolean {
  const nodes = config?.nodes ?? [];
  const names = nodes.flatMap(({ name, addresses }) => [name ?? [], addresses].flat());
  return matchName(names, text) !== undefined;
}

function nodeOf(text: string, config: ClusterConfig | null): number {
  if (config !== null) return findNode(config, text).id;
  if (/^\d+$/.test(text)) return wholeNumber(text, "node id");
  throw new QuorateError(
    "USAGE",
    `${text} is neither a time, nor a term, nor a node that can be looked up: the node list cannot be read.`,
    "Run `quorate why`, `quorate why node:4`, `quorate why term:7`, `quorate why 10:15` or `quorate why '5m ago'`.",
  );
}

function wholeNumber(text: string, what: string): number {
  const value = Number(text);
  if (/^\d+$/.test(text) && Number.isSafeInteger(value)) return value;
  throw new QuorateError(
    "USAGE",
    `"${text}" is not a ${what}.`,
    "Run, for example, `quorate why term:7` or `quorate why node:4`.",
  );
}

/** Describes the target for use in messages. */
export function targetText(target: WhyTarget): string {
  switch (target.kind) {
    case "last":
      return "any incident";
    case "node":
      return `node ${target.node}`;
    case "term":
      return `term ${target.term}`;
    case "vm":
      return `a host or VM named ${target.vm}`;
    case "time":
      return `the time around ${dayAndTime(target.atMs)}`;
  }
}
