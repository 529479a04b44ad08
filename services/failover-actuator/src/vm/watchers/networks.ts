import {
  largerPartition,
  BRIDGES_MAX,
  type ClusterConfig,
  type Network,
  type NicLink,
  type NodeId,
  type PeersMessage,
  runningDefinition,
} from "@quorate/contracts";
import { lacksRingZero, shouldWithdraw, type VmsLoop } from "@quorate/core-vm";
import type { Carrier } from "@quorate/host";
import type { Definitions } from "../inventory/definitions.ts";

export interface NetworksOptions {
  readonly vmLoop: Pick<VmsLoop, "host" | "cluster" | "toHost">;
  readonly definitions: Pick<Definitions, "peek">;
  config(): ClusterConfig;
  /** The bridge that a libvirt network uses on a host, if that is known. */
  bridgeOf?(network: string, node: NodeId): string | undefined;
  /** Has the membership service measure reachability between the hosts on exactly these additional bridges. */
  watch(devices: readonly string[]): void;
  /** Has the membership service ignore all rings but ring 0. */
  withdraw(): void;
  readonly carrier: Carrier;
  logFailure(error: unknown): void;
}

const OPEN_VSWITCH = "bridge (openvswitch)";
/** The kinds of NIC whose source is a device of the host. */
const KINDS_ON_A_DEVICE = ["bridge", OPEN_VSWITCH, "direct"];

/** Tracks which networks this host has lost and which VMs that affects, and chooses the ring for live migrations. */
export class Networks {
  readonly #options: NetworksOptions;
  /** The input that was last sent to the host's core, as JSON. */
  #lastSent = "[[],{},null,[],false]";
  #peers: PeersMessage | null = null;
  /** The bridges of VMs that have no carrier. They are looked for only while this host may lack ring 0. */
  #unplugged: readonly string[] = [];
  #isInspecting = false;
  /** For each host, the lowest ring that works in both directions. */
  readonly #rings = new Map<NodeId, number>();

  constructor(options: NetworksOptions) {
    this.#options = options;
  }

  /** Handles a `peers` message. These arrive every token. */
  onPeers(message: PeersMessage): void {
    const { vmLoop, config, withdraw } = this.#options;
    const { peers, networks } = message;
    for (const { node, links } of peers) {
      const ring = links.find(({ hears, heard }) => hears && heard)?.ring;
      if (ring !== undefined) this.#rings.set(node, ring);
    }
    this.#peers = message;
    if (lacksRingZero(message, config(), true)) void this.#inspectCarriers();
    else this.#unplugged = [];
    this.#tellHost(message);
    if (networks !== undefined) this.#watch(networks);
    if (shouldWithdraw(vmLoop.host, message, vmLoop.cluster.reports)) withdraw();
  }

  /** The host's core is notified only of changes. */
  #tellHost(message: PeersMessage): void {
    const { vmLoop, config } = this.#options;
    const isUnplugged = this.#unplugged.some((device) => vmLoop.host.network.used.includes(device));
    const withoutRingZero = lacksRingZero(message, config(), isUnplugged);
    const lost = (message.networks ?? []).filter(
      (each) => largerPartition(each, vmLoop.host.config.node) !== null,
    );
    const unplugged = withoutRingZero ? this.#unplugged : [];
    const gone = [...new Set([...lost.map(({ device }) => device), ...unplugged])];
    const { cutOff, cutOffAs, used } = this.#bridges(lost, unplugged);
    const serialised = JSON.stringify([gone, cutOff, cutOffAs, used, withoutRingZero]);
    if (serialised === this.#lastSent) return;
    this.#lastSent = serialised;
    vmLoop.toHost({ kind: "network", gone, cutOff, cutOffAs, used, withoutRingZero });
  }

  /** The carrier also shows the loss of a bridge that is not watched, and which of two hosts is at fault. */
  async #inspectCarriers(): Promise<void> {
    if (this.#isInspecting) return;
    this.#isInspecting = true;
    try {
      const unplugged: string[] = [];
      for (const device of this.#bridgesOfAllHosts())
        if ((await this.#options.carrier.inspect(device)) === "down") unplugged.push(device);
      this.#unplugged = unplugged;
      if (this.#peers !== null) this.#tellHost(this.#peers);
    } catch (error) {
      this.#options.logFailure(error);
    } finally {
      this.#isInspecting = false;
    }
  }

  /** Ends the notifications of the host's core. */
  close(): void {
    this.#peers = null;
  }

  #bridgesOfAllHosts(): string[] {
    const { host, cluster } = this.#options.vmLoop;
    const reported = Object.values(cluster.reports).flatMap(({ bridges = [] }) => bridges);
    return [...new Set([...host.network.used, ...reported])].sort();
  }

  /**
   * Watches the bridges of all hosts' VMs, because a probe is answered only where the other hosts listen too. The
   * request is repeated until the membership service complies, since that process may have restarted.
   */
  #watch(networks: readonly Network[]): void {
    const hasAddress = (bridge: string) =>
      networks.some(({ device, addresses }) => device === bridge && addresses.length > 0);
    const wanted = this.#bridgesOfAllHosts()
      .filter((bridge) => !hasAddress(bridge))
      .slice(0, BRIDGES_MAX);
    const watched = networks.filter(({ addresses }) => addresses.length === 0).map(({ device }) => device);
    if (wanted.join() !== watched.join()) this.#options.watch(wanted);
  }

  /** The address at which another node receives live migrations, or null if it is not in the node list. */
  migrationAddress(node: NodeId): string | null {
    const addresses = this.#options.config().nodes.find(({ id }) => id === node)?.addresses ?? [];
    return addresses[this.#rings.get(node) ?? 0] ?? addresses[0] ?? null;
  }

  /**
   * Computes how the loss of these devices affects a VM on `node`.
   * - `used`: the VM's bridges on that host.
   * - `cutOff`: the bridges on which it counts as unreachable.
   * - `cutOffAs`: the equivalent bridges on hosts that map its libvirt networks differently.
   */
  lossFor(
    nics: readonly NicLink[],
    node: NodeId,
    lost: readonly Network[],
    unplugged: readonly string[] = [],
  ) {
    const bridgeAt = ({ source, network }: NicLink, at: NodeId) =>
      network === undefined ? source : this.#options.bridgeOf?.(network, at);
    const bridgesAt = (these: typeof nics, at: NodeId) => [
      ...new Set(these.flatMap((nic) => bridgeAt(nic, at) ?? [])),
    ];
    const bridged = nics.filter(({ kind }) => KINDS_ON_A_DEVICE.includes(kind));
    const unreached = bridged.filter((nic) => {
      // The device of an Open vSwitch bridge is often down while the bridge forwards.
      if (nic.kind !== OPEN_VSWITCH && unplugged.some((device) => device === bridgeAt(nic, node)))
        return true;
      const seen = lost.find(({ device }) => device === bridgeAt(nic, node));
      return seen !== undefined && (nic.network === undefined || this.#isLostFor(nic.network, node, seen));
    });
    const cutOff = bridgesAt(unreached, node);
    const others = (unreached.length === 0 ? [] : this.#options.config().nodes).flatMap(({ id }) => {
      const isOther = unreached.some((nic) => ![undefined, bridgeAt(nic, node)].includes(bridgeAt(nic, id)));
      return isOther ? [[id, bridgesAt(unreached, id)] as const] : [];
    });
    const cutOffAs = others.length === 0 ? undefined : Object.fromEntries(others);
    return { used: bridgesAt(bridged, node), cutOff, cutOffAs };
  }

  #bridges(lost: readonly Network[], unplugged: readonly string[]) {
    const { vmLoop, definitions } = this.#options;
    const cutOff: Record<string, string[]> = {};
    let cutOffAs: Record<string, Record<string, string[]>> | undefined;
    const used = new Set<string>();
    for (const { vm, record } of Object.values(vmLoop.host.vms)) {
      if (record === null || record.released !== null) continue;
      const nics = definitions.peek(runningDefinition(record))?.parsed.nics ?? [];
      const loss = this.lossFor(
        [...nics, ...(record.started?.addedNics ?? [])],
        vmLoop.host.config.node,
        lost,
        unplugged,
      );
      for (const bridge of loss.used) used.add(bridge);
      if (loss.cutOff.length > 0) cutOff[vm] = loss.cutOff;
      if (loss.cutOffAs !== undefined) (cutOffAs ??= {})[vm] = loss.cutOffAs;
    }
    return { cutOff, cutOffAs, used: [...used].sort() };
  }

  /**
   * Reachability is measured by device name. On a host that maps the libvirt network to another bridge, a device of this
   * name may lead anywhere, so only hosts that are known to use the same bridge count as better placed.
   */
  #isLostFor(network: string, host: NodeId, seen: Network): boolean {
    const { bridgeOf } = this.#options;
    const [largest = [], ...rest] = seen.sides;
    const alike = largest.filter((node) => bridgeOf?.(network, node) === seen.device);
    return largerPartition({ ...seen, sides: [alike, ...rest] }, host) !== null;
  }
}
