/**
 * The registry of all events. Their types are inferred from it. docs/schemas/events.json and docs/reference/events.md
 * are generated from it, and a test checks that they are current. To add an event, add it here and run `npm run
 * generate` in packages/contracts.
 */
import { z } from "zod";
import { BootIdSchema, ConfigRefSchema, TermSchema } from "../messages/voter-state.ts";
import { type NodeId, NodeIdSchema } from "../cluster-config.ts";
import { PeerStateSchema, RoleSchema } from "../messages/local.ts";
import type { EventDomain } from "../messages/subjects.ts";

const FactSchema = z.union([z.string(), z.number(), z.boolean(), z.null()]);

interface EventSchemas<Old extends z.ZodType, New extends z.ZodType, Facts extends z.ZodRawShape> {
  old: Old;
  new: New;
  facts: Facts;
}

function dataOf<Old extends z.ZodType, New extends z.ZodType, Facts extends z.ZodRawShape>(
  schemas: EventSchemas<Old, New, Facts>,
) {
  return z.object({
    old: schemas.old,
    new: schemas.new,
    /** A stable code. */
    reason: z.string().regex(/^[a-z][a-z0-9_.-]*$/i),
    /** One English sentence. */
    message: z.string(),
    /** The declared facts are always present. A publisher may add more. */
    facts: z.object(schemas.facts).catchall(FactSchema),
  });
}

/**
 * Declares an event type with its description and the schemas of `old`, `new` and `facts`. The schemas are built on
 * first use, because each process publishes only a few events and all schemas together take half a megabyte.
 */
function event<Old extends z.ZodType, New extends z.ZodType, Facts extends z.ZodRawShape>(
  meaning: string,
  schemas: () => EventSchemas<Old, New, Facts>,
) {
  let data: ReturnType<typeof dataOf<Old, New, Facts>> | undefined;
  return {
    meaning,
    get data() {
      data ??= dataOf(schemas());
      return data;
    },
  };
}

const nothing = z.null();
const peer = { peer: NodeIdSchema };
const address = { address: z.string(), device: z.string() };
const viewName = z.object({ term: TermSchema, number: z.int(), members: z.array(NodeIdSchema) });
const QuorateStateSchema = z.enum(["yes", "no", "pending"]);
const ServiceStateSchema = z.enum(["stopped", "starting", "ready", "failing", "stopping", "none"]);
/** The state of the cluster address's gate. `shut` means closed. */
const GateStateSchema = z.enum(["shut", "open", "unknown"]);

export const EVENTS = {
  membership: {
    peer_state_changed: event(
      "The state of another node changed: joined, suspect, one-way, failed or left.",
      () => ({
        old: PeerStateSchema.nullable(),
        new: PeerStateSchema,
        facts: peer,
      }),
    ),
    link_state_changed: event("A link to another node began or ceased to work in both directions.", () => ({
      old: z.enum(["up", "down"]).nullable(),
      new: z.enum(["up", "down"]),
      facts: { ...peer, ring: z.int() },
    })),
    reach_changed: event(
      "Hosts no longer reach each other on the network of a cluster address, or do again. The value lists the groups of hosts that do; null: all of them.",
      () => ({ old: z.string().nullable(), new: z.string().nullable(), facts: { device: z.string() } }),
    ),
    datagrams_rejected: event("Network packets were refused; at most one event in ten seconds.", () => ({
      old: nothing,
      new: z.int(),
      facts: { count: z.int() },
    })),
    patience_changed: event(
      "Quorate ran late on this host, or runs on time again. While it is late, it waits longer before it takes another node for failed.",
      () => ({
        old: z.number(),
        new: z.number(),
        facts: {},
      }),
    ),
  },
  quorum: {
    role_changed: event("This node became master, slave or suspended.", () => ({
      old: RoleSchema.nullable(),
      new: RoleSchema,
      facts: { term: TermSchema },
    })),
    master_changed: event("This node learnt of another master, or of none.", () => ({
      old: NodeIdSchema.nullable(),
      new: NodeIdSchema.nullable(),
      facts: { term: TermSchema },
    })),
    term_raised: event("This node learnt of a new election (a higher term).", () => ({
      old: TermSchema,
      new: TermSchema,
      facts: {},
    })),
    view_changed: event("This node accepted a new list of members (view).", () => ({
      old: viewName.nullable(),
      new: viewName,
      facts: {},
    })),
    quorum_changed: event("This node gained or lost quorum.", () => ({
      old: QuorateStateSchema,
      new: QuorateStateSchema,
      facts: { present: z.int(), quorum: z.int(), total: z.int() },
    })),
    node_removed: event("The master removed a node from the cluster's members.", () => ({
      old: z.literal("member"),
      new: z.literal("removed"),
      facts: peer,
    })),
    node_admitted: event("The master took a node back as a member.", () => ({
      old: z.literal("removed"),
      new: z.literal("member"),
      facts: peer,
    })),
    node_fenced: event("A removed node has certainly lost everything that it was allowed to hold.", () => ({
      old: z.literal("pending"),
      new: z.literal("yes"),
      facts: peer,
    })),
    handover_started: event("The master began to hand over its role.", () => ({
      old: NodeIdSchema.nullable(),
      new: NodeIdSchema.nullable(),
      facts: { term: TermSchema },
    })),
    handover_finished: event(
      "The old master gave up its role; `new` is the node that should take over.",
      () => ({
        old: NodeIdSchema.nullable(),
        new: NodeIdSchema.nullable(),
        facts: { term: TermSchema },
      }),
    ),
    drain_requested: event("This node was asked to leave the cluster cleanly.", () => ({
      old: nothing,
      new: z.literal("draining"),
      facts: {},
    })),
    amnesia_found: event(
      "This node's stored votes are missing or damaged: it has no vote until the master readmits it.",
      () => ({
        old: nothing,
        new: z.literal("amnesic"),
        facts: {},
      }),
    ),
    readmitted: event("A node that had lost its stored votes may vote again.", () => ({
      old: z.literal("amnesic"),
      new: z.literal("voter"),
      facts: {},
    })),
    kernel_paused: event(
      "The whole host stalled for a while, so this node stopped serving until it is confirmed again.",
      () => ({
        old: nothing,
        new: z.number(),
        facts: { pauseMs: z.number() },
      }),
    ),
  },
  failover: {
    gate_opened: event("This host may answer for the cluster address now.", () => ({
      old: GateStateSchema,
      new: GateStateSchema,
      facts: {},
    })),
    gate_shut: event("This host may no longer answer for the cluster address.", () => ({
      old: GateStateSchema,
      new: GateStateSchema,
      facts: {},
    })),
    address_added: event("The cluster address was put on an interface.", () => ({
      old: nothing,
      new: z.string(),
      facts: address,
    })),
    address_removed: event("The cluster address was taken off an interface.", () => ({
      old: z.string(),
      new: nothing,
      facts: address,
    })),
    address_announced: event(
      "The cluster address was announced (gratuitous ARP or unsolicited neighbour advertisement).",
      () => ({
        old: nothing,
        new: z.string(),
        facts: address,
      }),
    ),
    foreign_claim_seen: event("Another computer answers for the cluster address.", () => ({
      old: nothing,
      new: z.string(),
      facts: { address: z.string() },
    })),
    service_started: event("The managed service was started.", () => ({
      old: ServiceStateSchema,
      new: ServiceStateSchema,
      facts: {},
    })),
    service_ready: event("The managed service answers on all its ports.", () => ({
      old: ServiceStateSchema,
      new: ServiceStateSchema,
      facts: {},
    })),
    service_failed: event("The managed service ended, or no longer answers.", () => ({
      old: ServiceStateSchema,
      new: ServiceStateSchema,
      facts: {},
    })),
    service_stopped: event("The managed service was stopped.", () => ({
      old: ServiceStateSchema,
      new: ServiceStateSchema,
      facts: {},
    })),
    repaired: event("Another program had changed something that Quorate manages; it was repaired.", () => ({
      old: z.string(),
      new: z.string(),
      facts: {},
    })),
    ability_changed: event("This node became able or unable to serve as master.", () => ({
      old: z.enum(["able", "unable"]).nullable(),
      new: z.enum(["able", "unable"]),
      facts: {},
    })),
    relocated: event(
      "The master role moved here, and VMs of failed nodes were ordered to start elsewhere.",
      () => ({
        old: nothing,
        new: z.string(),
        facts: { term: TermSchema },
      }),
    ),
    problem_found: event("Something is degraded.", () => ({ old: nothing, new: z.string(), facts: {} })),
    problem_gone: event("Something is no longer degraded.", () => ({
      old: z.string(),
      new: nothing,
      facts: {},
    })),
  },
  config: {
    config_proposed: event("A change of the configuration was proposed.", () => ({
      old: ConfigRefSchema,
      new: ConfigRefSchema,
      facts: {},
    })),
    config_stored: event("A version of the configuration was stored on this node.", () => ({
      old: ConfigRefSchema.nullable(),
      new: ConfigRefSchema,
      facts: {},
    })),
    config_fetched: event("A newer version of the configuration was fetched from another node.", () => ({
      old: ConfigRefSchema.nullable(),
      new: ConfigRefSchema,
      facts: { from: NodeIdSchema },
    })),
    config_committed: event(
      "A version of the configuration was committed: it cannot be lost any more.",
      () => ({
        old: ConfigRefSchema.nullable(),
        new: ConfigRefSchema,
        facts: {},
      }),
    ),
    config_rejected: event("A configuration or a change was refused.", () => ({
      old: ConfigRefSchema.nullable(),
      new: ConfigRefSchema.nullable(),
      facts: {},
    })),
    priority_swapped: event("The new master took over the highest priority.", () => ({
      old: z.int(),
      new: z.int(),
      facts: peer,
    })),
    store_failed: event(
      "The disk refuses the new configuration; the running one stays in force, and it is tried again.",
      () => ({
        old: nothing,
        new: ConfigRefSchema,
        facts: {},
      }),
    ),
    store_recovered: event("The disk accepts configurations again.", () => ({
      old: nothing,
      new: ConfigRefSchema,
      facts: {},
    })),
    file_differs: event(
      "The configuration file in /etc/quorate differs from the running configuration.",
      () => ({
        old: nothing,
        new: z.string(),
        facts: {},
      }),
    ),
    disarmed: event("Automatic failover was switched off until `new`.", () => ({
      old: z.string().nullable(),
      new: z.string(),
      facts: {},
    })),
    armed: event("Automatic failover is on again.", () => ({
      old: z.string().nullable(),
      new: nothing,
      facts: {},
    })),
  },
  node: {
    node_started: event("The supervisor started this node.", () => ({
      old: nothing,
      new: z.literal("running"),
      facts: { bootId: BootIdSchema },
    })),
    node_stopped: event("The supervisor stops this node.", () => ({
      old: z.literal("running"),
      new: z.literal("stopped"),
      facts: {},
    })),
    process_started: event("One of this node's processes started.", () => ({
      old: nothing,
      new: z.int(),
      facts: { process: z.string() },
    })),
    process_restarted: event("One of this node's processes ended and was started again.", () => ({
      old: z.int().nullable(),
      new: z.int(),
      facts: { process: z.string() },
    })),
    process_renewed: event(
      "One of this node's processes was replaced by a new one, for a restart or a new version.",
      () => ({
        old: z.int(),
        new: z.int(),
        facts: { process: z.string() },
      }),
    ),
    process_adopted: event("A new supervisor took over a running process.", () => ({
      old: z.int(),
      new: z.int(),
      facts: { process: z.string() },
    })),
  },
} as const satisfies Record<EventDomain, Record<string, { meaning: string; data: z.ZodType }>>;

export type EventName<Domain extends EventDomain> = keyof (typeof EVENTS)[Domain] & string;

type RegisteredData<
  Domain extends EventDomain,
  Name extends EventName<Domain>,
> = (typeof EVENTS)[Domain][Name] extends {
  data: infer Data extends z.ZodType;
}
  ? z.output<Data>
  : never;

/** `{ old, new, reason, message, facts }` of one event. */
export type EventData<Domain extends EventDomain, Name extends EventName<Domain>> = RegisteredData<
  Domain,
  Name
>;

const INT32_MAX = 0x7fff_ffff;

/** Converts a node id to the envelope's `nodeid`. */
export function eventNodeId(node: NodeId): EventEnvelope["nodeid"] {
  return node > INT32_MAX ? String(node) : node;
}

/** The envelope of every event, in the JSON format of CloudEvents 1.0. */
export const EventEnvelopeSchema = z.object({
  specversion: z.literal("1.0"),
  /** A unique id, made of the node, the boot and the sequence number. */
  id: z.string(),
  /** The URI reference `/quorate/<cluster>/<node>/<service>`. Other characters are percent-encoded, as in `%C3%BC`. */
  source: z.string(),
  /** `quorate.v1.<domain>.<event>` */
  type: z.string(),
  /** The node's wall clock (ISO 8601, UTC), for display. Use `sequence` to order a node's events. */
  time: z.string(),
  datacontenttype: z.literal("application/json"),
  /** CloudEvents integers end at 2147483647, so a higher id is sent as a string. */
  nodeid: z.union([NodeIdSchema.max(INT32_MAX), z.string().regex(/^\d{10}$/)]),
  bootid: BootIdSchema,
  /** Increases by one with every event of the node, across all its services. A gap means that an event was lost. */
  sequence: z.int(),
  /** The id of the event that caused this one. */
  causeid: z.string().optional(),
  data: z.object({
    old: z.unknown(),
    new: z.unknown(),
    reason: z.string(),
    message: z.string(),
    facts: z.record(z.string(), FactSchema),
  }),
});
export type EventEnvelope = z.infer<typeof EventEnvelopeSchema>;

/** Returns the schema of an event's `data` by its CloudEvents type, or null if this version does not know the type. */
export function eventDataSchema(type: string): z.ZodType | null {
  const match = /^quorate\.v1\.([a-z]+)\.([a-z_]+)$/.exec(type);
  if (match === null) return null;
  const domains: Record<string, Record<string, { data: z.ZodType }>> = EVENTS;
  const domain = Object.hasOwn(domains, match[1] ?? "") ? domains[match[1] ?? ""] : undefined;
  if (domain === undefined || !Object.hasOwn(domain, match[2] ?? "")) return null;
  return domain[match[2] ?? ""]?.data ?? null;
}
