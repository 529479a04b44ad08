/**
 * The cluster's records are a key-value store that the master writes and a quorum stores. They hold each VM's desired
 * state. See docs/adr/0051-commit-vm-commands-by-quorum.md.
 */
import { z } from "zod";
import { TermSchema } from "./voter-state.ts";
import { NodeIdSchema } from "../cluster-config.ts";
import { IssuerSchema } from "./issuer.ts";
import { VmIdSchema, VmRecordSchema } from "../vm/record.ts";

/** Identifies one state of the whole store. States are ordered by term, then by version. */
export const RecordsRefSchema = z.object({
  term: TermSchema,
  version: z.int().min(1),
  /** Identifies one incarnation of one master. Its states form a sequence, so a delta is enough to catch up. */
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
  /** The state from which the writer of `ref` started. */
  origin: RecordsRefSchema.nullable(),
  /** The state to which the entries are applied. Null means that they are the complete store. */
  since: RecordsRefSchema.nullable(),
  entries: z.array(RecordEntrySchema),
});
export type RecordsDelta = z.infer<typeof RecordsDeltaSchema>;

/** The master's request for a host's status. If `ref` is set, the host fetches that state first. */
export const RecordsSyncSchema = z.object({
  term: TermSchema,
  from: NodeIdSchema,
  ref: RecordsRefSchema.nullable(),
  isCommitted: z.boolean(),
});
export type RecordsSync = z.infer<typeof RecordsSyncSchema>;

/** The state of the records on one host's disk. */
export const RecordsStatusSchema = z.object({
  ref: RecordsRefSchema.nullable(),
  /** A master has confirmed that a quorum stores this state. */
  isCommitted: z.boolean(),
  /** A master has updated this disk, so it has all that the host ever acknowledged. A new or repaired disk may not. */
  isComplete: z.boolean(),
});
export type RecordsStatus = z.infer<typeof RecordsStatusSchema>;

/** The master broadcasts this after each commit and at intervals. */
export const RecordsNoticeSchema = z.object({
  ref: RecordsRefSchema,
  /** The version of the entry `maintenance`, so that the supervisors need not poll it. */
  maintenance: z.int().optional(),
});

/** The desired state of one VM: the value of the key `vm/NAME`. */
export const DesiredVmSchema = z.object({
  /** The VM's record as it was when this was written, with the commands applied. */
  record: VmRecordSchema,
  /** The host that stored the VM's record at that time, or on which the VM was defined. */
  node: NodeIdSchema,
  /** Counts the commands for this VM name. A record with a lower `applied` lacks some of them. */
  serial: z.int().min(0),
  /** For each field of the record that a command has set, the serial of the last such command. */
  setBy: z.record(z.string(), z.int().min(1)),
  /**
   * The same for the commands that were done before those in `setBy` were given. A host that was away may still lack them.
   * They are kept apart because they must not be applied again to a record without `applied`.
   */
  setEarlierBy: z.record(z.string(), z.int().min(1)).optional(),
  /**
   * The serial of the command that defined the VM. An earlier record of this name belongs to a VM that was forgotten.
   */
  createdBy: z.int().min(0),
  /** The owner has confirmed `record`. So every later record has all commands, even if an older version dropped `applied`. */
  isConfirmed: z.boolean(),
  /**
   * Forgotten VMs whose UUID or disks this VM took over before their hosts confirmed it. It never runs while they do.
   */
  replaces: z.array(VmIdSchema).optional(),
  /** The VM's name before `vm rename`. */
  renamedFrom: VmIdSchema.optional(),
  /** The last output of `vm dumpxml` that was defined, as its `DefinitionCopy.source`, and the definition that it gave, as in `of`. */
  definedFrom: z.object({ source: z.string(), definition: z.string() }).optional(),
  /** The issuer of the last command. */
  by: IssuerSchema.optional(),
});
export type DesiredVm = z.infer<typeof DesiredVmSchema>;

/** Describes XML that stems from `vm dumpxml`. */
export const DefinitionCopySchema = z.object({
  /** The definition that was copied: 16 digits of its digest, and 16 of that of its content if they are known. */
  of: z.string().min(1).max(64),
  /** The same for every edit of this copy in the same file. */
  source: z.string().max(64),
  /** It may undo later changes. */
  force: z.boolean(),
});
export type DefinitionCopy = z.infer<typeof DefinitionCopySchema>;
