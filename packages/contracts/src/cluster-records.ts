/**
 * The cluster's records: values by key that the master writes and a quorum stores, and what they say of a VM.
 * See docs/adr/0051-a-quorum-stores-what-the-operator-wants.md.
 */
import { z } from "zod";
import { TermSchema } from "./ballot.ts";
import { NodeIdSchema } from "./cluster-config.ts";
import { IssuerSchema } from "./issuer.ts";
import { VmIdSchema, VmRecordSchema } from "./machine-messages.ts";

/** Names one state of all records. The newer one has the higher (term, version). */
export const RecordsRefSchema = z.object({
  term: TermSchema,
  version: z.int().min(1),
  /** One run of one master's process. Its states follow from each other, so a difference is enough to catch up. */
  writer: z.string(),
});
export type RecordsRef = z.infer<typeof RecordsRefSchema>;

export const RecordEntrySchema = z.object({
  key: z.string(),
  /** The version of the state that wrote it. */
  version: z.int().min(1),
  /** JSON that the store does not parse, so that a host keeps the fields that only a later version knows. */
  value: z.string(),
  /** The SHA-256 of each text that a host must have on disk before it stores the entry. */
  documents: z.array(z.string()),
});
export type RecordEntry = z.infer<typeof RecordEntrySchema>;

/** Compare-and-swap: `expected` is the version that the entry must still have, or 0 if there must be none. */
export const RecordWriteSchema = RecordEntrySchema.omit({ version: true }).extend({
  expected: z.int().min(0),
});
export type RecordWrite = z.infer<typeof RecordWriteSchema>;

export const RecordsDeltaSchema = z.object({
  ref: RecordsRefSchema,
  /** The state on which the writer of `ref` began. */
  origin: RecordsRefSchema.nullable(),
  /** The state to which the entries are added. Null: they are complete. */
  since: RecordsRefSchema.nullable(),
  entries: z.array(RecordEntrySchema),
});
export type RecordsDelta = z.infer<typeof RecordsDeltaSchema>;

/** The master asks a host what it has. With a `ref`, the host fetches that state first. */
export const RecordsSyncSchema = z.object({
  term: TermSchema,
  from: NodeIdSchema,
  ref: RecordsRefSchema.nullable(),
  isCommitted: z.boolean(),
});
export type RecordsSync = z.infer<typeof RecordsSyncSchema>;

/** What a host has on its disk. */
export const RecordsStatusSchema = z.object({
  ref: RecordsRefSchema.nullable(),
  /** A master has said that a quorum has this state. */
  isCommitted: z.boolean(),
  /** A master has updated this disk, so it has all that the host ever acknowledged. A new or repaired disk may not. */
  isComplete: z.boolean(),
});
export type RecordsStatus = z.infer<typeof RecordsStatusSchema>;

/** The master to all hosts, after a commit and at intervals. */
export const RecordsNoticeSchema = z.object({ ref: RecordsRefSchema });

/** What the operator wants of one VM: the value of the key `vm/NAME`. */
export const DesiredVmSchema = z.object({
  /** The VM's record as it was when this was written, with the commands applied. */
  record: VmRecordSchema,
  /** The host that kept the record then, or on which the VM was defined. */
  node: NodeIdSchema,
  /** Counts the commands for this name. A record whose `applied` is lower lacks some. */
  serial: z.int().min(0),
  /** For each field of the record that a command has set, the serial of the last such command. */
  setBy: z.record(z.string(), z.int().min(1)),
  /** The command that defined the VM. An earlier record of this name belongs to a VM that was forgotten. */
  createdBy: z.int().min(0),
  /** The owner has confirmed `record`. So every later record has all commands, even if an older version dropped `applied`. */
  isConfirmed: z.boolean(),
  /** Forgotten VMs whose UUID or disks it took over before their hosts confirmed that. It never runs beside them. */
  replaces: z.array(VmIdSchema).optional(),
  /** The name that it had before `vm rename`. */
  renamedFrom: VmIdSchema.optional(),
  /** Who gave the last command. */
  by: IssuerSchema.optional(),
});
export type DesiredVm = z.infer<typeof DesiredVmSchema>;
