import { isIP } from "node:net";
import { loadConfiguration, refuseDangerous } from "@quorate/queries";
import { QuorateError } from "@quorate/contracts";
import { parseSubnet } from "@quorate/contracts/addresses";
import { type GivenFile, portsOf, DEFAULT_CLUSTER_PORTS, type ClusterSpec } from "@quorate/provision";
import type { PortOptions } from "./open-ports.ts";

export interface UpOptions extends PortOptions {
  address?: string;
  config?: string;
  service?: string;
  port?: number[];
  voter?: string[];
  name: string;
  token?: number;
  rings?: string[];
  package?: string[];
}

/**
 * Builds the cluster spec from the arguments. Throws QuorateError USAGE, or the error of an invalid `--config` file.
 */
export function clusterSpecOf(names: readonly string[], options: UpOptions): ClusterSpec {
  if (options.config !== undefined && options.rings !== undefined)
    throw new QuorateError(
      "USAGE",
      "--rings cannot be combined with --config.",
      "Give each node a ring1_addr in the file.",
    );
  const file = options.config === undefined ? null : givenFile(options.config);
  const typed = options.address ?? file?.config.clusterIps[0]?.address;
  const [, address = "", length] = /^([^/]+)(?:\/(\d{1,3}))?$/.exec(typed ?? "") ?? [];
  const family = isIP(address);
  const prefixLength = length === undefined ? null : Number(length);
  if (typed !== undefined && (family === 0 || (prefixLength ?? 0) > (family === 4 ? 32 : 128))) {
    throw new QuorateError(
      "USAGE",
      typed === "" ? "The cluster address is missing." : `--address ${typed} is not an address.`,
      "Give a free address of the hosts' network, with its mask: --address 10.0.0.50/24",
    );
  }
  const hostNames =
    names.length > 0 ? names : (file?.config.nodes.map((node) => node.addresses[0] ?? "") ?? []);
  if (hostNames.length === 0)
    throw new QuorateError("USAGE", "No host was named.", "quorate up HOST1 HOST2 HOST3");
  if (typed === undefined && (options.service !== undefined || options.port !== undefined))
    throw new QuorateError(
      "USAGE",
      "--service and --port need a cluster address.",
      "Add one, with its mask: --address 10.0.0.50/24",
    );
  const { service } = options;
  return {
    hosts: [
      ...hostNames.map((name) => ({ name, isVoter: false })),
      ...(options.voter ?? []).map((name) => ({ name, isVoter: true })),
    ],
    address: typed === undefined ? null : address,
    prefixLength,
    service: service === undefined || service.includes(".") ? (service ?? null) : `${service}.service`,
    ports: options.port ?? [],
    clusterPorts: file === null ? DEFAULT_CLUSTER_PORTS : portsOf(file.config),
    clusterName: options.name,
    tokenMs: options.token ?? null,
    rings: options.rings === undefined ? null : networksOf(options.rings),
    file,
  };
}

function networksOf(typed: readonly string[]): string[] {
  if (typed.join() === "none") return [];
  const networks = typed.map((text) => {
    const network = parseSubnet(text);
    if (network !== undefined) return network;
    throw new QuorateError(
      "USAGE",
      `--rings ${text} is not a network.`,
      "Name the hosts first. Then give networks with their masks, as in --rings 10.0.1.0/24, or --rings none.",
    );
  });
  return [...new Set(networks)];
}

function givenFile(name: string): GivenFile {
  const { document, config } = loadConfiguration(name);
  refuseDangerous(config, name);
  return { name, document, config };
}
