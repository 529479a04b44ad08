/**
 * The messages that the services of one node exchange over the local bus. Each carries the sender's complete current
 * state, and is sent periodically and on every change, so the next message makes up for a lost one. `stampUs` is the
 * sender's CLOCK_MONOTONIC, which all services of a host share.
 */
import { z } from "zod";
import { ClusterRouteSchema } from "../cluster-routes.ts";
import {
  BootIdSchema,
  CarriedVoterStateSchema,
  ConfigRefSchema,
  MicrosecondsSchema,
  TermSchema,
  ViewSchema,
} from "./voter-state.ts";
import { CarriedShortFormSchema, EchoTextSchema } from "./short-voter-state.ts";
import { ReasonSchema, ReceivedCodeSchema } from "./reason.ts";
import { type NodeId, NodeIdSchema } from "../cluster-config.ts";

/**
 * From the quorum-evaluator to membership: a voter state to send in a heartbeat at once. It is sent periodically and on
 * every change.
 */
export const VoterStateMessageSchema = z.object({
  stampUs: MicrosecondsSchema,
  /** The voter state. */
  ballot: CarriedVoterStateSchema,
  /** The same voter state in the short form, for the peers that have the sender's view. */
  short: CarriedShortFormSchema,
});
export type VoterStateMessage = z.infer<typeof VoterStateMessageSchema>;

/**
 * From membership to the quorum-evaluator: a peer's voter state, on its first receipt. The receiver drops messages
 * older than T/5.
 */
export const HeardMessageSchema = z.object({
  stampUs: MicrosecondsSchema,
  receivedAtUs: MicrosecondsSchema,
  from: NodeIdSchema,
  /** The voter state. */
  ballot: CarriedVoterStateSchema,
  /** The sender's `sinceUs`, as in the last membership status. It reveals a lost status. */
  stateSinceUs: MicrosecondsSchema,
});
export type HeardMessage = z.infer<typeof HeardMessageSchema>;

/** The same for voter states in the short form, several at a time and in the order of their receipt. */
export const HeardShortMessageSchema = z.object({
  stampUs: MicrosecondsSchema,
  heard: z.array(
    z.object({
      receivedAtUs: MicrosecondsSchema,
      ballot: CarriedVoterStateSchema,
      echo: EchoTextSchema,
      stateSinceUs: MicrosecondsSchema,
    }),
  ),
});
export type HeardShortMessage = z.infer<typeof HeardShortMessageSchema>;

export const PEER_STATES = ["joined", "suspect", "one-way", "failed", "left"] as const;
export const PeerStateSchema = z.enum(PEER_STATES);
export type PeerState = z.infer<typeof PeerStateSchema>;

export const LinkSchema = z.object({
  ring: z.int(),
  /** `hears`: this node hears the peer on this link. `heard`: the peer reports that it hears this node. */
  hears: z.boolean(),
  heard: z.boolean(),
  lossPercent: z.number(),
});
export type Link = z.infer<typeof LinkSchema>;

export const PeerSchema = z.object({
  node: NodeIdSchema,
  state: PeerStateSchema,
  /** When the peer entered this state. */
  sinceUs: MicrosecondsSchema,
  /** When the peer's newest datagram arrived, or null if none has. */
  lastHeardUs: MicrosecondsSchema.nullable(),
  bootId: BootIdSchema.nullable(),
  incarnation: z.int().nullable(),
  /** The config revision that the peer has stored, according to its heartbeats. */
  config: ConfigRefSchema.nullable(),
  links: z.array(LinkSchema),
  /** The public key that the peer presented, if the local node list does not have it. */
  key: z.string().optional(),
  reason: ReasonSchema,
});
export type Peer = z.infer<typeof PeerSchema>;

/** The maximum number of VM bridges that are monitored. Each adds some bytes to every host's heartbeats. */
export const BRIDGES_MAX = 8;

/**
 * From the failover-actuator to membership: the bridges that VMs use. It is sent when membership monitors a different
 * set.
 */
export const BridgesMessageSchema = z.object({
  stampUs: MicrosecondsSchema,
  /** Sorted by name. */
  devices: z.array(z.string()).max(BRIDGES_MAX),
});

/** From the failover-actuator to membership: ignore all further rings, until a peer is heard on ring 0. */
export const WithdrawMessageSchema = z.object({ stampUs: MicrosecondsSchema });

/** From membership, which has given up root, to the config-distributor. A lost message costs only time. */
export const RootTaskSchema = z.discriminatedUnion("kind", [
  /** A failed peer is back, so its routes are dead. */
  z.object({ kind: z.literal("break-route"), node: NodeIdSchema }),
  /** The host needs a key that is not in the node list yet. */
  z.object({ kind: z.literal("renew-key") }),
]);
export type RootTask = z.infer<typeof RootTaskSchema>;

/** The connectivity between the hosts on one network, which carries a cluster address or VMs. */
export const NetworkSchema = z.object({
  /** The interface to this network, as the configuration names it. */
  device: z.string(),
  /** The cluster addresses on this network. The list is empty if it carries only VMs. */
  addresses: z.array(z.string()),
  /** The ring that runs over this network and so shows its connectivity, or null if this node has none there. */
  ring: z.int().nullable(),
  /**
   * The network's partitions, largest first. They cover this node and the joined peers that report which nodes they
   * hear there. Nodes in one partition reach each other, directly or through a third, and reach no node in another.
   */
  sides: z.array(z.array(NodeIdSchema)),
  /** The nodes, among this one and the joined peers, whose partition is unknown. */
  unknown: z.array(NodeIdSchema),
  /** The first partition hears the witness, and this node does not. */
  hasWitnessFirst: z.boolean().optional(),
});
export type Network = z.infer<typeof NetworkSchema>;

/**
 * Returns the largest partition of the network if it is certainly larger than that of `node`, or else null. A tie does
 * not count unless the witness decides it, and nodes whose partition is unknown are counted on the side of `node`.
 */
export function largerPartition(network: Network, node: NodeId): readonly NodeId[] | null {
  const { sides, unknown, hasWitnessFirst = false } = network;
  const own = sides.find((side) => side.includes(node));
  const [others] = sides;
  if (own === undefined || others === undefined || others === own) return null;
  return others.length + Number(hasWitnessFirst) > own.length + unknown.length ? others : null;
}

/** From membership to all local services: the state of every peer. It is sent on every change and every T. */
export const PeersMessageSchema = z.object({
  stampUs: MicrosecondsSchema,
  node: NodeIdSchema,
  bootId: BootIdSchema,
  incarnation: z.int(),
  /**
   * The multiplier of this node's failure timeout, as in Lifeguard. It is 1 when healthy, and grows while the loop runs
   * late.
   */
  patience: z.number(),
  /** Every other node of the node list, sorted by id. */
  peers: z.array(PeerSchema),
  /** Sorted by device. */
  networks: z.array(NetworkSchema).optional(),
});
export type PeersMessage = z.infer<typeof PeersMessageSchema>;

/** A node is `suspended` while it has no quorum. */
export const RoleSchema = z.enum(["master", "slave", "suspended"]);
export type Role = z.infer<typeof RoleSchema>;

/**
 * From the quorum-evaluator to the failover-actuator: which gates may be open, and until when. It is sent on every
 * change, when a lease is extended, and every T/2. (term, generation) never decreases. An order to close is permanent
 * for its generation, and also voids every grant of an older one.
 */
export const GrantMessageSchema = z.object({
  stampUs: MicrosecondsSchema,
  term: TermSchema,
  generation: z.int().min(0),
  role: RoleSchema,
  /** This node is a candidate, so the actuator may prepare whatever needs no lease. */
  standing: z.boolean().optional(),
  /** The gate of the cluster address may be open until this instant. It is 0 unless this node is master. */
  masterLeaseEndUs: MicrosecondsSchema,
  /** The VMs' gates may be open until this instant. */
  nodeLeaseEndUs: MicrosecondsSchema,
  /**
   * Orders the actuator to close the address's gate now, read it back, and report this (term, generation) in
   * `shutConfirmed`.
   */
  close: z.boolean(),
  view: z.object({ term: TermSchema, number: z.int() }),
  /** Automation is off, so the actuator repairs and moves nothing. The gates still follow the lease. */
  disarmed: z.boolean(),
  /**
   * Asks the actuator to find out from the power device whether `node` is off. With `cut`, it switches that host off.
   */
  proveOff: z.object({ node: NodeIdSchema, cut: z.boolean() }).optional(),
  reason: ReasonSchema,
});
export type GrantMessage = z.infer<typeof GrantMessageSchema>;
/** The fields of a grant that define its two leases. */
export type GrantLeases = Omit<GrantMessage, "standing" | "disarmed" | "proveOff" | "reason">;

/**
 * From the failover-actuator to all local services: the host's actual state. It is sent on every change, in step with
 * the grants, and every 0.6 T.
 */
export const ReportMessageSchema = z.object({
  stampUs: MicrosecondsSchema,
  /** `term` and `generation` identify the newest grant that the actuator has acted on. */
  term: TermSchema,
  generation: z.int(),
  /** The last grant received. It is set only if that is older than one stored here, as after the cluster was recreated. */
  heard: z.object({ term: TermSchema, generation: z.int() }).optional(),
  /** The state of the cluster address's gate. `shut` means closed. */
  gate: z.enum(["shut", "open", "unknown"]),
  /** The order to close the gate that was carried out and read back from the kernel. */
  shutConfirmed: z.object({ term: TermSchema, generation: z.int() }).nullable(),
  /** Whether this node is eligible to be master and, if not, why: no carrier or a failing service, for example. */
  able: z.object({ ok: z.boolean(), code: ReceivedCodeSchema, message: z.string() }),
  /**
   * The term under which this host was found to run nothing that is not placed on it. It is null until that is checked.
   */
  cleanUnderTerm: TermSchema.nullable(),
  /**
   * Set on the master: nodes outside the view that still have an instance of a VM that now belongs to another host.
   * They are not readmitted, even if they reported themselves clean before they learnt of the new placement. After a
   * restart within the term, this includes all nodes that have not answered the new process yet. It also includes
   * those with a stored proof.
   */
  strays: z.array(NodeIdSchema).optional(),
  /** Set on the master: nodes that must stay outside the view, because their VMs are about to be placed elsewhere. */
  readmissionBlocks: z.array(z.object({ node: NodeIdSchema, sinceUs: MicrosecondsSchema })).optional(),
  /** Set on the master: nodes outside the view whose VMs run on under their lease grace, and would be paused by a long quarantine. */
  runningOn: z.array(NodeIdSchema).optional(),
  /** The result of `proveOff`: the power device reported the host as off, in reply to a query sent at `askedAtUs`. */
  provedOff: z.object({ node: NodeIdSchema, askedAtUs: MicrosecondsSchema }).optional(),
  address: z.enum(["absent", "present", "unknown"]),
  /** The configured routes, and whether each is on this host. Missing if there are none. */
  routes: z.array(ClusterRouteSchema.extend({ state: z.enum(["absent", "present", "unknown"]) })).optional(),
  service: z.enum(["stopped", "starting", "ready", "failing", "stopping", "none"]),
  /** Current problems, worst first. */
  problems: z.array(ReasonSchema),
  /** The guarantees that depend on this host, and whether each is in force. `quorate status` prints them. */
  guarantees: z.array(z.object({ name: z.string(), inForce: z.boolean(), detail: z.string() })),
});
export type ReportMessage = z.infer<typeof ReportMessageSchema>;

/**
 * From the config-distributor to the quorum-evaluator: this config revision is on disk. It is sent on every change and
 * every three seconds.
 */
export const StoredMessageSchema = z.object({
  stampUs: MicrosecondsSchema,
  ref: ConfigRefSchema,
  /** The master of `ref.term` from which the revision came. That is this node if it proposed the revision. */
  from: NodeIdSchema.nullable(),
  text: z.string(),
});
export type StoredMessage = z.infer<typeof StoredMessageSchema>;

/**
 * From the config-distributor to all local services: the config revision to run with. It is sent on every change and
 * every three seconds.
 */
export const ConfigMessageSchema = z.object({
  stampUs: MicrosecondsSchema,
  ref: ConfigRefSchema,
  text: z.string(),
});
export type ConfigMessage = z.infer<typeof ConfigMessageSchema>;

/**
 * From the quorum-evaluator to all local services: the complete quorum status. It is sent on every change and every T.
 */
export const QuorumMessageSchema = z.object({
  stampUs: MicrosecondsSchema,
  node: NodeIdSchema,
  bootId: BootIdSchema,
  term: TermSchema,
  role: RoleSchema,
  /** The node that this one follows, as long as it is heard or the promise to it lasts. */
  leader: NodeIdSchema.nullable(),
  masterLeaseEndUs: MicrosecondsSchema,
  nodeLeaseEndUs: MicrosecondsSchema,
  promise: z.object({ to: NodeIdSchema, untilUs: MicrosecondsSchema }).nullable(),
  view: ViewSchema,
  out: z.boolean(),
  amnesic: z.boolean(),
  votes: z.object({ total: z.int(), quorum: z.int(), present: z.int() }),
  /**
   * `yes`: the node lease is valid. `no`: it has expired. `pending`: the process has just started and does not know
   * yet.
   */
  quorate: z.enum(["yes", "no", "pending"]),
  /** Set on the master: the nodes outside the view, and whether each is fenced (INV-4 in docs/protocol.md). */
  fences: z.array(
    z.object({
      node: NodeIdSchema,
      verdict: z.enum(["yes", "pending"]),
      atUs: MicrosecondsSchema.nullable(),
      /** With `yes`: the last lease that a quorum granted to the node ends no later than this. */
      leaseEndUs: MicrosecondsSchema.optional(),
      /** The node's power device has reported that it is off. */
      isOff: z.boolean().optional(),
      /** The node's last heartbeat before its removal. It is missing if this process did not see the removal. */
      heardAtUs: MicrosecondsSchema.optional(),
      /** The node has left, has rebooted or is proved to be off, so none of its VMs can resume. */
      gone: z.boolean().optional(),
      /** This master removed the node, in the current term. */
      removedInTerm: z.boolean().optional(),
    }),
  ),
  /** Set on the master: the nodes outside the view, and how long each must stay joined before it is readmitted. */
  quarantines: z
    .array(
      z.object({
        node: NodeIdSchema,
        /** The wait starts at T, and doubles with each removal that closely follows another, up to 32 T. */
        waitUs: MicrosecondsSchema,
        removals: z.int(),
        /** The earliest time of readmission. It is null while the node is not joined. */
        untilUs: MicrosecondsSchema.nullable(),
        /** Confirms the node's entry in the `readmissionBlocks` of the failover-actuator's last report. */
        blockedSinceUs: MicrosecondsSchema.optional(),
      }),
    )
    .optional(),
  /** Set on the master: the last time for which this node had no quorum for longer than an election takes. */
  outage: z.object({ fromUs: MicrosecondsSchema, untilUs: MicrosecondsSchema }).optional(),
  /** The id of the witness, which votes but is not a host and runs nothing. */
  witness: NodeIdSchema.optional(),
  /** The config revision that the evaluator counts as stored on this node. */
  stored: ConfigRefSchema,
  /** The newest revision known to be committed in the master's term. While it is null, no change is accepted. */
  committed: ConfigRefSchema.nullable(),
  /** A change of nodes or votes is in progress, so both the old and the new quorum are required. */
  joint: z.boolean(),
  disarmedUntil: z.string().nullable(),
  /** Set on the master: the amnesic nodes. Committing a new config revision with unchanged content readmits them. */
  readmit: z.array(NodeIdSchema),
  /**
   * Set on the master: the hosts that report themselves unhealthy, and whether each can still write a new file. Absent
   * means none.
   */
  unwell: z.array(z.object({ node: NodeIdSchema, writes: z.boolean() })).optional(),
  /** Current problems and unusual conditions, worst first. */
  problems: z.array(ReasonSchema),
  reason: ReasonSchema,
});
export type QuorumMessage = z.infer<typeof QuorumMessageSchema>;

/**
 * A supervisor sends this to all others five times a second while it waits for a rolling restart (`renews` is false) or
 * performs one (true).
 */
export const RollingRestartMessageSchema = z.object({ node: NodeIdSchema, renews: z.boolean() });
