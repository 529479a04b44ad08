/** The schema of `quorate status --json`. Only generators need it at run time; all other code imports the types. */
import {
  ConfigRefSchema,
  FeatureInUseSchema,
  FencingNoteSchema,
  NetworkSchema,
  NodeIdSchema,
  PeerStateSchema,
  ReasonSchema,
  ReportMessageSchema,
  RoleSchema,
} from "@quorate/contracts";
import { z } from "zod";

const ms = z.number();
const VmWhySchema = z.object({ vm: z.string(), why: z.string() }).readonly();

const LossSchema = z.object({
  node: NodeIdSchema,
  votesLeft: z.int().describe("Of the others that are members now."),
  quorate: z.boolean(),
  nextMaster: NodeIdSchema.nullable().describe("Who would lead then; null: nobody could."),
});
/** The effect on the cluster if this one host failed. */
export type Loss = z.infer<typeof LossSchema>;

const LostStorageSchema = z
  .object({
    storage: z.string(),
    nodes: z.array(NodeIdSchema).readonly(),
    everywhere: z.boolean().describe("It answers nobody: the storage is to blame, and no host."),
    machines: z
      .array(z.string())
      .readonly()
      .describe("VMs that should run, need it, and are on those nodes or nobody's."),
  })
  .readonly();
/** A storage that at least one reporting node cannot reach. */
export type LostStorage = z.infer<typeof LostStorageSchema>;

const VmsStatusSchema = z
  .object({
    running: z.int(),
    waiting: z
      .array(VmWhySchema)
      .readonly()
      .describe("Should run and don't, and why; empty of reasons while no master is known."),
    stopped: z.int(),
    stopping: z
      .array(VmWhySchema)
      .readonly()
      .optional()
      .describe("They were stopped or forgotten by a command, and may still run; missing: none."),
    notRelocatable: z
      .array(
        VmWhySchema.unwrap()
          .extend({
            lacksCopy: z.literal(true).optional().describe("No other host has a current copy of its disks."),
          })
          .readonly(),
      )
      .readonly()
      .describe("Nobody starts them elsewhere when their host dies or falls silent."),
    unprotected: z
      .array(z.object({ vm: z.string(), node: NodeIdSchema }))
      .readonly()
      .optional()
      .describe("An operator has them run on without a quorum and without Quorate; missing: none."),
    fencingNotes: z
      .array(FencingNoteSchema)
      .readonly()
      .optional()
      .describe(
        "iSCSI portals that VMs use, or may use, and that the configuration does not name; missing: none.",
      ),
    featuresInUse: z
      .array(FeatureInUseSchema)
      .readonly()
      .optional()
      .describe(
        "What keeps the cluster from going back to a version without that feature; missing: nothing.",
      ),
    lostStorages: z.array(LostStorageSchema).readonly(),
    masterKnown: z.boolean(),
    powerDevices: z.array(NodeIdSchema).readonly().describe("Hosts that a power device can switch off."),
    power: z
      .array(z.object({ node: NodeIdSchema, text: z.string() }).readonly())
      .readonly()
      .describe("At the master: what is known of the power of hosts that are out."),
    watchdog: z
      .object({ timeoutMs: z.int(), state: z.enum(["idle", "armed", "starving", "missing"]) })
      .nullable()
      .optional()
      .describe("Of this host; null: none is configured."),
  })
  .readonly();
export type VmsStatus = z.infer<typeof VmsStatusSchema>;

const NodeLineSchema = z.object({
  id: NodeIdSchema,
  address: z.string(),
  name: z.string().nullable(),
  state: z.enum([...PeerStateSchema.options, "suspended", "unknown"]),
  letter: z.enum(["M", "S", "-"]),
  prio: z.int(),
  votes: z.int(),
  isLocal: z.boolean(),
  isMember: z.boolean().describe("Counts among those that corosync calls the membership."),
  drainedUntil: z
    .string()
    .nullable()
    .describe("It takes no VMs until then (ISO 8601, UTC); null: it is not drained."),
});
/** One line of `quorate nodes`. */
export type NodeLine = z.infer<typeof NodeLineSchema>;

const OtherHostSchema = z.object({
  node: NodeIdSchema,
  answers: z
    .boolean()
    .describe("False for a host that is silent on the bus, or whose supervisor is restarting."),
  problems: z.array(ReasonSchema).describe("What is degraded there, unless `degraded` lists it."),
  gaps: z
    .array(z.object({ name: z.string(), detail: z.string() }))
    .describe("The guarantees that are not in force there."),
});
export type OtherHost = z.infer<typeof OtherHostSchema>;

export const StatusSchema = z.object({
  summary: z.string(),
  node: z.object({
    id: NodeIdSchema,
    address: z.string().nullable(),
    name: z.string().nullable(),
    bootId: z.string().nullable(),
  }),
  cluster: z.string(),
  role: z.enum([...RoleSchema.options, "unknown"]),
  leader: NodeIdSchema.nullable(),
  term: z.int().nullable(),
  quorate: z.enum(["yes", "no", "pending", "unknown"]),
  votes: z.object({ total: z.int(), quorum: z.int(), present: z.int() }).nullable(),
  witness: z
    .object({
      id: NodeIdSchema,
      address: z.string(),
      port: z.int(),
      state: z.enum([...PeerStateSchema.options, "unknown"]),
      votes: z.boolean().describe("It is heard both ways, and in the view."),
      lastHeardMs: ms.nullable(),
    })
    .nullable()
    .describe("The vote of a computer that is no host; null: the cluster has none."),
  endurance: z.string().nullable().describe("What the votes are good for; null where they are not known."),
  losses: z
    .array(LossSchema)
    .describe("What the death of each host alone would do; empty while no view is known."),
  view: z.object({ term: z.int(), number: z.int(), members: z.array(NodeIdSchema) }).nullable(),
  out: z.boolean(),
  amnesic: z.boolean(),
  leases: z.object({
    masterMs: ms.nullable(),
    nodeMs: ms.nullable(),
    promise: z.object({ to: NodeIdSchema, forMs: ms }).nullable(),
  }),
  fences: z.array(z.object({ node: NodeIdSchema, verdict: z.enum(["yes", "pending"]) })),
  quarantines: z
    .array(z.object({ node: NodeIdSchema, removals: z.int(), waitMs: ms, forMs: ms.nullable() }))
    .describe("At the master: nodes outside the view; `forMs` null: not joined, so the wait has not begun."),
  configuration: z.object({
    version: z.int().nullable(),
    term: z.int().nullable(),
    digest: z.string().nullable(),
    committed: z.boolean().describe("What this node has stored is known to be committed."),
    committedRef: ConfigRefSchema.nullable(),
    note: z.string().nullable(),
    source: z.enum(["config-distributor", "file", "none"]),
  }),
  nodes: z.array(NodeLineSchema),
  peers: z.array(
    z.object({
      id: NodeIdSchema,
      address: z.string(),
      state: z.enum([...PeerStateSchema.options, "unknown"]),
      sinceMs: ms.nullable(),
      lastHeardMs: ms.nullable(),
      config: ConfigRefSchema.nullable(),
      links: z.array(
        z.object({ ring: z.int(), hears: z.boolean(), heard: z.boolean(), lossPercent: z.number() }),
      ),
      reason: z.string().nullable(),
    }),
  ),
  refused: z
    .record(z.string(), z.number())
    .nullable()
    .describe(
      "Heartbeats dropped by the listener since membership started, by why; null while it is silent.",
    ),
  clusterIp: z.object({
    addresses: z.array(z.object({ address: z.string(), prefixLength: z.int(), device: z.string() })),
    state: z.enum(["absent", "present", "unknown"]).describe("Here, on this node."),
    gate: z.enum(["shut", "open", "unknown"]),
    routes: ReportMessageSchema.shape.routes.describe(
      "Missing if none is configured; `state` is for this node.",
    ),
  }),
  networks: z
    .array(NetworkSchema)
    .describe(
      "Who reaches whom on the networks of the cluster addresses and of VMs; empty while nothing is known.",
    ),
  console: z.array(z.string()).describe("Where the master serves it over the network; empty: nowhere."),
  service: z.object({ state: z.string(), ports: z.array(z.int()) }),
  machines: VmsStatusSchema.nullable().describe(
    "Null without a section `machines`, and while nothing is known of them.",
  ),
  disarmedUntil: z.string().nullable(),
  maintenance: z
    .object({
      kind: z.enum(["reboot", "shutdown"]),
      id: z.string(),
      state: z.enum(["running", "done", "stopped", "cancelled"]),
      text: z.string(),
      hosts: z.array(z.object({ node: NodeIdSchema, text: z.string() })),
    })
    .optional()
    .describe("A rolling reboot or a shutdown in progress, or a rolling reboot of the last day."),
  starting: z
    .literal(true)
    .optional()
    .describe("This node has just started, and has no quorum or no master yet for that reason alone."),
  degraded: z.array(ReasonSchema),
  others: z
    .array(OtherHostSchema)
    .optional()
    .describe(
      "What the other joined hosts say of themselves. They are asked only with a quorum. In the API, an answer may be a few seconds old.",
    ),
  warnings: z
    .array(ReasonSchema)
    .optional()
    .describe("What an earlier version did not look for. It counts as degraded once the upgrade is over."),
  notes: z
    .array(ReasonSchema)
    .optional()
    .describe("Soft groups and preferences that are not met. They do not count as degraded."),
  guarantees: z.array(z.object({ name: z.string(), inForce: z.boolean(), detail: z.string() })),
  reason: ReasonSchema.nullable(),
  ages: z
    .record(z.enum(["quorum", "peers", "report", "configuration", "evaluatorFile"]), ms.nullable())
    .describe("Age of what each part was said from; null: it did not answer."),
});
/** The output of `quorate status --json`. Ages are in milliseconds, and null means unknown. */
export type Status = z.infer<typeof StatusSchema>;
