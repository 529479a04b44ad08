import { z } from "zod";

const SelfTestResultSchema = z.object({
  test: z.string(),
  outcome: z.enum(["passed", "failed", "untested"]),
  /** What was seen, or the cause. */
  detail: z.string(),
  remedy: z.string().optional(),
});
export type SelfTestResult = z.infer<typeof SelfTestResultSchema>;

/** One `what` of a host's `lacks`. */
export const REPLICATED_DISKS = "replicated disks";

/** What `quorate self-test --json` prints. */
export const SelfTestSchema = z.object({
  results: z.array(SelfTestResultSchema),
  /** What only some VMs need, and this host does not have. */
  lacks: z.array(z.object({ what: z.string(), detail: z.string() })),
});
export type SelfTest = z.infer<typeof SelfTestSchema>;
