/**
 * Requests between services and from the CLI. They are sent as JSON on `requestSubject(cluster, node, service, verb)`.
 * Every answer is `{ ok: true, … }` or `{ ok: false, error }`.
 */
import { z } from "zod";
import { ConfigRefSchema, TermSchema } from "./voter-state.ts";
import { NodeIdSchema } from "../cluster-config.ts";
import {
  RecordsDeltaSchema,
  RecordsRefSchema,
  RecordsStatusSchema,
  RecordsSyncSchema,
  RecordWriteSchema,
} from "./cluster-records.ts";
import { DecisionSchema } from "./journal.ts";
import { ERROR_TABLE, type ErrorCode } from "../errors/errors.ts";
import { IssuerSchema } from "./issuer.ts";
import { PeersMessageSchema, QuorumMessageSchema, ReportMessageSchema } from "./local.ts";
import { ReasonSchema } from "./reason.ts";
import {
  DEFINITION_LIMIT_BYTES,
  PlacementNameSchema,
  VmIdSchema,
  VmMoveSchema,
  VmRecordSchema,
  VmReportSchema,
} from "./vm.ts";
import { FeatureInUseSchema } from "../vm/features.ts";
import {
  FirmwareContentsSchema,
  FirmwareIndexSchema,
  FirmwareStateSchema,
  FirmwareVersionSchema,
  VmUuidSchema,
} from "../vm/firmware.ts";
import { HostOfferSchema, OfferSummarySchema } from "../vm/offers.ts";
import { FencingNoteSchema } from "../vm/portals.ts";
import { MigrationBandwidthSchema } from "../vm/migration.ts";

export const FailureSchema = z.object({
  ok: z.literal(false),
  error: z.object({
    code: z.custom<ErrorCode>((value) => typeof value === "string" && value in ERROR_TABLE),
    message: z.string(),
    hint: z.string(),
  }),
});

function answer<Shape extends z.ZodRawShape>(shape: Shape) {
  return z.union([z.object({ ok: z.literal(true), ...shape }), FailureSchema]);
}

/**
 * Declares a request. Its schemas are built on first use, because a process uses few verbs and all schemas together
 * take half a megabyte.
 */
function verb<Request extends z.ZodType, Answer extends z.ZodType>(
  make: () => { request: Request; answer: Answer },
) {
  let schemas: { request: Request; answer: Answer } | undefined;
  const getSchemas = () => {
    schemas ??= make();
    return schemas;
  };
  return {
    get request() {
      return getSchemas().request;
    },
    get answer() {
      return getSchemas().answer;
    },
  };
}

export const ConfigHistoryEntrySchema = z.object({
  ref: ConfigRefSchema,
  /** This node's wall clock when it stored the revision (ISO 8601, UTC). */
  storedAt: z.string(),
  /** The node that proposed the revision in `ref.term`. */
  from: NodeIdSchema.nullable(),
  reason: ReasonSchema,
});

/**
 * Fetches the recorded inputs and results of the service's core, as gzipped JSON lines in base64, in several parts. A
 * null `dump` creates a new dump, which is retained for a minute.
 */
const recording = verb(() => ({
  request: z.object({ dump: z.int().nullable(), part: z.int().min(0) }),
  answer: answer({ dump: z.int(), parts: z.int().min(1), data: z.string() }),
}));

const DesiredStateSchema = z.enum(["running", "stopped", "undefined"]);

/** The issuer of a request that a person made. Older versions omit it. */
const OptionalIssuerSchema = IssuerSchema.optional();

/** What a VM would lose if another host started it, such as a CD or a USB device. Only affected VMs are listed. */
const RelocationNotesSchema = z.array(z.object({ vm: VmIdSchema, notes: z.array(z.string()) })).optional();

/**
 * The outcome of a command that a quorum has stored. It is missing if the cluster's records are not in use, in which
 * case the VM's host took the command directly.
 */
const RecordedCommandSchema = z
  .object({
    /** The host that stores the VM's record. */
    node: NodeIdSchema,
    /** False until that host has confirmed the command. */
    isDone: z.boolean(),
  })
  .optional();

const vmsShape = () => ({
  /** Versions that do not compare VMs' needs with hosts' offers omit this. */
  offers: OfferSummarySchema.optional(),
  /**
   * Entries of the cluster's records that no host's report reflects. It is missing if the cluster's records are not in
   * use.
   */
  recorded: z.array(z.object({ node: NodeIdSchema, record: VmRecordSchema, isDone: z.boolean() })).optional(),
  /** This node's own report. It is null until the node has inspected its hypervisor. */
  report: VmReportSchema.nullable(),
  /** The newest report of each node, this one's included. */
  reports: z.array(VmReportSchema),
  /** Hosts whose report is too old to show what runs there. */
  silent: z.array(NodeIdSchema).optional(),
  /** Set on the master: VMs that are certainly down, because their host is fenced. */
  down: z.array(VmIdSchema).optional(),
  /** Set on the master: VMs that only their current host could start, grouped by the obstacle. */
  noOtherHost: z.array(z.object({ why: z.string(), vms: z.array(VmIdSchema) })).optional(),
  /** VMs that were forgotten and may still run, because their host has not confirmed the command. */
  forgotten: z.array(z.object({ vm: VmIdSchema, node: NodeIdSchema })).optional(),
  /** Set on the master, once it has established them: the owner and placement of each VM. */
  table: z.array(
    z.object({
      vm: VmIdSchema,
      owner: NodeIdSchema.nullable(),
      placement: PlacementNameSchema,
      /** The target of the VM's live migration or relocation, if one is in progress. */
      movingTo: NodeIdSchema.nullable(),
      /**
       * Why the VM's last live migration failed. It is cleared when another move is requested or the VM runs elsewhere.
       */
      moveFailure: z
        .object({ to: NodeIdSchema, why: z.string(), hint: z.string().optional(), agoMs: z.int().min(0) })
        .optional(),
      /** How often the VM has ended without running for a minute in between. */
      ends: z.int().min(0).optional(),
    }),
  ),
  /** Set on the master: why each VM that should run does not. */
  blocked: z.array(z.object({ vm: VmIdSchema, reason: ReasonSchema })),
  /** Set on the master: why the last requested move of a VM was refused. */
  refusedMoves: z.array(z.object({ vm: VmIdSchema, to: NodeIdSchema, why: z.string() })).optional(),
  /** The hosts that have a power device in this node's configuration. */
  powerDevices: z.array(NodeIdSchema).optional(),
  /** The affinity and anti-affinity groups in this node's configuration. */
  groups: z
    .object({ together: z.array(z.array(z.string())), apart: z.array(z.array(z.string())) })
    .optional(),
  /** This host's watchdog, if one is configured or armed. */
  watchdog: z
    .object({ timeoutMs: z.int().min(1), state: z.enum(["idle", "armed", "starving", "missing"]) })
    .nullable()
    .optional(),
  /** Set on the master: the hosts that count as powered off, and since when. `witness` is the source of the proof. */
  offProofs: z
    .array(z.object({ node: NodeIdSchema, witness: z.enum(["operator", "device"]), agoMs: z.int().min(0) }))
    .optional(),
  /** Set on the master: the hosts that are being switched off by their power device, and the failures so far. */
  offAttempts: z
    .array(z.object({ node: NodeIdSchema, failures: z.int().min(0), why: z.string().nullable() }))
    .optional(),
  /** Why a lease alone does not fence a VM. Such a VM is not relocated merely because its host is silent. */
  obstacles: z.array(z.object({ vm: VmIdSchema, obstacles: z.array(z.string()) })),
  elsewhere: RelocationNotesSchema,
  problems: z.array(ReasonSchema),
  /** Storage that a VM anywhere in the cluster uses, or may use, although the configuration does not name it. */
  fencingNotes: z.array(FencingNoteSchema).optional(),
  featuresInUse: z.array(FeatureInUseSchema).optional(),
});

/** The verbs of each service. A config-distributor that is not on the master forwards `propose` to the master's. */
export const REQUESTS = {
  membership: {
    recording,
    status: verb(() => ({
      request: z.object({}),
      answer: answer({
        peers: PeersMessageSchema,
        counters: z.record(z.string(), z.int()),
        /** Current problems, worst first. */
        problems: z.array(ReasonSchema),
        /** The version of Quorate that the service runs. */
        version: z.string().optional(),
        keys: z
          .object({
            /** A digest of the keys in the node list. */
            table: z.string(),
            /** The nodes whose heartbeats report the same digest. */
            agreeing: z.array(NodeIdSchema),
            /** The host's own public keys, oldest first. */
            own: z.array(z.object({ name: z.string(), sinceMs: z.int() })),
            /** When the certificate for the host's own key expires, or null if it has none. */
            until: z.string().nullable(),
          })
          .optional(),
      }),
    })),
    /** Generates a new key for this host and returns the public key. The node uses it once it is in the node list. */
    "renew-key": verb(() => ({ request: z.object({}), answer: answer({ key: z.string() }) })),
  },
  "quorum-evaluator": {
    recording,
    status: verb(() => ({ request: z.object({}), answer: answer({ quorum: QuorumMessageSchema }) })),
    /**
     * Asks this node, which must be master, to hand over to `target`. It answers as soon as it has accepted the order.
     */
    move: verb(() => ({
      request: z.object({ target: NodeIdSchema, by: OptionalIssuerSchema }),
      answer: answer({ term: TermSchema }),
    })),
    /**
     * Prepares this node to stop: it hands over if it is master, then asks to leave the view. It answers when that is
     * done.
     */
    drain: verb(() => ({ request: z.object({ by: OptionalIssuerSchema }), answer: answer({}) })),
  },
  "failover-actuator": {
    recording,
    status: verb(() => ({ request: z.object({}), answer: answer({ report: ReportMessageSchema }) })),
    /** Lists the MAC addresses of this host's interfaces. */
    interfaces: verb(() => ({
      request: z.object({}),
      answer: answer({ interfaces: z.array(z.object({ name: z.string(), mac: z.string() })) }),
    })),
    /** Returns all that this node knows about VMs. It fails with MACHINES_OFF if there is no `machines` section. */
    machines: verb(() => ({ request: z.object({}), answer: answer(vmsShape()) })),
    /** Lists the domains in this host's libvirt that Quorate does not manage. */
    "machine-discover": verb(() => ({
      request: z.object({}),
      answer: answer({
        domains: z.array(
          z.object({
            name: z.string(),
            state: z.string(),
            autostart: z.boolean(),
            /** False for a transient domain, which libvirt forgets when it ends. */
            persistent: z.boolean(),
            /** The parsed definition. It is null if the XML cannot be parsed, and `problem` then explains why. */
            meaning: z
              .object({
                memoryMib: z.int(),
                vcpus: z.int(),
                disks: z.array(z.object({ target: z.string(), kind: z.string(), source: z.string() })),
                obstacles: z.array(z.string()),
              })
              .nullable(),
            problem: z.string().nullable(),
            xml: z.string(),
            /**
             * For a running domain, what a live migration from this host requires. Versions that cannot migrate such
             * domains omit it.
             */
            leaving: z
              .object({
                obstacles: z.array(z.object({ why: z.string(), hint: z.string() })),
                sameProcessor: z.boolean(),
                storages: z.array(z.string()),
              })
              .optional(),
          }),
        ),
        processor: z.string().optional(),
      }),
    })),
    /** Returns this host's offer, after also checking the requirements of the definition `xml`. */
    "machine-offer": verb(() => ({
      request: z.object({ xml: z.string().max(DEFINITION_LIMIT_BYTES).optional() }),
      answer: answer({ offer: HostOfferSchema }),
    })),
    /**
     * Returns this host's UEFI variables and TPM state of a VM, if they are newer than `after`. The answer is secret.
     */
    "machine-firmware": verb(() => ({
      request: z.object({ uuid: VmUuidSchema, after: FirmwareVersionSchema.nullable() }),
      answer: answer({ state: FirmwareStateSchema.nullable() }),
    })),
    "machine-firmware-index": verb(() => ({
      request: z.object({}),
      answer: answer({ index: FirmwareIndexSchema }),
    })),
    /** Notifies this node that the firmware index of `node` has a new revision. */
    "machine-firmware-changed": verb(() => ({
      request: z.object({ node: NodeIdSchema, revision: z.string() }),
      answer: answer({}),
    })),
    /** Reports which hosts could start a VM that was defined with this XML on this node. It changes nothing. */
    "machine-needs": verb(() => ({
      request: z.object({ xml: z.string().max(DEFINITION_LIMIT_BYTES) }),
      answer: answer({ offers: OfferSummarySchema }),
    })),
    /** Makes a VM managed on this node, or changes its definition. */
    "machine-define": verb(() => ({
      request: z.object({
        xml: z.string().max(DEFINITION_LIMIT_BYTES),
        prio: z.int().nullable(),
        /** The new desired state. Null leaves it unchanged. */
        wanted: DesiredStateSchema.nullable(),
        /** libvirt already runs the VM on this host, and Quorate adopts it without a restart. */
        running: z.boolean().optional(),
        /** The master chooses the host for a new VM's first start. */
        anywhere: z.boolean().optional(),
        /**
         * The host for a new VM, if it is not the one that receives the request. This requires the cluster's records.
         */
        node: NodeIdSchema.optional(),
        /**
         * Set when restoring a backup: the VM must be new, and gets these policies. This requires the cluster's
         * records.
         */
        restored: VmRecordSchema.pick({ move: true, relocateAfterMs: true }).optional(),
        /** With `restored`: the VM's UEFI variables and TPM state. */
        firmware: FirmwareContentsSchema.optional(),
        by: OptionalIssuerSchema,
      }),
      answer: answer({
        vm: VmIdSchema,
        obstacles: z.array(z.string()),
        elsewhere: z.array(z.string()).optional(),
        /** What worked under plain libvirt but fails when the VM runs as its own Unix user. */
        warnings: z.array(z.string()).optional(),
        recorded: RecordedCommandSchema,
      }),
    })),
    /**
     * Changes a VM's desired state (`wanted`) or policies. The state "undefined" ends its management and keeps its
     * disks.
     */
    "machine-wish": verb(() => ({
      request: z.object({
        vm: VmIdSchema,
        /** The new desired state. Null leaves it unchanged. */
        wanted: DesiredStateSchema.nullable(),
        prio: z.int().nullable(),
        /** Whether the VM is moved by live migration or by a restart. Null leaves that unchanged. */
        move: VmMoveSchema.nullable(),
        /** If this is missing, the value is unchanged. Null restores the cluster's value. */
        relocateAfterMs: z.int().min(0).nullable().optional(),
        by: OptionalIssuerSchema,
      }),
      answer: answer({ recorded: RecordedCommandSchema }),
    })),
    /** Lets VMs that run on this node continue without a lease, or makes them require one again. */
    "machine-protection": verb(() => ({
      request: z.object({ vms: z.array(VmIdSchema), protected: z.boolean(), by: OptionalIssuerSchema }),
      answer: answer({ refused: z.array(z.object({ vm: VmIdSchema, why: z.string() })) }),
    })),
    /** Asks the master to which host it would live-migrate an unmanaged VM. It changes nothing. */
    "machine-plan-arrival": verb(() => ({
      request: z.object({
        vm: VmIdSchema,
        from: NodeIdSchema,
        memoryMib: z.int().min(0),
        vcpus: z.int().min(0),
        storages: z.array(z.string()),
        /** The candidate hosts, each with the memory and CPUs that unmanaged VMs use there. */
        hosts: z.array(z.object({ node: NodeIdSchema, memoryMib: z.int().min(0), vcpus: z.int().min(0) })),
      }),
      answer: answer({
        to: NodeIdSchema.nullable(),
        why: z.string().nullable(),
        /** Hosts that have not reported yet. If there are any, the caller should retry shortly. */
        silent: z.array(NodeIdSchema).optional(),
      }),
    })),
    /**
     * Asks the master to cancel a VM's running or requested live migration. It answers as soon as it has accepted the
     * order.
     */
    "machine-cancel-move": verb(() => ({
      request: z.object({ vm: VmIdSchema, by: OptionalIssuerSchema }),
      answer: answer({ from: NodeIdSchema, to: NodeIdSchema }),
    })),
    /** Asks the master to move a VM to another host. It answers as soon as it has accepted the order. */
    "machine-move": verb(() => ({
      request: z.object({
        vm: VmIdSchema,
        to: NodeIdSchema,
        bandwidthMibPerS: MigrationBandwidthSchema.optional(),
        by: OptionalIssuerSchema,
      }),
      answer: answer({ term: TermSchema }),
    })),
    /**
     * Announces that this node is being stopped, so its VMs must leave within `leftMs`. The caller repeats the request
     * until `mayGo` is true, and ten seconds without one cancel the stop. With `keepsLocal`, VMs that cannot be
     * migrated live keep running behind closed gates.
     */
    "machine-leave": verb(() => ({
      request: z.object({ leftMs: z.int().min(0), keepsLocal: z.boolean().optional() }),
      answer: answer({
        /** What is happening to each VM that is still on this host. */
        left: z.array(z.object({ vm: VmIdSchema, now: z.string() })),
        /** What the node still waits for once no VM is left, or null if nothing. */
        waits: z.string().nullable(),
        mayGo: z.boolean(),
      }),
    })),
    /** Renames a stopped VM. `isRepeated` means that an earlier request has already done so. */
    "machine-rename": verb(() => ({
      request: z.object({ vm: VmIdSchema, to: VmIdSchema, by: OptionalIssuerSchema }),
      answer: answer({ recorded: RecordedCommandSchema, isRepeated: z.boolean() }),
    })),
    /** Returns the newest record of a VM on any host, and the text of its definition. */
    "machine-export": verb(() => ({
      request: z.object({
        vm: VmIdSchema,
        /**
         * `newest` asks all members for the newest state. `stored` uses this host's replica, and needs no other host.
         */
        withFirmware: z.enum(["newest", "stored"]).optional(),
      }),
      answer: answer({
        node: NodeIdSchema,
        record: VmRecordSchema,
        xml: z.string(),
        /** The VM's UEFI variables and TPM state, if they were requested and it has any. */
        firmware: FirmwareContentsSchema.optional(),
        /** The VM's UUID and each disk that it writes to. Two parts that share a key are the same. */
        parts: z.array(z.object({ name: z.string(), keys: z.array(z.string()) })).optional(),
      }),
    })),
    "machine-definition": verb(() => ({
      request: z.object({ digest: z.string() }),
      answer: answer({ xml: z.string() }),
    })),
    /** Asks the target of a live migration to connect its libvirt to the source, through the tunnel `id`. */
    "machine-receive": verb(() => ({
      request: z.object({ vm: VmIdSchema, id: z.string(), from: NodeIdSchema }),
      answer: answer({}),
    })),
    /**
     * Gives the master an operator's confirmation that `node` is off. It fails with NODE_MAY_BE_ON if there is evidence
     * against that.
     */
    "machine-confirm-off": verb(() => ({
      request: z.object({ node: NodeIdSchema, by: OptionalIssuerSchema }),
      answer: answer({
        term: TermSchema,
        /** The VMs that waited for this confirmation: `placed` start now, and `left` still wait for another reason. */
        placed: z.array(z.object({ vm: VmIdSchema, to: NodeIdSchema })),
        left: z.array(z.object({ vm: VmIdSchema, reason: ReasonSchema })),
      }),
    })),
    /**
     * Asks the master what would happen if these nodes failed. It runs the real placement code on the current state.
     */
    "machine-plan": verb(() => ({
      request: z.object({ down: z.array(NodeIdSchema) }),
      answer: answer({
        term: TermSchema,
        placed: z.array(
          z.object({
            vm: VmIdSchema,
            from: NodeIdSchema.nullable(),
            to: NodeIdSchema,
            /** How long the VM waits for its host to return. Missing means 0. */
            relocateAfterMs: z.int().optional(),
          }),
        ),
        left: z.array(z.object({ vm: VmIdSchema, reason: ReasonSchema })),
        elsewhere: RelocationNotesSchema,
        /** Storages that one of the remaining hosts cannot reach. */
        unreachable: z.array(z.object({ node: NodeIdSchema, storage: z.string() })),
        /** The protocol's upper bound on the time from the failure to the start order. */
        orderedWithinMs: z.int(),
      }),
    })),
    /**
     * Asks the master what would happen if `node` were cut off on `device` while the other hosts still reach each other
     * there.
     */
    "machine-plan-network": verb(() => ({
      request: z.object({ node: NodeIdSchema, device: z.string() }),
      answer: answer({
        term: TermSchema,
        moved: z.array(z.object({ vm: VmIdSchema, to: NodeIdSchema })),
        left: z.array(z.object({ vm: VmIdSchema, reason: ReasonSchema })),
      }),
    })),
  },
  "config-distributor": {
    recording,
    status: verb(() => ({
      request: z.object({}),
      answer: answer({
        stored: ConfigRefSchema,
        committed: ConfigRefSchema.nullable(),
        /** Set if the operator's file differs from the running configuration. It explains what to do. */
        fileNote: ReasonSchema.nullable(),
        text: z.string(),
        /** Current problems, worst first. */
        problems: z.array(ReasonSchema),
      }),
    })),
    /**
     * Fetches this node's newest config revision. The request carries the caller's term, and a node that is behind
     * refuses it.
     */
    get: verb(() => ({
      request: z.object({ term: TermSchema, ref: ConfigRefSchema }),
      answer: answer({
        ref: ConfigRefSchema,
        text: z.string(),
        reason: ReasonSchema,
        /** The state of the cluster's records on this node. The caller must have it before it stores the revision. */
        records: RecordsRefSchema.optional(),
      }),
    })),
    /** Compare-and-swap: `text` becomes version base.version + 1 if `base` is still the committed one. */
    propose: verb(() => ({
      request: z.object({
        base: ConfigRefSchema,
        text: z.string(),
        reason: ReasonSchema,
        /** Another node's distributor has forwarded this request, so it is not forwarded again. */
        forwarded: z.boolean().optional(),
      }),
      answer: answer({ ref: ConfigRefSchema }),
    })),
    /** Sent by the master. A null status means that this host is in another term, or could not fetch the records. */
    "records-sync": verb(() => ({
      request: RecordsSyncSchema,
      answer: answer({ status: RecordsStatusSchema.nullable() }),
    })),
    /** Returns what this host has stored after `since`, whether committed or not. Null means that it has no records. */
    "records-get": verb(() => ({
      request: z.object({ since: RecordsRefSchema.nullable() }),
      answer: answer({ delta: RecordsDeltaSchema.nullable() }),
    })),
    /** Returns the texts with these digests, as far as this host has them and they fit in one message. */
    "records-documents": verb(() => ({
      request: z.object({ digests: z.array(z.string()) }),
      answer: answer({ texts: z.array(z.string()) }),
    })),
    /** Asks the master for what was committed after `since`. Null means that the cluster has no records yet. */
    "records-read": verb(() => ({
      request: z.object({ since: RecordsRefSchema.nullable() }),
      answer: answer({ term: TermSchema, delta: RecordsDeltaSchema.nullable() }),
    })),
    /** Asks the master to commit all writes or none. `texts` holds the new texts that the entries refer to. */
    "records-commit": verb(() => ({
      request: z.object({
        writes: z.array(RecordWriteSchema),
        texts: z.array(z.string()),
        isOptional: z.boolean(),
      }),
      answer: answer({ isConflict: z.boolean() }),
    })),
    /** Returns this node's replica of all hosts' inventories. With `replication: off` it fails with REPLICA_OFF. */
    inventory: verb(() => ({
      request: z.object({}),
      answer: answer({ records: z.array(z.object({ node: NodeIdSchema, record: VmRecordSchema })) }),
    })),
    "machine-definition": verb(() => ({
      request: z.object({ digest: z.string() }),
      answer: answer({ xml: z.string() }),
    })),
    /**
     * Returns this node's decisions in an interval of its own clock, oldest first. `quorate why` asks this of the hosts
     * that another node's decision was about.
     */
    decisions: verb(() => ({
      request: z.object({ fromMs: z.int(), untilMs: z.int() }),
      answer: answer({ nowMs: z.int(), decisions: z.array(DecisionSchema) }),
    })),
    history: verb(() => ({
      request: z.object({ limit: z.int().min(1).max(1000) }),
      answer: answer({ entries: z.array(ConfigHistoryEntrySchema) }),
    })),
  },
  /** The journal is not on the bus, because it must work while the bus is down. */
  journal: {},
} as const;
