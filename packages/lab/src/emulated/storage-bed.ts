/**
 * The emulated computers of the storage tests: two hosts, and a storage server that is also their witness. The cluster's
 * network is the lab's, and the storage has a network of its own. When the process that started them exits for any
 * reason, nothing remains.
 */
import { invariant } from "@quorate/contracts";
import { tryCommand } from "../command.ts";
import { LAB_NODES } from "../configuration.ts";
import { type DebianBedResources, HOST_SCRIPT } from "../debian/debian-host.ts";
import { hold, holdSwitchAndDisks } from "../debian/debian-hosts.ts";
import { STORAGE_ADDRESS } from "../guest/guests.ts";
import { requireRoot } from "../lab.ts";
import { type ProcessId, signalProcess } from "../processes.ts";
import { bridgeOf, buildSwitch, ipBatch, STORAGE_PORT } from "../switch.ts";
import { bedRecord, IDLE_HOLDER, networkOf } from "../test-bed.ts";
import type { ObservedNetwork } from "../watch/observed-network.ts";
import { EmulatedHost } from "./emulated-host.ts";
import type { SectorBytes } from "./image-disk.ts";

/** The server's addresses on the storage network, as in the manual. */
export const PORTALS = ["10.0.9.1", "10.0.9.2"] as const;
const STORAGE_BRIDGE = bridgeOf(1);

export type Network = "cluster" | "storage";

export class StorageBed {
  readonly root: string;
  readonly hosts: readonly [EmulatedHost, EmulatedHost];
  readonly server: EmulatedHost;
  readonly network: ObservedNetwork;
  readonly #resources: DebianBedResources;
  readonly #client: ProcessId;

  private constructor(
    root: string,
    resources: DebianBedResources,
    client: ProcessId,
    { hasSlowTime, isLikeEl }: { hasSlowTime: boolean; isLikeEl: boolean },
  ) {
    this.root = root;
    this.#resources = resources;
    this.#client = client;
    const record = bedRecord(`storage-${process.pid}`, root, resources.directory, LAB_NODES, 0);
    this.network = networkOf(record, resources.holder.pid, client.pid);
    const [first, second] = record.hosts.flatMap(({ id, name, ports }) =>
      ports.map((port) => ({ id, name, port })),
    );
    invariant(first !== undefined && second !== undefined, "the lab has at least two hosts");
    const common = { root, hasSlowTime };
    const emulate = (plan: typeof first, imageDisk: SectorBytes) => {
      const addresses = [storageAddressOf(plan.port.address)];
      return new EmulatedHost(
        { ...plan, ...common, isLikeEl, imageDisk, storagePort: storagePortOf(plan.id, addresses) },
        resources,
      );
    };
    // A copy's file gets direct I/O on sectors of 512 bytes, and the page cache on larger ones.
    this.hosts = [emulate(first, 4096), emulate(second, 512)];
    const port = {
      name: STORAGE_PORT,
      mac: "02:00:00:00:00:63",
      bridge: bridgeOf(0),
      address: STORAGE_ADDRESS,
    };
    const storagePort = storagePortOf(99, PORTALS);
    this.server = new EmulatedHost(
      { id: 99, name: "storage", port, storagePort, ...common, dataDisk: "2G", imageDisk: 4096 },
      resources,
    );
  }

  /** Builds the networks. All computers are still off. */
  static async build(root: string, { hasSlowTime = true, isLikeEl = false } = {}): Promise<StorageBed> {
    requireRoot();
    const resources = await holdSwitchAndDisks();
    const client = await hold(IDLE_HOLDER);
    const bed = new StorageBed(root, resources, client, { hasSlowTime, isLikeEl });
    await buildSwitch({ ...bed.network.record(), rings: 2 }, resources.holder.pid, client.pid);
    return bed;
  }

  other(host: EmulatedHost): EmulatedHost {
    return host === this.hosts[0] ? this.hosts[1] : this.hosts[0];
  }

  /** Takes the host's ports out of the switch. It keeps its carriers, so only silence tells it. */
  async disconnect(host: EmulatedHost, networks: readonly Network[]): Promise<void> {
    const lines = networks.map((network) => `link set ${portName(host.id, network)} nomaster`);
    await ipBatch(this.#resources.holder.pid, lines);
  }

  async reconnect(host: EmulatedHost): Promise<void> {
    await ipBatch(this.#resources.holder.pid, [
      `link set ${portName(host.id, "storage")} master ${STORAGE_BRIDGE}`,
      `link set ${portName(host.id, "cluster")} master ${bridgeOf(0)}`,
    ]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.hosts, this.server].map((computer) => computer.cutPower()));
    const { holder, directory } = this.#resources;
    const sweep = ["sh", HOST_SCRIPT, "sweep", directory, String(process.pid)];
    await tryCommand(["nsenter", "--target", String(holder.pid), "--mount", "--", ...sweep]);
    for (const process of [holder, this.#client]) signalProcess(process, "SIGKILL");
  }
}

/** A host's address on the storage network, given that on the cluster's. */
export function storageAddressOf(address: string): string {
  return address.replace(/.*\./, "10.0.9.");
}

function portName(id: number, network: Network): string {
  return network === "cluster" ? `h${id}` : `s${id}`;
}

function storagePortOf(id: number, addresses: readonly string[]) {
  const mac = `02:01:00:00:00:${id.toString(16).padStart(2, "0")}`;
  return { name: portName(id, "storage"), mac, bridge: STORAGE_BRIDGE, addresses };
}
