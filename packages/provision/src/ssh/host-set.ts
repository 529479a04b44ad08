/** A set of hosts that are inspected and probed concurrently. */
import { randomUUID } from "node:crypto";
import { type ClusterConfig, QuorateError } from "@quorate/contracts";
import type { Finding, Hosts } from "../plan/spec.ts";
import { FAILURE_MARK } from "../plan/scripts/shell.ts";
import type { HostFacts, HostInterface } from "../plan/inspect/facts.ts";
import { interfaceWith } from "../plan/network.ts";
import { isBeingStarted } from "../plan/steps.ts";
import { type InspectionOptions, inspectionScript } from "../plan/inspect/script.ts";
import { newcomerScript, nodeScript, readNewcomer, readNode } from "../plan/probes/join-probe.ts";
import { type ClusterPorts, vmPortsOf } from "../plan/ports.ts";
import type { Probed } from "../plan/probes/link-findings.ts";
import { probeScript, readProbe } from "../plan/probes/link-probe.ts";
import { portFindings, portProbeScript } from "../plan/probes/port-probe.ts";
import { readInspection } from "../plan/inspect/parse.ts";
import { type HostShell, type ShellResult, SSH_FAILED } from "./ssh.ts";

export class HostSet {
  readonly #shells: readonly HostShell[];
  readonly #options: InspectionOptions;

  constructor(shells: readonly HostShell[], options: InspectionOptions) {
    this.#shells = shells;
    this.#options = options;
  }

  shell(name: string): HostShell {
    const shell = this.#shells.find((each) => each.name === name);
    if (shell === undefined) throw new Error(`no host ${name}`);
    return shell;
  }

  /** Inspects the named hosts again, and reuses the earlier facts for the others. */
  async reinspect(names: readonly string[], before: Hosts, { isQuick = false } = {}): Promise<Hosts> {
    const chosen = this.#shells.filter(({ name }) => names.includes(name));
    return new Map([
      ...before,
      ...(await this.#inspectOnce(chosen, isQuick ? this.#quickOptions : this.#options)),
    ]);
  }

  /** Inspects only what is on the hosts' disks. It neither queries the nodes nor checks who has the cluster address. */
  async inspectQuickly(): Promise<Hosts> {
    return await this.#inspectOnce(this.#shells, this.#quickOptions);
  }

  get #quickOptions(): InspectionOptions {
    return { ...this.#options, address: null, isQuick: true };
  }

  /**
   * Inspects all hosts. If they were just starting it does so again, so that the facts are consistent with each other.
   */
  async inspect(): Promise<Hosts> {
    const seen = await this.#inspectOnce();
    return isBeingStarted(seen) ? await this.#inspectOnce() : seen;
  }

  async #inspectOnce(shells = this.#shells, options = this.#options): Promise<Hosts> {
    const seen = await Promise.all(
      shells.map(async (shell) => [shell.name, await inspectHost(shell, options)] as const),
    );
    return new Map(seen);
  }

  /** Probes the ports between a joining host and the running nodes, in both directions at once. */
  async probeJoin(
    newcomer: Endpoint,
    nodes: readonly Endpoint[],
    ports: ClusterPorts,
    hosts: Hosts,
  ): Promise<Probed[]> {
    const mark = randomUUID();
    const scriptOf = ({ host, address }: Endpoint) => {
      const mtu = interfaceOf(hosts, host, address).mtu;
      return host === newcomer.host
        ? newcomerScript(
            mark,
            { address, mtu },
            ports,
            nodes.map((node) => node.address),
          )
        : nodeScript(mark, { address, mtu }, ports, newcomer.address);
    };
    return await Promise.all(
      [newcomer, ...nodes].map(async (endpoint): Promise<Probed> => {
        const result = await this.shell(endpoint.host).run(scriptOf(endpoint));
        const peers = (endpoint === newcomer ? readNewcomer : readNode)(result.stdout, mark);
        if (peers === null) throw scriptError(endpoint.host, "try the ports of the cluster", result);
        return { ...endpoint, probe: { lateMs: 0, peers } };
      }),
    );
  }

  /** Probes the ports for VMs between those of these hosts that have libvirt. Their nodes may be running. */
  async probeVmPorts(
    endpoints: readonly Endpoint[],
    config: ClusterConfig,
    hosts: Hosts,
  ): Promise<Finding[]> {
    const all = endpoints.flatMap(({ host, address }) => {
      const facts = hosts.get(host);
      const ranges = facts === undefined || config.machines === undefined ? [] : vmPortsOf(facts);
      return ranges.length === 0 ? [] : { host, address, ranges };
    });
    const probed = all.map(async (each) => ({
      ...each,
      output: (await this.shell(each.host).run(portProbeScript(each, all))).stdout,
    }));
    return portFindings(await Promise.all(probed));
  }

  /** Probes the ports between all pairs of hosts at once. */
  async probe(members: readonly Endpoint[], ports: ClusterPorts, hosts: Hosts): Promise<Probed[]> {
    const mark = randomUUID();
    return await Promise.all(
      members.map(async ({ host, address }): Promise<Probed> => {
        const { mtu } = interfaceOf(hosts, host, address);
        const peers = members.flatMap((other) => (other.host === host ? [] : [other.address]));
        const result = await this.shell(host).run(probeScript(mark, { address, mtu, ports }, peers));
        const probe = readProbe(result.stdout, mark);
        if (probe === null) throw scriptError(host, "try the ports of the cluster", result);
        return { host, address, probe };
      }),
    );
  }
}

interface Endpoint {
  host: string;
  address: string;
}

/** Collects a host's facts. Throws QuorateError TOOL_FAILED, or HOST_UNREACHABLE if the connection broke. */
export async function inspectHost(shell: HostShell, options: InspectionOptions): Promise<HostFacts> {
  const mark = randomUUID();
  const result = await shell.run(inspectionScript(mark, options));
  const facts = readInspection(result.stdout, mark, Date.now());
  if (facts === null) throw scriptError(shell.name, "look at it", result);
  return facts;
}

function interfaceOf(hosts: Hosts, host: string, address: string): HostInterface {
  const facts = hosts.get(host);
  const found = facts === undefined ? undefined : interfaceWith(facts, address);
  if (found === undefined) throw new Error(`${host} does not have ${address}`);
  return found;
}

/** Converts the result of a failed script into an error for the user. */
export function scriptError(host: string, what: string, { code, stderr }: ShellResult): QuorateError {
  const own = stderr.split("\n").find((line) => line.startsWith(FAILURE_MARK));
  const cause = own?.slice(FAILURE_MARK.length) ?? stderr.trim().split("\n").at(-1) ?? "";
  const silent =
    code === SSH_FAILED
      ? "the connection was lost. Does the host still have power and network?"
      : `it ended with ${code}.`;
  return new QuorateError(
    code === SSH_FAILED ? "HOST_UNREACHABLE" : "TOOL_FAILED",
    `${host}: could not ${what}: ${cause === "" ? silent : `${cause}.`}`,
    "Fix that and run the same command again: it continues from here. Nothing half-done is in force.",
  );
}
