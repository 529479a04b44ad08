import { z } from "zod";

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

/** Half of what 32 bits hold: room to lift a new master above equals. */
export const PRIO_MAXIMUM = 2_147_483_647;

/** Stands for the key that all hosts have, in `NodeConfig.keys`. */
export const COMMON_KEY = "common";

export const NodeConfigSchema = z.object({
  id: NodeIdSchema,
  /** Indexed by ring; ring0 is always there. */
  addresses: z.array(z.string()).min(1).max(8),
  name: z.string().optional(),
  /** Higher leads. 0 votes but never leads. */
  prio: z.int().min(0),
  /** Whether the node keeps the replica of all inventories. */
  replication: z.boolean(),
  /** Drained until this instant (ISO 8601, UTC): machines are moved off, none is placed there. */
  maintenanceUntil: z.string().optional(),
  votes: z.int().min(0),
  /**
   * Public halves of the host's own keys; it speaks with the first. Where the cluster's common key is heard too it is among
   * them, and it alone counts where there are none.
   */
  keys: z.array(z.string()).min(1).optional(),
});
export type NodeConfig = z.infer<typeof NodeConfigSchema>;

/** Whether everybody speaks with a key of his own, and the common one opens nothing. */
export function haveOwnKeys(nodes: readonly NodeConfig[]): boolean {
  return nodes.every(({ keys }) => keys !== undefined && !keys.includes(COMMON_KEY));
}

/** For how long the node is drained still, in milliseconds; 0 when it is not, or not any more. */
export function drainLeftMs({ maintenanceUntil }: NodeConfig, wallMs: number): number {
  return maintenanceUntil === undefined ? 0 : Math.max(0, Date.parse(maintenanceUntil) - wallMs);
}

export const ClusterIpSchema = z.object({
  address: z.string(),
  family: z.union([z.literal(4), z.literal(6)]),
  device: z.string().min(1).max(15),
  prefixLength: z.int().min(0).max(128),
  /** Somebody else on its network who has to answer a host that serves it. */
  witness: z.string().optional(),
});
export type ClusterIp = z.infer<typeof ClusterIpSchema>;

/** What serves on the `ihttpd` ports of the cluster address. */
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

/** Virtual machines under care. Where the section is missing no machine is touched, or even looked at. */
export const VmsConfigSchema = z.object({
  /** Libvirt's URI of the own host. */
  hypervisor: z.string(),
  /** TCP port of the hosts' libvirtd, for live moves. */
  migrationPort: z.int().min(1).max(65_535),
  /** For as long as this, what was sent before a gate was shut may still reach the storage. */
  storageSettleMs: z.int().min(0),
  /** How long after its last heartbeat a lost host keeps its VMs. Missing means 0. */
  relocateAfterMs: z.int().min(0).optional(),
  /** After a cold start: so long the hosts not yet seen are waited for before their machines are placed elsewhere. */
  bootGraceMs: z.int().min(0),
  /** For how long a guest may take to shut down before it is ended. */
  shutdownGraceMs: z.int().min(0),
  /** So long a machine stands still for a storage that answers other hosts before it is started there; missing: for ever. */
  storagePatienceMs: z.int().min(0).optional(),
  /** 150 lets machines have one and a half times a host's memory. */
  memoryPercent: z.int().min(1),
  vcpuPercent: z.int().min(1),
  /** Machines on one host at most; null for no limit. */
  maximumPerNode: z.int().min(1).nullable(),
  /** Live moves that a host has part in at a time, from it or to it. */
  liveMovesPerNode: z.int().min(1),
  /** The bandwidth of each live migration in MiB/s. Without it there is no limit. */
  migrationBandwidthMibPerS: z.int().min(1).optional(),
  /** Where shared storage is reached over the network, beside what the machines' own disks name. */
  storage: z.array(z.object({ address: z.string(), port: z.int().min(1).max(65_535) })),
  /** Where Ceph's monitors and OSDs are: `10.0.9.0/24`, and ports as `3300,6800-7568`. */
  storageNetworks: z.array(z.object({ network: z.string(), ports: z.string() })).optional(),
  /** Folders that every host has by its own kernel from the same file server or cluster file system. */
  sharedMounts: z.array(z.string()),
  /** Machines of one group run on one host. */
  together: z.array(z.array(z.string())),
  /** Machines of one group run on different hosts. */
  apart: z.array(z.array(z.string())),
});
export type VmsConfig = z.infer<typeof VmsConfigSchema>;

/** What switches a host off, of Debian's fence-agents; its secrets are not here but in a file of each host. */
export const PowerDeviceSchema = z.object({
  node: NodeIdSchema,
  /** The agent's name, or its absolute path. */
  agent: z.string(),
  /** How long one call of the agent may take. */
  timeoutMs: z.int().min(1),
  /** The agent's own, as it names them. */
  parameters: z.record(z.string(), z.string()),
  /** More parameters, key=value; null: there are none. */
  secretsFile: z.string().nullable(),
});
export type PowerDeviceConfig = z.infer<typeof PowerDeviceSchema>;

/** What resets this host when nobody feeds it; the same on all hosts. */
export const WatchdogConfigSchema = z.object({
  /** Its character device. */
  device: z.string(),
  /** Unfed for so long, it resets the host. */
  timeoutMs: z.int().min(1000),
  /** Whether a watchdog of the kernel's own is taken, which stands still when the kernel does. */
  softdog: z.boolean(),
});
export type WatchdogConfig = z.infer<typeof WatchdogConfigSchema>;

/** A vote without a host: it runs nothing, knows no more than who votes, and never leads. */
export const WitnessConfigSchema = z.object({
  id: NodeIdSchema,
  /** Where the hosts reach it; it answers whence they speak. */
  address: z.string(),
  port: z.int().min(1).max(65_535),
  /** The public half of its key. */
  key: z.string(),
});
export type WitnessConfig = z.infer<typeof WitnessConfigSchema>;

/** Heartbeats with the witness count as the last ring that there can be: they go over whatever carries them. */
export const WITNESS_RING = 7;

export const ConsoleTokenSchema = z.object({
  name: z.string(),
  role: z.enum(["viewer", "operator"]),
  /** SHA-256 of the token, which nobody stores. */
  fingerprint: z.string(),
});
export type ConsoleToken = z.infer<typeof ConsoleTokenSchema>;

/** The console on the cluster addresses. */
export const ConsoleConfigSchema = z.object({
  /** 0: it is not there. */
  port: z.int().min(0).max(65_535),
  tokens: z.array(ConsoleTokenSchema),
});
export type ConsoleConfig = z.infer<typeof ConsoleConfigSchema>;

/** Something the file asks for and we do not honour. A dangerous one keeps the node from starting. */
export const NotHonouredSchema = z.object({
  key: z.string(),
  line: z.int(),
  column: z.int(),
  dangerous: z.boolean(),
  message: z.string(),
  hint: z.string(),
});
export type NotHonoured = z.infer<typeof NotHonouredSchema>;

/** The meaning of a cluster.conf, defaults filled in. Made by corosync-conf alone. */
export const ClusterConfigSchema = z.object({
  clusterName: z.string().min(1).max(64),
  configVersion: z.int().min(0),
  /** T: the one timing knob. Every other duration follows from it. */
  tokenMs: z.int().min(100),
  transport: TransportSchema,
  rings: z.array(RingSchema).min(1).max(8),
  /** Sum of all votes that count: max(expected_votes, sum of the nodes' votes and the witness's). */
  totalVotes: z.int().min(1),
  /** Whose `votes` hold one more than the file gives it, so that there are no equal halves. */
  tieBreaker: NodeIdSchema.optional(),
  /** floor(totalVotes / 2) + 1; with `twoNode` what one host has, as corosync says it. Elections go by `quorumOf`. */
  quorumVotes: z.int().min(1),
  /** port0 … portN-1. */
  ihttpdPorts: z.array(z.int().min(1).max(65_535)),
  /** Sorted by id. */
  nodes: z.array(NodeConfigSchema).min(1),
  witness: WitnessConfigSchema.optional(),
  clusterIps: z.array(ClusterIpSchema),
  managedService: ManagedServiceSchema,
  machines: VmsConfigSchema.optional(),
  /** Sorted by node, one for each at most. */
  powerDevices: z.array(PowerDeviceSchema).optional(),
  /** Two hosts, each with a power device, and no third vote: one goes on alone when the other is proved off. */
  twoNode: z.object({ headStartMs: z.int().min(0) }).optional(),
  watchdog: WatchdogConfigSchema.optional(),
  console: ConsoleConfigSchema.optional(),
  lockFile: z.string().optional(),
  relocatedMarker: z.string().optional(),
  /** TCP port of the nats-servers' routes between nodes. */
  routePort: z.int().min(1).max(65_535),
  /** Automation is off until this instant (ISO 8601, UTC); absent when armed. */
  disarmedUntil: z.string().optional(),
  notHonoured: z.array(NotHonouredSchema),
});
export type ClusterConfig = z.infer<typeof ClusterConfigSchema>;

/** Who has a place in the heartbeats, and by which keys he is known. */
export type Speaker = Pick<NodeConfig, "id" | "keys">;

export function speakersOf({ nodes, witness }: Pick<ClusterConfig, "nodes" | "witness">): Speaker[] {
  return witness === undefined ? [...nodes] : [...nodes, { id: witness.id, keys: [witness.key] }];
}

/** The strict majority of all votes: floor(total / 2) + 1 (corosync's votequorum). */
export function quorumOf(totalVotes: number): number {
  return Math.floor(totalVotes / 2) + 1;
}
