import { z } from "zod";
import { LogoutsSchema } from "../../console-logouts.ts";
import { ConfigRefSchema, TermSchema } from "../voter-state.ts";
import { NodeIdSchema } from "../../cluster-config.ts";
import {
  RecordsDeltaSchema,
  RecordsRefSchema,
  RecordsStatusSchema,
  RecordsSyncSchema,
  RecordWriteSchema,
} from "../cluster-records.ts";
import { MaintenanceSchema } from "../../maintenance.ts";
import { DecisionSchema } from "../journal.ts";
import { ReasonSchema } from "../reason.ts";
import { VmRecordSchema } from "../../vm/record.ts";
import { answer, verb, recording } from "./verb.ts";

export const ConfigHistoryEntrySchema = z.object({
  ref: ConfigRefSchema,
  /** This node's wall clock when it stored the revision (ISO 8601, UTC). */
  storedAt: z.string(),
  /** The node that proposed the revision in `ref.term`. */
  from: NodeIdSchema.nullable(),
  reason: ReasonSchema,
});

/** A host's copy of the certificate that all hosts share. */
const CertificateStatusSchema = z.object({
  /** Each replacement has a higher one. The first certificate has 0. */
  generation: z.int().min(0),
  /** The digest of the keys in the host's node list. */
  table: z.string(),
  /** Somebody who could read its key has left the node list. */
  isDue: z.boolean(),
});
export type CertificateStatus = z.infer<typeof CertificateStatusSchema>;

/** A config-distributor that is not on the master forwards `propose` to the master's. */
export const DISTRIBUTOR_REQUESTS = {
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
      /** As this host has stored it, whether committed or not. */
      maintenance: MaintenanceSchema.optional(),
      /** Missing if this host cannot read its certificate. */
      certificate: CertificateStatusSchema.optional(),
    }),
  })),
  /** Returns the shared certificate and its key, encrypted for the listed key of `node`. */
  "certificate-get": verb(() => ({
    request: z.object({ node: NodeIdSchema }),
    answer: answer({ sealed: z.string() }),
  })),
  /** Stores what `node` has encrypted for this host, if that certificate is newer. */
  "certificate-store": verb(() => ({
    request: z.object({ node: NodeIdSchema, sealed: z.string() }),
    answer: answer({}),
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
    answer: answer({
      term: TermSchema,
      delta: RecordsDeltaSchema.nullable(),
      /** With a null delta: members that may have records have not answered. */
      isUnsure: z.boolean().optional(),
    }),
  })),
  /**
   * Asks the master for the committed runs, and the version of their entry. A cluster that manages no VMs has no records
   * until a request has `createsRecords`.
   */
  "maintenance-read": verb(() => ({
    request: z.object({ createsRecords: z.boolean() }),
    answer: answer({ version: z.int().min(0), runs: MaintenanceSchema }),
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
  /** Stores these logouts of the console, and returns all that this node has. */
  logouts: verb(() => ({
    request: z.object({ logouts: LogoutsSchema }),
    answer: answer({ logouts: LogoutsSchema }),
  })),
  history: verb(() => ({
    request: z.object({ limit: z.int().min(1).max(1000), hostKey: z.string().optional() }),
    answer: answer({
      entries: z.array(ConfigHistoryEntrySchema),
      /** The revisions that list `hostKey`. Missing if the request names none. */
      digestsWithKey: z.array(z.string()).optional(),
    }),
  })),
} as const;
