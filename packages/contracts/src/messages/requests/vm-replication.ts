/** The failover-actuator's requests for replicated disks. Any host serves the commands, and each can be repeated. */
import { z } from "zod";
import { NodeIdSchema } from "../../cluster-config.ts";
import { ReplicationPlanSchema } from "../../vm/replication.ts";
import { VmIdSchema } from "../vm.ts";
import { answer, OptionalIssuerSchema, verb } from "./verb.ts";

const path = () => z.string().max(4096).startsWith("/");

export const VM_REPLICATION_REQUESTS = {
  /** Gives a VM's local disks a second copy, or moves that copy. It never restarts the VM. */
  "machine-replicate": verb(() => ({
    request: z.object({
      vm: VmIdSchema,
      /** Without it, the host with the most free space is chosen. */
      to: NodeIdSchema.optional(),
      /** Where that host keeps its copy. */
      directory: path().optional(),
      isDryRun: z.boolean(),
      by: OptionalIssuerSchema,
    }),
    answer: answer({ plan: ReplicationPlanSchema }),
  })),
  /** Deletes the second copy, and leaves plain disks at `paths` on `node`. `isRepeated`: the VM is not replicated. */
  "machine-unreplicate": verb(() => ({
    request: z.object({ vm: VmIdSchema, isDryRun: z.boolean(), by: OptionalIssuerSchema }),
    answer: answer({
      node: NodeIdSchema,
      paths: z.array(z.string()),
      /** The copy that is given up. Its files are deleted if Quorate has created them. */
      dropped: z
        .object({ node: NodeIdSchema, paths: z.array(z.string()), isDeleted: z.boolean() })
        .nullable(),
      isRepeated: z.boolean(),
    }),
  })),
  /** Makes the copy on `node` the VM's, although it may lack writes. It is refused while a copy is known to be current. */
  "machine-use-copy": verb(() => ({
    request: z.object({
      vm: VmIdSchema,
      node: NodeIdSchema,
      isDryRun: z.boolean(),
      by: OptionalIssuerSchema,
    }),
    /** `risk` says in sentences what may be lost. */
    answer: answer({ risk: z.string() }),
  })),
  /** Grows a replicated disk of a running VM, so that its guest sees `toBytes`. `addedBytes` is the cost on each host. */
  "machine-grow": verb(() => ({
    request: z.object({
      vm: VmIdSchema,
      target: z.string().max(64),
      sizeBytes: z.int().min(1),
      isDryRun: z.boolean(),
      by: OptionalIssuerSchema,
    }),
    answer: answer({ fromBytes: z.int(), toBytes: z.int(), addedBytes: z.int(), needsResync: z.boolean() }),
  })),
  /** Asks the master to shut a VM down and start it again on its host. It answers when it has accepted the order. */
  "machine-restart": verb(() => ({
    request: z.object({ vm: VmIdSchema, by: OptionalIssuerSchema }),
    answer: answer({}),
  })),
  /** Tells what this host lacks for a copy, its free space in `directory`, and the sizes that its `disks` need. */
  "replication-survey": verb(() => ({
    request: z.object({
      directory: path(),
      disks: z.array(z.object({ target: z.string(), path: path(), format: z.enum(["raw", "qcow2"]) })),
    }),
    answer: answer({
      lacks: z.array(z.string()),
      isDirectory: z.boolean(),
      freeBytes: z.number().nullable(),
      sizes: z.array(z.int()),
    }),
  })),
  /** Asks the VM's host why it could not switch these disks while the VM runs. */
  "replication-switch-obstacle": verb(() => ({
    request: z.object({
      vm: VmIdSchema,
      uuid: z.guid(),
      disks: z.array(z.object({ target: z.string(), path: path() })),
    }),
    answer: answer({ obstacle: z.string().nullable() }),
  })),
  /** Asks a copy's host about the room for a disk to grow. A block device has only its size. */
  "replication-room": verb(() => ({
    request: z.object({ path: path() }),
    answer: answer({ isDevice: z.boolean(), sizeBytes: z.int(), freeBytes: z.number() }),
  })),
  /** Asks the VM's host what size the guest sees, and what size the copies need for it to see `guestBytes`. */
  "replication-growth": verb(() => ({
    request: z.object({ uuid: z.guid(), target: z.string(), path: path(), guestBytes: z.int() }),
    answer: answer({ isRaw: z.boolean(), seenBytes: z.int(), neededBytes: z.int() }),
  })),
  /** Extends this host's copy of a disk. With `guest`, the VM's host then also grows the device and tells the guest. */
  "replication-extend": verb(() => ({
    request: z.object({
      replication: z.string().regex(/^[\da-f]{8}$/),
      volume: z.int().min(0),
      sizeBytes: z.int().min(1),
      guest: z
        .object({ uuid: z.guid(), target: z.string(), sizeBytes: z.int(), needsResync: z.boolean() })
        .optional(),
    }),
    answer: answer({}),
  })),
} as const;
