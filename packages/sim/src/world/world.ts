import type { NodeId } from "@quorate/contracts";
import { Checker } from "../checkers/checker.ts";
import { CommandChecker } from "../checkers/command-checker.ts";
import { DomainChecker } from "../checkers/domain-checker.ts";
import { CLUSTER_IP, formatConfig } from "./config.ts";
import type { Host } from "../host/host.ts";
import { Maintenance } from "../maintenance/maintenance.ts";
import { Neighbours } from "./routers.ts";
import { Network } from "./network.ts";
import { Node } from "../host/node.ts";
import type { ClusterSetup, RecorderOf, Violation } from "../options.ts";
import { Operator } from "./operator.ts";
import { PowerDevices } from "./power-devices.ts";
import { Random } from "../random.ts";
import { Routes } from "./routes.ts";
import type { Schedule } from "../schedule.ts";
import { BEFORE_START_US, Timeline, type TimelineOptions } from "./timeline.ts";
import { VmChecker } from "../checkers/vm-checker.ts";
import { firstRecords, vmNames } from "../vm/initial-records.ts";
import { LiveChanges } from "../vm/live-changes.ts";
import { LocalImages } from "../vm/local-images.ts";
import { SharedStorage } from "../vm/storage.ts";

export type WorldOptions = Omit<TimelineOptions, "tokenUs" | "noise"> & {
  cluster: ClusterSetup;
  schedule: Schedule;
  freeze?: boolean;
  recorderOf?: RecorderOf;
};

const unrecorded: RecorderOf = () => ({ run: (_state, _input, step) => step() });

/** All hosts, the time, network, routes and storage that they share, and the checkers that observe them. */
export class World extends Timeline {
  readonly cluster: ClusterSetup;
  readonly hosts = new Map<NodeId, Node>();
  readonly network: Network;
  readonly routes: Routes;
  readonly checker: Checker;
  readonly operator: Operator;
  readonly neighbours = new Neighbours();
  readonly powerDevices = new PowerDevices(this);
  /** The names of the VMs. The list is empty unless the schedule asks for VMs. */
  readonly vmNames: readonly string[];
  readonly relocateAfterUs: number;
  readonly bootGraceUs: number;
  readonly shutdownGraceUs: number | null;
  readonly libvirtTools: Schedule["libvirtTools"];
  readonly vmsConfig: Schedule["vmsConfig"];
  readonly watchdog: Schedule["watchdog"];
  /** Null unless the schedule changes running VMs. */
  readonly liveChanges: LiveChanges | null;
  readonly domainChecker = new DomainChecker((invariant, message) =>
    this.checker.violate(invariant, message),
  );
  readonly localImages = new LocalImages((invariant, message) => this.checker.violate(invariant, message));
  readonly maintenance = new Maintenance(this);
  readonly vmChecker: VmChecker | null;
  /** Null if the run has no VMs. The hosts then keep no records either. */
  readonly commandChecker: CommandChecker | null;
  readonly storage: SharedStorage;
  /** The period in which a computer outside the cluster answers for the cluster address. */
  foreignSinceUs = BEFORE_START_US;
  foreignUntilUs = BEFORE_START_US;
  /** The nodes that references such as `master:a` and `slave:a` in the schedule have resolved to. */
  readonly bindings = new Map<string, NodeId>();
  /** The node that most recently answered for the cluster address. */
  lastHolder: NodeId;
  readonly recorderOf: RecorderOf;
  private readonly freezes: boolean;

  constructor(options: WorldOptions) {
    const { cluster, noiseSeed, schedule } = options;
    super({ ...options, tokenUs: cluster.tokenMs * 1000, noise: schedule.noise });
    this.freezes = options.freeze ?? false;
    this.recorderOf = options.recorderOf ?? unrecorded;
    this.cluster = cluster;
    this.lastHolder = cluster.nodes[0]?.id ?? 1;
    this.checker = new Checker(this);
    this.vmNames = vmNames(schedule.machines ?? 0);
    this.relocateAfterUs = schedule.relocateAfterUs ?? 0;
    this.bootGraceUs = schedule.bootGraceUs ?? 3_000_000;
    this.shutdownGraceUs = schedule.shutdownGraceUs === undefined ? 1_000_000 : schedule.shutdownGraceUs;
    this.libvirtTools = schedule.libvirtTools;
    this.vmsConfig = schedule.vmsConfig;
    this.watchdog = schedule.watchdog;
    this.liveChanges = schedule.actions.some(({ kind }) => kind === "vm-change")
      ? new LiveChanges(this, (invariant, message) => this.checker.violate(invariant, message))
      : null;
    const hasVms = this.vmNames.length > 0;
    this.commandChecker = hasVms
      ? new CommandChecker(this, (invariant, message) => this.checker.violate(invariant, message))
      : null;
    this.vmChecker = hasVms ? new VmChecker(this) : null;
    const { storageKinds = ["nbd"] } = schedule;
    const kinds = this.vmNames.map(
      (vm, index) => [vm, storageKinds[index % storageKinds.length] ?? "nbd"] as const,
    );
    this.storage = new SharedStorage(new Map(kinds), (invariant, message) =>
      this.checker.violate(invariant, message),
    );
    const { hosts } = this;
    this.network = new Network(this, {
      hosts,
      noise: () => this.noise(),
      tokenUs: this.tokenUs,
      noiseSeed,
      changed: () => this.routes.refresh(),
      sent: (datagram) => this.sent(datagram),
    });
    this.routes = new Routes(this, {
      hosts,
      connects: (left, right) => this.network.connects(left, right, cluster),
      random: Random.forked(noiseSeed, "routes"),
    });
    this.operator = new Operator(this);
    const firstText = formatConfig(1, cluster, cluster.nodes);
    for (const [index, { id }] of cluster.nodes.entries()) {
      const host = this.addHost(id, firstText);
      const records = firstRecords(this.vmNames, { index, hosts: cluster.nodes.length }, this.storage);
      host.disk.vmInventory = {
        records: records.map((each) => ({ ...each, ...schedule.vmRecords?.[each.vm] })),
      };
      host.powerOn();
    }
    if (cluster.witness !== undefined) this.addHost(cluster.witness, firstText).powerOn();
  }

  /** Every host, including those that are off. */
  get all(): Node[] {
    return [...this.hosts.values()];
  }

  /** The hosts that answer for the cluster address at this instant. */
  get holders(): Node[] {
    return this.all.filter((host) => host.answers);
  }

  addHost(id: NodeId, text: string): Node {
    const host = new Node(this, id, text);
    this.hosts.set(id, host);
    return host;
  }

  /** Freezes a sent message if the run asks for that. All receivers share one object, so none may modify it. */
  sent(message: object): void {
    if (this.freezes) deepFreeze(message);
  }

  /** Runs until `endUs` or the first violation. */
  async run(endUs: number): Promise<void> {
    await this.pass(
      endUs,
      () => this.violations.length > 0,
      (stack) => this.checker.violate("CRASH", stack),
    );
  }

  get violations(): Violation[] {
    return this.checker.violations;
  }

  /**
   * The MAC address in the reply that `host` would get to an ARP request for the cluster address, or null if nothing
   * would reply.
   */
  responderMacFor(host: Host): string | null {
    if (this.nowUs < this.foreignUntilUs && host.kernel.carrier) return FOREIGN_MAC;
    for (const other of this.hosts.values()) {
      if (other === host || !other.answers) continue;
      if (this.network.joins(host.id, other.id, 0)) return macOf(other.id);
    }
    return null;
  }

  /**
   * Delivers a gratuitous ARP to every reachable router and listening host. `from` is null for a computer outside the
   * cluster.
   */
  announced(from: Host | null): void {
    const reaches = (id: NodeId) => from === null || from.id === id || this.network.carries(from.id, id, 0);
    const corrected = this.neighbours.announce(from?.id ?? "stranger", this.hosts.keys(), reaches);
    if (from !== null && corrected.length > 0)
      this.log(
        () =>
          `node ${from.id} neighbours found-again: A router beside node ${corrected.join(" ")} finds ${CLUSTER_IP.address} here; it had missed that.`,
      );
    for (const host of this.hosts.values()) {
      if (host === from || !host.up || !host.watching) continue;
      if (from !== null && !this.network.carries(from.id, host.id, 0)) continue;
      const mac = from === null ? FOREIGN_MAC : macOf(from.id);
      host.actuator.notify({ kind: "foreign-claim", address: CLUSTER_IP.address, mac });
    }
  }
}

const FOREIGN_MAC = "02:ff:ff:ff:ff:ff";

function macOf(node: NodeId): string {
  return `02:00:00:00:00:${node.toString(16).padStart(2, "0")}`;
}

function deepFreeze(value: object): void {
  if (Object.isFrozen(value)) return;
  Object.freeze(value);
  for (const part of Object.values(value)) if (typeof part === "object" && part !== null) deepFreeze(part);
}
