import { z } from "zod";
import { CONSOLE_ROLES } from "./console-roles.ts";
import { VmRulesSchema } from "./vm/rules.ts";

/** Node ids are corosync's: 1 to 2^32 - 1. */
export const NodeIdSchema = z.int().min(1).max(0xffff_ffff);
export type NodeId = z.infer<typeof NodeIdSchema>;

/** How heartbeats travel; `udp` is multicast, `udpu` and `knet` are unicast. */
export const TransportSchema = z.enum(["udp", "udpu", "knet"]);

/** One ring: index 0 is ring0. `mcastport` is the heartbeats' UDP port on that ring. */
export const RingSchema = z.object({
  ring: z.int().min(0).max(7),
  bindnetaddr: z.string().optional(),
  mcastaddr: z.string().optional(),
  mcastport: z.int().min(1).max(65_535),
  ttl: z.int().min(0).max(255),
});
export type Ring = z.infer<typeof RingSchema>;

/** Half of the unsigned 32-bit range, which leaves headroom to raise a new master above nodes of equal priority. */
export const PRIO_MAXIMUM = 2_147_483_647;

/** In `NodeConfig.keys`, this stands for the key that all hosts share. */
export const COMMON_KEY = "common";

export const NodeConfigSchema = z.object({
  id: NodeIdSchema,
  /** Indexed by ring. Ring 0 is always present. */
  addresses: z.array(z.string()).min(1).max(8),
  name: z.string().optional(),
  /**
   * A node with a higher priority is preferred as master. A node with 0 votes in elections but never becomes master.
   */
  prio: z.int().min(0),
  /** Whether the node stores a replica of all hosts' VM inventories. */
  replication: z.boolean(),
  /** The node is drained until this instant (ISO 8601, UTC): its VMs are moved away and none is placed on it. */
  maintenanceUntil: z.string().optional(),
  votes: z.int().min(0),
  /**
   * The host's public keys. It sends with the first. The list includes `COMMON_KEY` while the shared key is also
   * accepted from this host. Without a list, only the shared key is.
   */
  keys: z.array(z.string()).min(1).optional(),
});
export type NodeConfig = z.infer<typeof NodeConfigSchema>;

/** Whether every node has its own key, so that the shared key is no longer accepted. */
export function haveOwnKeys(nodes: readonly NodeConfig[]): boolean {
  return nodes.every(({ keys }) => keys !== undefined && !keys.includes(COMMON_KEY));
}

/** Returns the remaining time of the node's drain in milliseconds, or 0 if it is not drained. */
export function drainLeftMs({ maintenanceUntil }: NodeConfig, wallMs: number): number {
  return maintenanceUntil === undefined ? 0 : Math.max(0, Date.parse(maintenanceUntil) - wallMs);
}

export const ClusterIpSchema = z.object({
  address: z.string(),
  family: z.union([z.literal(4), z.literal(6)]),
  device: z.string().min(1).max(15),
  prefixLength: z.int().min(0).max(128),
  /**
   * The ping target: an address on the same network that must answer a host before that host may serve the cluster
   * address.
   */
  witness: z.string().optional(),
  /** Takes the place of the host's default route for what is sent from this address. */
  gateway: z.string().optional(),
  /** Routes that only the master has, with this address as their source. `to` is a network or `default`. */
  routes: z.array(z.object({ to: z.string(), via: z.string() })).optional(),
});
export type ClusterIp = z.infer<typeof ClusterIpSchema>;

/** The managed service, which listens on the `ihttpd` ports of the cluster address. */
export const ManagedServiceSchema = z.discriminatedUnion("kind", [
  z.object({ kind: z.literal("none") }),
  z.object({ kind: z.literal("unit"), unit: z.string(), startTimeoutMs: z.int(), stopTimeoutMs: z.int() }),
  z.object({
    kind: z.literal("command"),
    /** Run by `/bin/sh -c` in its own process group. */
    command: z.string(),
    startTimeoutMs: z.int(),
    stopTimeoutMs: z.int(),
  }),
]);
export type ManagedServiceConfig = z.infer<typeof ManagedServiceSchema>;

/** A LUN's worldwide identifier, as Linux shows it in sysfs. Other forms than these two need not be unique. */
export const WWID = /^(?:naa|eui)\.[0-9a-f]{16,32}$/;

/** How long a failed guest may take to shut down for its restart, unless `shutdown_grace` is set. */
export const FAILED_GUEST_GRACE_MS = 60_000;

/** The `machines` section, which configures managed VMs. Without it Quorate neither changes nor inspects any VM. */
export const VmsConfigSchema = z.object({
  /** The libvirt URI of the local host. */
  hypervisor: z.string(),
  /** The TCP port of the hosts' libvirtd, for live migration. */
  migrationPort: z.int().min(1).max(65_535),
  /** How long packets that were sent before a gate closed may still reach the storage. */
  storageSettleMs: z.int().min(0),
  /** How long after its last heartbeat a lost host keeps its VMs. Missing means 0. */
  relocateAfterMs: z.int().min(0).optional(),
  /**
   * After a cold start, how long the master waits for hosts that it has not seen yet before it places their VMs
   * elsewhere.
   */
  bootGraceMs: z.int().min(0),
  /** How long a guest may take to shut down before it is forced off. */
  shutdownGraceMs: z.int().min(0),
  /** The configuration does not set `shutdown_grace`, so that time holds only for a failed guest, and a stop has no limit. */
  stopsWait: z.literal(true).optional(),
  /**
   * How long a VM may stall on a storage that other hosts still reach before it is relocated. Missing means no limit.
   */
  storagePatienceMs: z.int().min(0).optional(),
  /** The overcommit limit: 150 lets VMs use one and a half times a host's memory. */
  memoryPercent: z.int().min(1),
  vcpuPercent: z.int().min(1),
  /** The configuration does not set `vcpu_percent`, so that is no limit, and only weighs vCPUs against memory. */
  vcpusOnlyRank: z.literal(true).optional(),
  /** The maximum number of VMs on one host, or null for no limit. */
  maximumPerNode: z.int().min(1).nullable(),
  /** The maximum number of concurrent live migrations per host, incoming and outgoing together. */
  liveMovesPerNode: z.int().min(1),
  /** The bandwidth of each live migration in MiB/s. Without it there is no limit. */
  migrationBandwidthMibPerS: z.int().min(1).optional(),
  /** Missing means on. */
  migrationEncryption: z.literal("off").optional(),
  /** Missing means on. */
  replicationEncryption: z.literal("off").optional(),
  /** The MiB/s at which a host receives the resyncs of all its replicated disks together. */
  resyncMibPerS: z.int().min(1).optional(),
  /** How long a host may be away before its copies of replicated disks are rebuilt on others. */
  rebuildAfterMs: z.int().min(1).optional(),
  /** The days between two comparisons of a replicated VM's copies. Zero means never. */
  verifyDays: z.int().min(0).optional(),
  /** Network endpoints of shared storage, in addition to those that the VMs' disks name. */
  storage: z.array(z.object({ address: z.string(), port: z.int().min(1).max(65_535) })),
  /** The networks of Ceph's monitors and OSDs, such as `10.0.9.0/24`, with ports such as `3300,6800-7568`. */
  storageNetworks: z.array(z.object({ network: z.string(), ports: z.string() })).optional(),
  /** Directories that every host's kernel mounts from the same file server or cluster file system. */
  sharedMounts: z.array(z.string()),
  /** The WWIDs of the LUNs that are fenced by SCSI reservations. Missing means none. */
  luns: z.array(z.string()).optional(),
  /** Affinity groups: the VMs of each group run on one host. */
  together: z.array(z.array(z.string())),
  /** Anti-affinity groups: the VMs of each group run on different hosts. */
  apart: z.array(z.array(z.string())),
  /** The groups with `strict: no`. They are followed where possible, but never keep a VM down. */
  softTogether: z.array(z.array(z.string())).optional(),
  softApart: z.array(z.array(z.string())).optional(),
  /** The sections `vm`, at most one for each name. */
  rules: z.array(VmRulesSchema).optional(),
  /** The most VMs that boot at once on one host. Missing means no limit. */
  startsPerNode: z.int().min(1).optional(),
  /** A guest without a probe counts as ready this long after its start. Missing means 0. */
  readyAfterMs: z.int().min(0).optional(),
  /** Whether changes by libvirt's own tools become the cluster's (ADR 77). Missing means `ignore`. */
  libvirtTools: z.enum(["follow", "ignore"]).optional(),
  /** Automatic rebalancing. Missing means that it is off. */
  rebalance: z
    .object({
      /** It acts when the loads of the fullest and the emptiest host differ by more percentage points than this. */
      thresholdPercent: z.int().min(1).max(100),
      /** How long it waits after a migration, a failover or a host's return. */
      cooldownMs: z.int().min(0),
    })
    .optional(),
});
export type VmsConfig = z.infer<typeof VmsConfigSchema>;

/** A host's power device, driven by one of Debian's fence agents. Its secrets are in a file on each host, not here. */
export const PowerDeviceSchema = z.object({
  node: NodeIdSchema,
  /** The agent's name, or its absolute path. */
  agent: z.string(),
  /** How long one call of the agent may take. */
  timeoutMs: z.int().min(1),
  /** Parameters for the agent, under the agent's own names. */
  parameters: z.record(z.string(), z.string()),
  /** A file with further `key=value` parameters, or null if there is none. */
  secretsFile: z.string().nullable(),
});
export type PowerDeviceConfig = z.infer<typeof PowerDeviceSchema>;

/** The watchdog that resets a host when it is no longer fed. All hosts use the same settings. */
export const WatchdogConfigSchema = z.object({
  /** The path of the watchdog's character device. */
  device: z.string(),
  /** The watchdog resets the host when it has not been fed for this long. */
  timeoutMs: z.int().min(1000),
  /** Whether the kernel's software watchdog is acceptable, although it hangs when the kernel does. */
  softdog: z.boolean(),
});
export type WatchdogConfig = z.infer<typeof WatchdogConfigSchema>;

/** A witness has one vote, runs no VMs and never becomes master. Of the configuration it knows only the voters. */
export const WitnessConfigSchema = z.object({
  id: NodeIdSchema,
  /** The address at which the hosts reach the witness. It replies to the source address of their heartbeats. */
  address: z.string(),
  port: z.int().min(1).max(65_535),
  /** The witness's public key. */
  key: z.string(),
});
export type WitnessConfig = z.infer<typeof WitnessConfigSchema>;

/** Heartbeats to and from the witness may take any network, so they count as the highest possible ring. */
export const WITNESS_RING = 7;

export const ConsoleTokenSchema = z.object({
  name: z.string(),
  role: z.enum(CONSOLE_ROLES),
  /** The SHA-256 of the access token. The token itself is never stored. */
  fingerprint: z.string(),
  /** The instant in UTC from which the token is refused. */
  expires: z.string().optional(),
});
export type ConsoleToken = z.infer<typeof ConsoleTokenSchema>;

/** The settings of the console that the master serves on the cluster addresses. */
export const ConsoleConfigSchema = z.object({
  /** Port 0 turns the console off on the cluster addresses. */
  port: z.int().min(0).max(65_535),
  tokens: z.array(ConsoleTokenSchema),
});
export type ConsoleConfig = z.infer<typeof ConsoleConfigSchema>;

/** A setting in the file that Quorate does not implement. A dangerous one prevents the node from starting. */
export const NotHonouredSchema = z.object({
  key: z.string(),
  line: z.int(),
  column: z.int(),
  dangerous: z.boolean(),
  message: z.string(),
  hint: z.string(),
});
export type NotHonoured = z.infer<typeof NotHonouredSchema>;

/** A parsed and validated cluster.conf, with defaults filled in. Only the corosync-conf package creates it. */
export const ClusterConfigSchema = z.object({
  clusterName: z.string().min(1).max(64),
  configVersion: z.int().min(0),
  /** The token T, from which the protocol's other durations are derived. */
  tokenMs: z.int().min(100),
  transport: TransportSchema,
  rings: z.array(RingSchema).min(1).max(8),
  /** Sum of all votes that count: max(expected_votes, sum of the nodes' votes and the witness's). */
  totalVotes: z.int().min(1),
  /** The node whose `votes` are one higher than in the file, so that the cluster cannot split into equal halves. */
  tieBreaker: NodeIdSchema.optional(),
  /**
   * floor(totalVotes / 2) + 1. With `twoNode` it is one host's votes, as corosync reports it. Elections use `quorumOf`.
   */
  quorumVotes: z.int().min(1),
  /** The values of the keys `port0` to `portN-1`. */
  ihttpdPorts: z.array(z.int().min(1).max(65_535)),
  /** Sorted by id. */
  nodes: z.array(NodeConfigSchema).min(1),
  witness: WitnessConfigSchema.optional(),
  clusterIps: z.array(ClusterIpSchema),
  managedService: ManagedServiceSchema,
  /** The settings for managed VMs. */
  machines: VmsConfigSchema.optional(),
  /** Sorted by node, with at most one device per node. */
  powerDevices: z.array(PowerDeviceSchema).optional(),
  /**
   * Set for two hosts with a power device each and no third vote. One continues alone once the other is proved to be
   * off.
   */
  twoNode: z.object({ headStartMs: z.int().min(0) }).optional(),
  watchdog: WatchdogConfigSchema.optional(),
  console: ConsoleConfigSchema.optional(),
  lockFile: z.string().optional(),
  relocatedMarker: z.string().optional(),
  /** The TCP port of the routes between the nodes' nats-servers. */
  routePort: z.int().min(1).max(65_535),
  /** Automation is off until this instant (ISO 8601, UTC); absent when armed. */
  disarmedUntil: z.string().optional(),
  notHonoured: z.array(NotHonouredSchema),
});
export type ClusterConfig = z.infer<typeof ClusterConfigSchema>;

/** A sender of heartbeats, either a host or the witness, and the keys that authenticate it. */
export type HeartbeatSender = Pick<NodeConfig, "id" | "keys">;

export function heartbeatSendersOf({
  nodes,
  witness,
}: Pick<ClusterConfig, "nodes" | "witness">): HeartbeatSender[] {
  return witness === undefined ? [...nodes] : [...nodes, { id: witness.id, keys: [witness.key] }];
}

/** The strict majority of all votes: floor(total / 2) + 1 (corosync's votequorum). */
export function quorumOf(totalVotes: number): number {
  return Math.floor(totalVotes / 2) + 1;
}

/** Returns the configuration with another address for one node on ring 0. */
export function withRing0Address(config: ClusterConfig, node: NodeId, address: string): ClusterConfig {
  const nodes = config.nodes.map((each) =>
    each.id === node ? { ...each, addresses: each.addresses.with(0, address) } : each,
  );
  return { ...config, nodes };
}
