/** The comparison of a replicated VM's two copies. See docs/adr/0065-compare-copies-by-checksums.md. */
import { z } from "zod";
import { NodeIdSchema } from "../cluster-config.ts";

/** The default of `machines.verify_days`. */
export const DEFAULT_VERIFY_DAYS = 30;

/** A part of a replicated disk. `volume` is the disk's index in the replication's `disks`. */
export const SpanSchema = z.object({ volume: z.int().min(0), offset: z.int().min(0), bytes: z.int().min(1) });
export type Span = z.infer<typeof SpanSchema>;

/** What a comparison has found. Both hosts store it. */
export const VerificationResultSchema = z.object({
  /** The ids of the two copies. The result says nothing about a copy that has replaced one of them. */
  copies: z.array(z.string()),
  /** The wall-clock time at which the whole disks were last compared. */
  atMs: z.number(),
  comparedBytes: z.int(),
  /** Blocks that differ although no write to them was under way. */
  differingBytes: z.int(),
  /** How much of those is all zeros on each host, as after a write that was lost. */
  zeros: z.array(z.object({ node: NodeIdSchema, bytes: z.int() })),
  /** Blocks that differed only while the guest wrote them. */
  inFlightBytes: z.int(),
  /** Blocks that the guest rewrote so often that they could not be compared. */
  busyBytes: z.int(),
  /** These contain the differing blocks. If there are many, they also contain equal ones. */
  spans: z.array(SpanSchema),
});
export type VerificationResult = z.infer<typeof VerificationResultSchema>;

/** The file beside a copy's metadata. */
export const StoredVerificationSchema = z.object({
  /** The host's `verifyingSince` when the copy was created or last compared as a whole. */
  verifiedIn: z.int().optional(),
  createdAtMs: z.number().optional(),
  result: VerificationResultSchema.optional(),
});
export type StoredVerification = z.infer<typeof StoredVerificationSchema>;

export const VerificationProgressSchema = z.object({
  isRepair: z.boolean(),
  percent: z.number(),
  remainingMs: z.number().optional(),
  /** It waits until both copies are current and connected. */
  isWaiting: z.boolean(),
});
export type VerificationProgress = z.infer<typeof VerificationProgressSchema>;

/** What a host reports beside its copy. */
export const CopyVerificationSchema = z.object({
  /** A version that could leave holes in the copy has managed it since the last comparison. */
  isUnverified: z.boolean(),
  last: VerificationResultSchema.pick({ copies: true, atMs: true, differingBytes: true }).optional(),
  progress: VerificationProgressSchema.optional(),
  /** Why the last attempt on this host has failed. */
  failure: z.string().optional(),
});
export type CopyVerification = z.infer<typeof CopyVerificationSchema>;

/** The same for both copies of a VM together. */
export const VerificationSchema = z.object({
  state: z
    .string()
    .describe(
      "`unverified`: an earlier version may have left holes in a copy; `new`: not compared yet; `equal`; `different`.",
    ),
  atMs: z.number().optional(),
  differingBytes: z.int().optional(),
  progress: VerificationProgressSchema.optional(),
  failure: z.string().optional(),
  /** Only 1.1.0 sets this, beside a still older host. It stays because it is part of the API. */
  olderHosts: z.array(NodeIdSchema).optional(),
});
export type Verification = z.infer<typeof VerificationSchema>;

/** What the host that compares or repairs asks of a copy's host. Each is answered by a list of texts. */
export const CopyQuestionSchema = z.discriminatedUnion("kind", [
  /** One checksum for each `unitBytes` of the span. */
  z.object({ kind: z.literal("checksums"), span: SpanSchema, unitBytes: z.int().min(512) }),
  /** It is answered when the writes that were under way have reached both copies. */
  z.object({ kind: z.literal("settle") }),
  /** The data of each span in base64, provided that the copy still has this stamp. */
  z.object({ kind: z.literal("data"), spans: z.array(SpanSchema), stamp: z.string() }),
]);
export type CopyQuestion = z.infer<typeof CopyQuestionSchema>;

/** Stands for the checksum of a block that is all zeros. */
export const ZERO_BLOCK = "0";
