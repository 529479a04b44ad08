/** Local disks that DRBD replicates to a second host. See docs/adr/0057-replicate-local-disks-with-drbd.md. */
import { z } from "zod";
import { NodeIdSchema } from "../cluster-config.ts";
import { CopyVerificationSchema, VerificationSchema } from "./verification.ts";

/** Each replicated VM gets one TCP port of this range, on both of its hosts. */
export const REPLICATION_PORTS = { first: 17_400, last: 18_399 } as const;

/** No VM gets this port of the range. `quorate check` tries the last one, in clear. */
export const ENCRYPTION_PROBE_PORT = REPLICATION_PORTS.last - 1;

/** `quorate upgrade` puts this file into the run directory before it installs a version that cannot encrypt. */
export const CLEAR_REPLICATION_MARKER = "clear-replication";

/** Tells Quorate's IPsec keys and policies from those of an IPsec daemon, which counts up from 1. */
export const IPSEC_REQID = 0x7175_6f72;

/** Names a replication or a copy. It becomes part of file names. */
const RandomIdSchema = z.string().regex(/^[\da-f]{8}$/);

/** The defaults of `machines.resync_bandwidth` and `machines.rebuild_after`. */
export const REPLICATION_DEFAULTS = { resyncMibPerS: 50, rebuildAfterMs: 1_800_000 } as const;

const STORAGE_PREFIX = "replicated-";

/** The name under which a VM's record lists its replicated disks. */
export function replicatedStorage(id: string): string {
  return STORAGE_PREFIX + id;
}

/** Returns the id of the replication that a storage name stands for, or null for any other storage. */
export function replicationOfStorage(name: string): string | null {
  return name.startsWith(STORAGE_PREFIX) ? name.slice(STORAGE_PREFIX.length) : null;
}

/** All replicated disks of one VM, on one host. */
export const DiskCopySchema = z.object({
  /** A copy that is rebuilt gets a new id, so that it is never mistaken for its predecessor. */
  id: RandomIdSchema,
  node: NodeIdSchema,
  /** The files or block devices, in the order of the replication's `disks`. */
  paths: z.array(z.string()),
  /** Quorate creates these files, and deletes them with the copy. It never deletes an administrator's. */
  hasOwnFiles: z.boolean(),
  /**
   * - `source`: it is about to be set up, and its data becomes the VM's.
   * - `blank`: it is about to be set up, and is then overwritten from the other copy.
   * - `created`: its host has DRBD's metadata for it.
   */
  stage: z.enum(["source", "blank", "created"]),
  /** No write is acknowledged without this copy, unless DRBD drops it, which also ends its `stamp`. */
  isCurrent: z.boolean(),
  /** The stamp that the copy had when it was last known to be current. */
  stamp: z.string().nullable(),
});
export type DiskCopy = z.infer<typeof DiskCopySchema>;

/** The value of the key `replication/ID` in the cluster's records. */
export const ReplicationSchema = z.object({
  id: RandomIdSchema,
  /** Each commit raises it by one. */
  epoch: z.int().min(1),
  /** The number that is derived from the VM's UUID. It survives a rename. */
  vmNumber: z.int().min(0),
  port: z.int().min(1).max(65_535),
  /** The copies authenticate each other with it. */
  secret: z.string(),
  /** `path` is the one in the VM's definition. */
  disks: z.array(z.object({ target: z.string(), path: z.string(), sizeBytes: z.int().min(1) })),
  copies: z.array(DiskCopySchema).max(2),
  /** Asks the host of the copy `keep` to replace the other copy by `copy`, or to drop it. */
  replacement: z.object({ keep: RandomIdSchema, copy: DiskCopySchema.nullable() }).optional(),
  /** The copies whose data stays when they are removed. */
  spared: z.array(RandomIdSchema),
  /**
   * - `ending`: an operator wants a plain disk again, so no second copy is built.
   * - `ended`: no VM starts on it any more. Each host removes its copy once no instance uses it.
   */
  end: z.enum(["ending", "ended"]).optional(),
});
export type Replication = z.infer<typeof ReplicationSchema>;

/** DRBD's disk states, weakest first. `diskless` includes a resource that is down. */
export const DISK_STATES = ["diskless", "inconsistent", "outdated", "consistent", "up-to-date"] as const;
export type DiskState = (typeof DISK_STATES)[number];

export const COPY_STATES = {
  "awaiting-restart": "The VM still uses these disks directly, and could not be switched while it runs.",
  switching: "The running VM is about to be switched to it. Replication begins then.",
  preparing: "It is being set up.",
  current: "It has every acknowledged write.",
  resyncing: "It is being updated from the other copy.",
  incomplete: "It has not been updated completely, or its disk has failed before. Its data is not usable.",
  outdated: "It lacks writes that the other copy has.",
  unverified:
    "The other copy must confirm that it is current, as after a reboot, a detached disk or a resync.",
  failed: "Its disk has failed, or is full.",
  lost: "Its host no longer has its metadata.",
} as const;
export type CopyState = keyof typeof COPY_STATES;

/** What a host reports about its copy. */
export const CopyReportSchema = z.object({
  replication: RandomIdSchema,
  copy: RandomIdSchema,
  /** A key of `COPY_STATES`. It is a string, because a later version may report others. */
  state: z.string(),
  /** A VM may be started on it. */
  isUsable: z.boolean(),
  /** A random text. It changes whenever the copy may have missed a write without a commit. */
  stamp: z.string().nullable(),
  isPrimary: z.boolean(),
  connection: z.enum(["standalone", "connecting", "connected"]),
  /** It is the target of a live migration. */
  isReceiving: z.boolean().optional(),
  /** It lets the other copy be primary too. */
  allowsTwoPrimaries: z.boolean().optional(),
  /** DRBD calls both copies up to date, but this one's bitmap lists blocks in which they may differ. */
  hasDifferences: z.boolean().optional(),
  /** While it is resyncing: how much of it is up to date. */
  percent: z.number().min(0).max(100).optional(),
  /** While it is resyncing: how long that still takes at the recent rate, once that is known. */
  remainingMs: z.number().optional(),
  /** Why the last operation on it failed. */
  failure: z.string().optional(),
  verification: CopyVerificationSchema.optional(),
});
export type CopyReport = z.infer<typeof CopyReportSchema>;

/** One replicated VM, as a host sees it. */
export const ReplicatedVmSchema = z.object({
  vm: z.string(),
  /** The name of its storage. */
  storage: z.string(),
  port: z.int(),
  disks: ReplicationSchema.shape.disks,
  copies: z.array(
    z.object({
      node: NodeIdSchema,
      paths: z.array(z.string()),
      /** A quorum has stored that it is current. It may have fallen behind since, which only its host can tell. */
      isRecordedCurrent: z.boolean(),
      /** A key of `COPY_STATES`, or null while its host does not report. */
      state: z.string().nullable(),
      percent: z.number().optional(),
      remainingMs: z.number().optional(),
      failure: z.string().optional(),
    }),
  ),
  /** It is missing while neither host reports its copy. */
  verification: VerificationSchema.optional(),
  /** The second copy is about to be replaced by one on this host. */
  movingTo: NodeIdSchema.optional(),
  /** `quorate vm unreplicate` has begun, and not completed. */
  isEnding: z.boolean().optional(),
});
export type ReplicatedVm = z.infer<typeof ReplicatedVmSchema>;

/** What `quorate vm replicate` does, or would do. */
export const ReplicationPlanSchema = z.object({
  /** `replicate`: the VM gets a second copy. `move`: its second copy is replaced. `none`: it has the copy already. */
  action: z.enum(["replicate", "move", "none"]),
  /** The host whose copy is kept, and the host of the other one. */
  from: NodeIdSchema,
  to: NodeIdSchema,
  /** The host whose copy is given up. */
  replaces: NodeIdSchema.optional(),
  disks: z.array(
    z.object({ target: z.string(), path: z.string(), copyPath: z.string(), sizeBytes: z.int() }),
  ),
  port: z.int(),
  /** The limit for the first resync. */
  resyncMibPerS: z.number(),
  /** An instance uses the disks directly. It is paused for a moment, and switched to the replicated ones. */
  needsSwitch: z.boolean(),
  /** Why it cannot be switched, in a sentence. Replication then begins only when it has been restarted. */
  switchObstacle: z.string().optional(),
  /** Only in a dry run: the VM is on `to`, and must first be moved with its disks to `from`. `why` is a clause. */
  move: z.object({ why: z.string(), sentences: z.array(z.string()) }).optional(),
  /** Only in a dry run: the VM should be moved like that, but cannot be. */
  moveRefusal: z.object({ why: z.string(), message: z.string(), hint: z.string() }).optional(),
});
export type ReplicationPlan = z.infer<typeof ReplicationPlanSchema>;

/**
 * What a host's kernel does with the traffic of one copy. It accepts encrypted packets at every stage.
 * - `sending`: it sends only encrypted.
 * - `required`: it also accepts nothing else.
 */
const EncryptionStageSchema = z.enum(["clear", "sending", "required"]);
export type EncryptionStage = z.infer<typeof EncryptionStageSchema>;

/**
 * By replication, for the copies that two hosts share. `blocked` is the stage `clear` of a copy that has replicated in
 * clear, and cannot change over with this peer.
 */
const EncryptionStagesSchema = z.record(
  RandomIdSchema,
  z.enum([...EncryptionStageSchema.options, "blocked"]),
);
export type EncryptionStages = z.infer<typeof EncryptionStagesSchema>;

const SpiSchema = z.uint32();
/** For X25519, and for one exchange only. */
const PublicKeySchema = z.base64url().length(43);

/** Asks for a new key if `isDue`, or if the receiver lacks the one that the sender has in use. */
const KeyRequestSchema = z.object({
  inUse: SpiSchema.nullable(),
  isDue: z.boolean(),
  publicKey: PublicKeySchema,
});
export type KeyRequest = z.infer<typeof KeyRequestSchema>;

const KeyAnswerSchema = z.object({ spi: SpiSchema, publicKey: PublicKeySchema });
export type KeyAnswer = z.infer<typeof KeyAnswerSchema>;

export const EncryptionRequestSchema = z.object({
  from: NodeIdSchema,
  stages: EncryptionStagesSchema,
  key: KeyRequestSchema.optional(),
});
export type EncryptionRequest = z.infer<typeof EncryptionRequestSchema>;

export const EncryptionAnswerSchema = z.object({
  stages: EncryptionStagesSchema,
  key: KeyAnswerSchema.optional(),
});
export type EncryptionAnswer = z.infer<typeof EncryptionAnswerSchema>;
