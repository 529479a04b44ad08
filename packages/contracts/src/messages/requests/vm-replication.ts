/**
 * The failover-actuator's requests for replicated disks. A replication is the DRBD resource of one VM, and a copy is
 * that VM's disks on one of its two hosts. Every request is safe to repeat.
 */
import { z } from "zod";
import { NodeIdSchema } from "../../cluster-config.ts";
import {
  EncryptionAnswerSchema,
  EncryptionRequestSchema,
  ReplicationPlanSchema,
} from "../../vm/replication.ts";
import { VmIdSchema } from "../../vm/record.ts";
import { answer, OptionalIssuerSchema, verb } from "./verb.ts";

const path = () => z.string().max(4096).startsWith("/");

/** The operator's commands. Any host serves them, except for `machine-restart`. */
const COMMANDS = {
  /** `vm replicate`: gives a VM's local disks a second copy, or moves that copy. It never restarts or moves the VM. */
  "machine-replicate": verb(() => ({
    request: z.object({
      vm: VmIdSchema,
      /** The host of the second copy. The default is one that the VM prefers, or else the one with the most free space. */
      to: NodeIdSchema.optional(),
      /** The directory for the second copy's files. The default is that of the first copy. */
      directory: path().optional(),
      isDryRun: z.boolean(),
      by: OptionalIssuerSchema,
    }),
    answer: answer({ plan: ReplicationPlanSchema }),
  })),
  /** `vm unreplicate`: gives up the second copy, and turns the first into plain local disks. */
  "machine-unreplicate": verb(() => ({
    request: z.object({ vm: VmIdSchema, isDryRun: z.boolean(), by: OptionalIssuerSchema }),
    answer: answer({
      /** The host and the paths of the plain disks. */
      node: NodeIdSchema,
      paths: z.array(z.string()),
      /** The copy that is given up. Its files are deleted if Quorate has created them. */
      dropped: z
        .object({ node: NodeIdSchema, paths: z.array(z.string()), isDeleted: z.boolean() })
        .nullable(),
      /** The VM was not replicated, so nothing was changed. */
      isRepeated: z.boolean(),
    }),
  })),
  /**
   * `vm use-copy`: declares the copy on `node` current, although it may lack writes. It is refused while any copy is
   * known to be current.
   */
  "machine-use-copy": verb(() => ({
    request: z.object({
      vm: VmIdSchema,
      node: NodeIdSchema,
      isDryRun: z.boolean(),
      by: OptionalIssuerSchema,
    }),
    answer: answer({
      /** A text for the operator that says which data may be lost. */
      risk: z.string(),
    }),
  })),
  /** `vm grow`: enlarges a replicated disk of a running VM. */
  "machine-grow": verb(() => ({
    request: z.object({
      vm: VmIdSchema,
      /** The disk's name in the definition, such as `vda`. */
      target: z.string().max(64),
      /** The size that the guest should see. */
      sizeBytes: z.int().min(1),
      isDryRun: z.boolean(),
      by: OptionalIssuerSchema,
    }),
    answer: answer({
      /** The size that the guest sees before and afterwards. */
      fromBytes: z.int(),
      toBytes: z.int(),
      /** The additional space that each copy takes. */
      addedBytes: z.int(),
      /** A copy is on a block device, whose added part may hold old data, so DRBD resyncs that part. */
      needsResync: z.boolean(),
    }),
  })),
  /** Asks the master to shut a VM down and start it again on the same host. The answer does not wait for the restart. */
  "machine-restart": verb(() => ({
    request: z.object({ vm: VmIdSchema, by: OptionalIssuerSchema }),
    answer: answer({}),
  })),
} as const;

/** What the host that serves a command asks of the hosts that have the disks, or may get a copy. */
const HOST_REQUESTS = {
  /** Checks whether this host can hold a copy in `directory`, and measures its own `disks`. It changes nothing. */
  "replication-survey": verb(() => ({
    request: z.object({
      directory: path(),
      disks: z.array(z.object({ target: z.string(), path: path(), format: z.enum(["raw", "qcow2"]) })),
      /** The disks will have been moved away. They are measured without their backing files, and their space counts as free. */
      areMoved: z.boolean().optional(),
    }),
    answer: answer({
      /** A sentence for each prerequisite of DRBD that this host does not meet. */
      lacks: z.array(z.string()),
      /** Whether `directory` exists. */
      isDirectory: z.boolean(),
      /** Other copies count with their full size. It is null if `directory` is not on a local disk. */
      freeBytes: z.number().nullable(),
      /** The bytes that a copy of each of `disks` needs. It is empty unless `lacks` is. */
      sizes: z.array(z.int()),
    }),
  })),
  /** Asks an unmanaged domain's host to refuse if `vm replicate` would, once that is adopted. It changes nothing. */
  "replication-check-unmanaged": verb(() => ({
    request: z.object({
      vm: VmIdSchema,
      xml: z.string(),
      isRunning: z.boolean(),
      to: NodeIdSchema.optional(),
    }),
    answer: answer({}),
  })),
  /** Asks the VM's host whether the running VM can be switched from these disks to their DRBD devices. */
  "replication-switch-obstacle": verb(() => ({
    request: z.object({
      vm: VmIdSchema,
      uuid: z.guid(),
      disks: z.array(z.object({ target: z.string(), path: path() })),
    }),
    answer: answer({
      /** Why the VM must be restarted instead, or null if it can be switched. */
      obstacle: z.string().nullable(),
      /** Why it should first be moved with its disks into a new process, as a clause. */
      needsNewProcess: z.string().optional(),
    }),
  })),
  /** Asks a copy's host how far the file or block device at `path` can grow. */
  "replication-room": verb(() => ({
    request: z.object({ path: path() }),
    answer: answer({
      /** Only the administrator can enlarge a block device. */
      isDevice: z.boolean(),
      /** The present size. */
      sizeBytes: z.int(),
      /** The free space in a file's file system. */
      freeBytes: z.number(),
    }),
  })),
  /** Asks the VM's host what it takes for the guest to see a disk of `guestBytes`. It changes nothing. */
  "replication-growth": verb(() => ({
    request: z.object({ uuid: z.guid(), target: z.string(), path: path(), guestBytes: z.int() }),
    answer: answer({
      /** The disk's format is raw, not qcow2. */
      isRaw: z.boolean(),
      /** The size that the guest sees now. */
      seenBytes: z.int(),
      /** The size that each copy needs, including the metadata of qcow2. */
      neededBytes: z.int(),
    }),
  })),
  /** The hosts of two copies tell each other how far those are encrypted, and agree on the sender's key. */
  "replication-encryption": verb(() => ({
    request: EncryptionRequestSchema,
    answer: answer(EncryptionAnswerSchema.shape),
  })),
  /** Enlarges one disk of this host's copy to `sizeBytes`. */
  "replication-extend": verb(() => ({
    request: z.object({
      replication: z.string().regex(/^[\da-f]{8}$/),
      /** The disk's index in the replication's `disks`. */
      volume: z.int().min(0),
      sizeBytes: z.int().min(1),
      /** Only for the VM's host, which is asked last. It also resizes the DRBD device and then the guest's disk. */
      guest: z
        .object({ uuid: z.guid(), target: z.string(), sizeBytes: z.int(), needsResync: z.boolean() })
        .optional(),
    }),
    answer: answer({}),
  })),
} as const;

export const VM_REPLICATION_REQUESTS = { ...COMMANDS, ...HOST_REQUESTS } as const;
