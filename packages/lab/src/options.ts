import { QuorateError } from "@quorate/contracts";
import { type Command, InvalidArgumentError, Option } from "commander";
import { type LabTopology, MAX_NODES } from "./configuration.ts";
import { DEFAULT_GUESTS, MAX_GUESTS } from "./guest/guests.ts";

export type TopologyOptions = {
  nodes: number;
  token: number;
  transport: "file" | "udpu";
  rings: "1" | "2";
  ipv6?: boolean;
  vms?: number | true;
  relocateAfter?: number;
};

export function addTopologyOptions(command: Command, defaults: LabTopology): Command {
  return command
    .option("--nodes <count>", "hosts", upTo(1, MAX_NODES), defaults.nodes)
    .option("--token <ms>", "totem.token", wholeNumber, defaults.tokenMs)
    .addOption(
      new Option("--transport <kind>", "file: the configuration file's multicast; udpu: unicast")
        .choices(["file", "udpu"])
        .default(defaults.transport),
    )
    .addOption(
      new Option("--rings <n>", "networks between the hosts")
        .choices(["1", "2"])
        .default(String(defaults.rings)),
    )
    .option("--ipv6", "a second cluster address, IPv6")
    .option("--vms [count]", `virtual machines, ${DEFAULT_GUESTS} by default`, upTo(1, MAX_GUESTS))
    .option("--relocate-after <ms>", "machines.relocate_after (default: the product's)", wholeNumber);
}

export function topologyOf(options: TopologyOptions): LabTopology {
  return {
    nodes: options.nodes,
    tokenMs: options.token,
    transport: options.transport,
    rings: options.rings === "2" ? 2 : 1,
    ipv6: options.ipv6 === true,
    guests: options.vms === true ? DEFAULT_GUESTS : (options.vms ?? 0),
    relocateAfterMs: options.relocateAfter,
  };
}

export function wholeNumber(text: string): number {
  if (!/^\d+$/.test(text)) throw new InvalidArgumentError("A whole number is wanted.");
  return Number(text);
}

/** Parses a node id, or the host name that `status` shows. */
export function hostNumber(text: string): number {
  const id = /^(?:node-)?(\d+)$/.exec(text)?.[1];
  if (id === undefined) throw new InvalidArgumentError("A node id is wanted, as 4 or node-4.");
  return Number(id);
}

/** Returns the items that `--only` selects, or all without it. Throws USAGE for a name that matches none. */
export function selectByName<One extends { name: string }>(
  only: readonly string[] | undefined,
  all: readonly One[],
  noun: string,
  fits = (one: One, name: string) => one.name === name,
): One[] {
  const unknown = only?.find((name) => !all.some((one) => fits(one, name)));
  if (unknown === undefined) return all.filter((one) => only?.some((name) => fits(one, name)) ?? true);
  const names = all.map(({ name }) => name).join(", ");
  throw new QuorateError("USAGE", `there is no ${noun} ${unknown}`, `There are: ${names}`);
}

export function upTo(min: number, max: number): (text: string) => number {
  return (text) => {
    const count = wholeNumber(text);
    if (count < min || count > max) throw new InvalidArgumentError(`From ${min} to ${max}.`);
    return count;
  };
}
