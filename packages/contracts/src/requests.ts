/**
 * Requests between services and from the command line: subject `requestSubject(cluster, node, service, verb)`,
 * JSON both ways. Every answer is `{ ok: true, … }` or `{ ok: false, error }`.
 */
import { z } from "zod";
import { ConfigRefSchema, TermSchema } from "./ballot.ts";
import { NodeIdSchema } from "./cluster-config.ts";
import {
  RecordsDeltaSchema,
  RecordsRefSchema,
  RecordsStatusSchema,
  RecordsSyncSchema,
  RecordWriteSchema,
} from "./cluster-records.ts";
import { DecisionSchema } from "./decision.ts";
import { ERROR_TABLE, type ErrorCode } from "./errors.ts";
import { IssuerSchema } from "./issuer.ts";
import {
  PeersMessageSchema,
  QuorumMessageSchema,
  ReasonSchema,
  ReportMessageSchema,
} from "./local-messages.ts";
import {
  DEFINITION_LIMIT_BYTES,
  PlacementNameSchema,
  VmIdSchema,
  VmMoveSchema,
  VmRecordSchema,
  VmReportSchema,
} from "./machine-messages.ts";
import { FeatureInUseSchema } from "./vm-features.ts";
import {
  FirmwareContentsSchema,
  FirmwareIndexSchema,
  FirmwareStateSchema,
  FirmwareVersionSchema,
  VmUuidSchema,
} from "./vm-firmware.ts";
import { HostOfferSchema, OfferSummarySchema } from "./vm-offers.ts";
import { FencingNoteSchema } from "./vm-portals.ts";
import { MigrationBandwidthSchema } from "./vm-migration.ts";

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

/** Its forms are made when they are first asked for: a process knows few verbs, and the forms of all take half a megabyte. */
function verb<Request extends z.ZodType, Answer extends z.ZodType>(
  make: () => { request: Request; answer: Answer },
) {
  let forms: { request: Request; answer: Answer } | undefined;
  const made = () => {
    forms ??= make();
    return forms;
  };
  return {
    get request() {
      return made().request;
    },
    get answer() {
      return made().answer;
    },
  };
}

export const ConfigHistoryEntrySchema = z.object({
  ref: ConfigRefSchema,
  /** Wall clock of this node when it was stored, ISO 8601 UTC. */
  storedAt: z.string(),
  /** The node that proposed it under ref.term. */
  from: NodeIdSchema.nullable(),
  reason: ReasonSchema,
});

/**
 * What the service's core was given and what it decided, as far back as it is kept: gzip of JSON lines, base64, in
 * parts. `dump` null makes a new one; a dump is kept for a minute.
 */
const recording = verb(() => ({
  request: z.object({ dump: z.int().nullable(), part: z.int().min(0) }),
  answer: answer({ dump: z.int(), parts: z.int().min(1), data: z.string() }),
}));

const WISH = z.enum(["running", "stopped", "undefined"]);

/** Who asks, where it is something that people do. Missing: by a version that does not say. */
const BY = IssuerSchema.optional();

/** What is otherwise with a machine once another host starts it: a CD, a USB device. Only those with something. */
const ELSEWHERE = z.array(z.object({ vm: VmIdSchema, notes: z.array(z.string()) })).optional();

/** Of a command that a quorum has stored. Missing: the cluster's records are not in use, and the VM's host took it. */
const RECORDED = z
  .object({
    /** The host that keeps the VM's record. */
    node: NodeIdSchema,
    /** False: that host has not confirmed the command yet. */
    isDone: z.boolean(),
  })
  .optional();

const vmsShape = () => ({
  /** Missing: by a version that does not compare VMs with hosts. */
  offers: OfferSummarySchema.optional(),
  /** Records as the cluster's records have them, where no report shows that. Missing: those are not in use. */
  recorded: z.array(z.object({ node: NodeIdSchema, record: VmRecordSchema, isDone: z.boolean() })).optional(),
  /** Null until this node has looked. */
  report: VmReportSchema.nullable(),
  /** The newest report of each node, this one's included. */
  reports: z.array(VmReportSchema),
  /** Hosts whose report is too old to say what runs there. */
  silent: z.array(NodeIdSchema).optional(),
  /** At the master: VMs that are certainly down with their fenced host. */
  down: z.array(VmIdSchema).optional(),
  /** At the master: VMs that no host but their own could start now, by what stands in the way. */
  noOtherHost: z.array(z.object({ why: z.string(), vms: z.array(VmIdSchema) })).optional(),
  /** VMs that were forgotten and may still run, because their host has not confirmed the command. */
  forgotten: z.array(z.object({ vm: VmIdSchema, node: NodeIdSchema })).optional(),
  /** At the master, from when on it is sure: whose each machine is. */
  table: z.array(
    z.object({
      vm: VmIdSchema,
      owner: NodeIdSchema.nullable(),
      placement: PlacementNameSchema,
      movingTo: NodeIdSchema.nullable(),
      /** Why the VM's last live migration did not take place, until it is asked to move again or runs elsewhere. */
      moveFailure: z
        .object({ to: NodeIdSchema, why: z.string(), hint: z.string().optional(), agoMs: z.int().min(0) })
        .optional(),
      /** How often it has ended without running for a minute in between. */
      ends: z.int().min(0).optional(),
    }),
  ),
  /** At the master: why each machine that should run does not. */
  blocked: z.array(z.object({ vm: VmIdSchema, reason: ReasonSchema })),
  /** At the master: why the newest move of a machine that was asked for came to nothing. */
  refusedMoves: z.array(z.object({ vm: VmIdSchema, to: NodeIdSchema, why: z.string() })).optional(),
  /** Hosts that a power device can switch off, as this node's configuration has them. */
  powerDevices: z.array(NodeIdSchema).optional(),
  /** The group rules, as this node's configuration has them. */
  groups: z
    .object({ together: z.array(z.array(z.string())), apart: z.array(z.array(z.string())) })
    .optional(),
  /** This host's watchdog, where one is configured or armed. */
  watchdog: z
    .object({ timeoutMs: z.int().min(1), state: z.enum(["idle", "armed", "starving", "missing"]) })
    .nullable()
    .optional(),
  /** At the master: hosts that are taken for off, on whose word and since when. */
  offProofs: z
    .array(z.object({ node: NodeIdSchema, witness: z.enum(["operator", "device"]), agoMs: z.int().min(0) }))
    .optional(),
  /** At the master: hosts that their power device is to switch off, and what became of that so far. */
  offAttempts: z
    .array(z.object({ node: NodeIdSchema, failures: z.int().min(0), why: z.string().nullable() }))
    .optional(),
  /** Why a lease alone does not fence a VM: it is not relocated when its host falls silent. */
  obstacles: z.array(z.object({ vm: VmIdSchema, obstacles: z.array(z.string()) })),
  elsewhere: ELSEWHERE,
  problems: z.array(ReasonSchema),
  /** Of the whole cluster: storage that a VM uses, or may use, without the configuration naming it. */
  fencingNotes: z.array(FencingNoteSchema).optional(),
  featuresInUse: z.array(FeatureInUseSchema).optional(),
});

/** Verbs by service. The distributor of a node that is not master passes `propose` on to the master's. */
export const REQUESTS = {
  membership: {
    recording,
    status: verb(() => ({
      request: z.object({}),
      answer: answer({
        peers: PeersMessageSchema,
        counters: z.record(z.string(), z.int()),
        /** What is degraded, worst first. */
        problems: z.array(ReasonSchema),
        /** Of Quorate, as it runs there. */
        version: z.string().optional(),
        keys: z
          .object({
            /** Tells one node list's keys from another's. */
            table: z.string(),
            /** Nodes that have said in their heartbeats that they know the same. */
            agreeing: z.array(NodeIdSchema),
            /** Public halves of the host's own, oldest first. */
            own: z.array(z.object({ name: z.string(), sinceMs: z.int() })),
            /** When the certificate ends that it has made of its own key; null: it has none. */
            until: z.string().nullable(),
          })
          .optional(),
      }),
    })),
    /** Makes this host a new key, and says its public half. The node speaks with it once the node list has it. */
    "renew-key": verb(() => ({ request: z.object({}), answer: answer({ key: z.string() }) })),
  },
  "quorum-evaluator": {
    recording,
    status: verb(() => ({ request: z.object({}), answer: answer({ quorum: QuorumMessageSchema }) })),
    /** Asks the master (this node) to hand over to `target`; answers when the order is taken. */
    move: verb(() => ({
      request: z.object({ target: NodeIdSchema, by: BY }),
      answer: answer({ term: TermSchema }),
    })),
    /** This node is about to stop: hand over if master, then ask to leave the view. Answers when done. */
    drain: verb(() => ({ request: z.object({ by: BY }), answer: answer({}) })),
  },
  "failover-actuator": {
    recording,
    status: verb(() => ({ request: z.object({}), answer: answer({ report: ReportMessageSchema }) })),
    /** By which MAC addresses this host is known on its networks. */
    interfaces: verb(() => ({
      request: z.object({}),
      answer: answer({ interfaces: z.array(z.object({ name: z.string(), mac: z.string() })) }),
    })),
    /** What this node has and knows of machines. MACHINES_OFF without a section `machines`. */
    machines: verb(() => ({ request: z.object({}), answer: answer(vmsShape()) })),
    /** What this node's libvirt knows and nobody has taken under care. */
    "machine-discover": verb(() => ({
      request: z.object({}),
      answer: answer({
        domains: z.array(
          z.object({
            name: z.string(),
            state: z.string(),
            autostart: z.boolean(),
            /** False: libvirt forgets it when it ends. */
            persistent: z.boolean(),
            /** Null: its definition cannot be read; `problem` says why. */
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
            /** Of one that runs: what it takes to move it live from here. Missing: by a version that moves none. */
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
    /** What this host has of the things that VMs need, after it has also checked what `xml` needs. */
    "machine-offer": verb(() => ({
      request: z.object({ xml: z.string().max(DEFINITION_LIMIT_BYTES).optional() }),
      answer: answer({ offer: HostOfferSchema }),
    })),
    /** This host's UEFI variables and TPM state of a VM, if they are newer than `after`. The answer is a secret. */
    "machine-firmware": verb(() => ({
      request: z.object({ uuid: VmUuidSchema, after: FirmwareVersionSchema.nullable() }),
      answer: answer({ state: FirmwareStateSchema.nullable() }),
    })),
    "machine-firmware-index": verb(() => ({
      request: z.object({}),
      answer: answer({ index: FirmwareIndexSchema }),
    })),
    /** That node's firmware index has a new revision. */
    "machine-firmware-changed": verb(() => ({
      request: z.object({ node: NodeIdSchema, revision: z.string() }),
      answer: answer({}),
    })),
    /** Which hosts could start a VM that is defined with this XML on this node; nothing is changed. */
    "machine-needs": verb(() => ({
      request: z.object({ xml: z.string().max(DEFINITION_LIMIT_BYTES) }),
      answer: answer({ offers: OfferSummarySchema }),
    })),
    /** Takes a machine under care on this node, or changes its definition. */
    "machine-define": verb(() => ({
      request: z.object({
        xml: z.string().max(DEFINITION_LIMIT_BYTES),
        prio: z.int().nullable(),
        wanted: WISH.nullable(),
        /** It runs here, started by libvirt alone, and is taken as it runs. */
        running: z.boolean().optional(),
        /** The master chooses the host for a new VM's first start. */
        anywhere: z.boolean().optional(),
        /** The host for a new VM, if that is not the one asked. Needs the cluster's records. */
        node: NodeIdSchema.optional(),
        /** From a backup: the VM must be new, and gets these policies. Needs the cluster's records. */
        restored: VmRecordSchema.pick({ move: true, relocateAfterMs: true }).optional(),
        /** With `restored`: its UEFI variables and TPM state. */
        firmware: FirmwareContentsSchema.optional(),
        by: BY,
      }),
      answer: answer({
        vm: VmIdSchema,
        obstacles: z.array(z.string()),
        elsewhere: z.array(z.string()).optional(),
        /** What worked under plain libvirt and does not with a user of the VM's own. */
        warnings: z.array(z.string()).optional(),
        recorded: RECORDED,
      }),
    })),
    /** Other wishes for a machine that this node owns. `undefined` gives it up; its disks stay. */
    "machine-wish": verb(() => ({
      request: z.object({
        vm: VmIdSchema,
        wanted: WISH.nullable(),
        prio: z.int().nullable(),
        move: VmMoveSchema.nullable(),
        /** Missing leaves it as it is; null goes back to the cluster's value. */
        relocateAfterMs: z.int().min(0).nullable().optional(),
        by: BY,
      }),
      answer: answer({ recorded: RECORDED }),
    })),
    /** Whether machines that run on this node are to run on without a lease, or to need one again. */
    "machine-protection": verb(() => ({
      request: z.object({ vms: z.array(VmIdSchema), protected: z.boolean(), by: BY }),
      answer: answer({ refused: z.array(z.object({ vm: VmIdSchema, why: z.string() })) }),
    })),
    /** At the master: to which host a machine of libvirt's own would be moved live; nothing is done. */
    "machine-plan-arrival": verb(() => ({
      request: z.object({
        vm: VmIdSchema,
        from: NodeIdSchema,
        memoryMib: z.int().min(0),
        vcpus: z.int().min(0),
        storages: z.array(z.string()),
        /** Where it may go, and what runs there that nobody has taken under care. */
        hosts: z.array(z.object({ node: NodeIdSchema, memoryMib: z.int().min(0), vcpus: z.int().min(0) })),
      }),
      answer: answer({
        to: NodeIdSchema.nullable(),
        why: z.string().nullable(),
        /** Hosts whose report is missing so far: worth asking again in a moment. */
        silent: z.array(NodeIdSchema).optional(),
      }),
    })),
    /** At the master: cancels a VM's live migration, or the request for one. Answers when the order is taken. */
    "machine-cancel-move": verb(() => ({
      request: z.object({ vm: VmIdSchema, by: BY }),
      answer: answer({ from: NodeIdSchema, to: NodeIdSchema }),
    })),
    /** At the master: move it live. Answers when the order is taken. */
    "machine-move": verb(() => ({
      request: z.object({
        vm: VmIdSchema,
        to: NodeIdSchema,
        bandwidthMibPerS: MigrationBandwidthSchema.optional(),
        by: BY,
      }),
      answer: answer({ term: TermSchema }),
    })),
    /**
     * This node is being stopped for good: its machines leave it within `leftMs`. Asked again until `mayGo`; who is not
     * asked for ten seconds stays. `keepsLocal`: those that cannot be moved live run on, behind closed gates.
     */
    "machine-leave": verb(() => ({
      request: z.object({ leftMs: z.int().min(0), keepsLocal: z.boolean().optional() }),
      answer: answer({
        /** What becomes of each machine that is still here. */
        left: z.array(z.object({ vm: VmIdSchema, now: z.string() })),
        /** What the node waits for once none is here; null: nothing. */
        waits: z.string().nullable(),
        mayGo: z.boolean(),
      }),
    })),
    /** Gives a stopped VM another name. `isRepeated`: an earlier request did that. */
    "machine-rename": verb(() => ({
      request: z.object({ vm: VmIdSchema, to: VmIdSchema, by: BY }),
      answer: answer({ recorded: RECORDED, isRepeated: z.boolean() }),
    })),
    /** The newest record of any host's VM, and the text of its definition. */
    "machine-export": verb(() => ({
      request: z.object({
        vm: VmIdSchema,
        /** `newest`: of all members. `stored`: this host's copy, which needs no other host. */
        withFirmware: z.enum(["newest", "stored"]).optional(),
      }),
      answer: answer({
        node: NodeIdSchema,
        record: VmRecordSchema,
        xml: z.string(),
        /** Its UEFI variables and TPM state, if they were asked for and it has any. */
        firmware: FirmwareContentsSchema.optional(),
        /** Its UUID and each disk that it writes to. Two parts with a common key are the same. */
        parts: z.array(z.object({ name: z.string(), keys: z.array(z.string()) })).optional(),
      }),
    })),
    "machine-definition": verb(() => ({
      request: z.object({ digest: z.string() }),
      answer: answer({ xml: z.string() }),
    })),
    /** At the target of a live move: opens its libvirt to the source, by a tunnel of this name. */
    "machine-receive": verb(() => ({
      request: z.object({ vm: VmIdSchema, id: z.string(), from: NodeIdSchema }),
      answer: answer({}),
    })),
    /** At the master: an operator's word that this node is off. NODE_MAY_BE_ON where something speaks against it. */
    "machine-confirm-off": verb(() => ({
      request: z.object({ node: NodeIdSchema, by: BY }),
      answer: answer({
        term: TermSchema,
        /** Machines that waited for it: where they start now, or why they wait on. */
        placed: z.array(z.object({ vm: VmIdSchema, to: NodeIdSchema })),
        left: z.array(z.object({ vm: VmIdSchema, reason: ReasonSchema })),
      }),
    })),
    /** At the master: what would happen if these nodes were gone; from the live state, by the same code. */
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
        elsewhere: ELSEWHERE,
        /** Storages that do not answer a host that would be left. */
        unreachable: z.array(z.object({ node: NodeIdSchema, storage: z.string() })),
        /** From the death on: until the start is ordered, as the protocol bounds it. */
        orderedWithinMs: z.int(),
      }),
    })),
    /** The same, if this node were cut off on this device while the others reach each other there. */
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
        /** The operator's file differs from what runs: what to do about it. */
        fileNote: ReasonSchema.nullable(),
        text: z.string(),
        /** What is degraded, worst first. */
        problems: z.array(ReasonSchema),
      }),
    })),
    /** The document itself, newest here; carries the asker's term, refused by a node that is older. */
    get: verb(() => ({
      request: z.object({ term: TermSchema, ref: ConfigRefSchema }),
      answer: answer({
        ref: ConfigRefSchema,
        text: z.string(),
        reason: ReasonSchema,
        /** The cluster's records here. The asker must have them before it stores the document. */
        records: RecordsRefSchema.optional(),
      }),
    })),
    /** Compare-and-swap: `text` becomes version base.version + 1 if `base` is still the committed one. */
    propose: verb(() => ({
      request: z.object({
        base: ConfigRefSchema,
        text: z.string(),
        reason: ReasonSchema,
        /** Passed on by another node's distributor: never passed on again. */
        forwarded: z.boolean().optional(),
      }),
      answer: answer({ ref: ConfigRefSchema }),
    })),
    /** From the master. A null status: this host is in another term, or could not fetch the records. */
    "records-sync": verb(() => ({
      request: RecordsSyncSchema,
      answer: answer({ status: RecordsStatusSchema.nullable() }),
    })),
    /** What this host has stored after `since`, whether committed or not. Null: it has no records. */
    "records-get": verb(() => ({
      request: z.object({ since: RecordsRefSchema.nullable() }),
      answer: answer({ delta: RecordsDeltaSchema.nullable() }),
    })),
    /** The texts of these digests, as far as this host has them and one message holds them. */
    "records-documents": verb(() => ({
      request: z.object({ digests: z.array(z.string()) }),
      answer: answer({ texts: z.array(z.string()) }),
    })),
    /** At the master: what is committed after `since`. Null: the cluster has no records yet. */
    "records-read": verb(() => ({
      request: z.object({ since: RecordsRefSchema.nullable() }),
      answer: answer({ term: TermSchema, delta: RecordsDeltaSchema.nullable() }),
    })),
    /** At the master: commits all writes or none. `texts`: the documents that are new. */
    "records-commit": verb(() => ({
      request: z.object({
        writes: z.array(RecordWriteSchema),
        texts: z.array(z.string()),
        isOptional: z.boolean(),
      }),
      answer: answer({ isConflict: z.boolean() }),
    })),
    /** All nodes' inventories as this node has them; `replication: off`: REPLICA_OFF. */
    inventory: verb(() => ({
      request: z.object({}),
      answer: answer({ records: z.array(z.object({ node: NodeIdSchema, record: VmRecordSchema })) }),
    })),
    "machine-definition": verb(() => ({
      request: z.object({ digest: z.string() }),
      answer: answer({ xml: z.string() }),
    })),
    /**
     * What this node decided in that time by its own clock, oldest first: `quorate why` asks it of the hosts that a decision
     * elsewhere was about.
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
  /** Is not on the bus: it has to work while the bus is down. */
  journal: {},
} as const;
