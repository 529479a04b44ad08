/** The experiment of `quorate storage test`: a host that is writing is fenced, and must not change a byte afterwards. */
import { setTimeout } from "node:timers/promises";
import { type FenceTestResult, type FenceTestStep, type NodeId, QuorateError } from "@quorate/contracts";
import type { TestPlan } from "./test-plan.ts";

export type RunStep = (node: NodeId, step: FenceTestStep) => Promise<FenceTestResult>;

export interface Proof {
  /** The victim's devices through which the array refused its writes. */
  readonly refusedPaths: readonly string[];
  readonly fenceMs: number;
  /** The hosts for which the array lists fewer keys than they have paths. */
  readonly sharingKeys: readonly NodeId[];
}

/** How long the scratch area is watched for a late write, after the victim's last write has returned. */
const WATCH_MS = 2000;

/** Throws QuorateError if the array fails. Either way the keys and the reservation are removed again. */
export async function proveFence(plan: TestPlan, run: RunStep): Promise<Proof> {
  let proof: Proof;
  try {
    proof = await experiment(plan, run);
  } catch (error) {
    await cleanUp(plan, run, error instanceof Error ? `${error.message} ` : "");
    throw error;
  }
  await cleanUp(plan, run, "");
  return proof;
}

async function experiment(plan: TestPlan, run: RunStep): Promise<Proof> {
  const { own, victim, registrants } = plan;
  const sharingKeys: NodeId[] = [];
  // Every host has its key before the reservation exists, so that no VM on the same LUN sees an error.
  for (const node of registrants)
    if ((await run(node, { kind: "register" })).sharesKey === true) sharingKeys.push(node);
  await run(own, { kind: "reserve" });
  await run(victim, { kind: "attach" });
  await requireWrites(plan, run, own, "while it holds the reservation");
  await requireWrites(plan, run, victim, "although it is registered");
  const { digest, fenceMs } = await fenceWriter(plan, run);
  const { written = [], refused = [], standbyWithKey = [] } = await run(victim, { kind: "write" });
  if (written.length > 0)
    throw arrayFailed(`node ${victim} still wrote through ${written.join(", ")} after it was preempted`);
  if (standbyWithKey.length > 0)
    throw arrayFailed(
      `node ${victim} kept its key on the standby path ${standbyWithKey.join(", ")} after it was preempted`,
    );
  await setTimeout(WATCH_MS);
  if ((await run(own, { kind: "read" })).digest !== digest)
    throw arrayFailed(`a write of node ${victim} landed after the preempt and the LUN reset had returned`);
  await requireWrites(plan, run, own, "after it has preempted the other host");
  await run(victim, { kind: "register" });
  await requireWrites(plan, run, victim, "after it has registered again");
  return { refusedPaths: refused, fenceMs, sharingKeys };
}

/** Returns the content at the moment when a real failover would go on. */
async function fenceWriter({ own, victim, registrants }: TestPlan, run: RunStep) {
  const fence = { isOver: false };
  const keepWriting = async () => {
    while (!fence.isOver && ((await run(victim, { kind: "write" })).written ?? []).length > 0);
  };
  const fenceAndRead = async () => {
    const began = performance.now();
    try {
      await run(own, { kind: "fence", spared: registrants.filter((node) => node !== victim) });
      const fenceMs = Math.round(performance.now() - began);
      return { fenceMs, digest: (await run(own, { kind: "read" })).digest };
    } finally {
      fence.isOver = true;
    }
  };
  const [writing, fenced] = await Promise.allSettled([keepWriting(), fenceAndRead()]);
  if (fenced.status === "rejected") throw fenced.reason;
  if (writing.status === "rejected") throw writing.reason;
  return fenced.value;
}

/** Reading the write back on this host shows that both hosts use the same blocks. */
async function requireWrites({ own }: TestPlan, run: RunStep, node: NodeId, when: string): Promise<void> {
  const before = await run(own, { kind: "read" });
  const { refused = [] } = await run(node, { kind: "write" });
  if (refused.length > 0)
    throw arrayFailed(`node ${node} cannot write through ${refused.join(", ")} ${when}`);
  if ((await run(own, { kind: "read" })).digest === before.digest)
    throw arrayFailed(`node ${own} does not read what node ${node} has written`);
}

async function cleanUp({ own, victim, scratch }: TestPlan, run: RunStep, earlier: string): Promise<void> {
  try {
    await run(own, { kind: "clear" });
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    throw new QuorateError(
      error.code,
      `${earlier}The test's keys may be left on ${scratch.luns.join(" and ")}: ${error.message}`,
      `${error.hint} Running the test again removes them.`,
    );
  }
  // The test's result does not depend on these two.
  await Promise.allSettled([run(own, { kind: "erase" }), run(victim, { kind: "detach" })]);
}

function arrayFailed(what: string): QuorateError {
  return new QuorateError(
    "UNSAFE",
    `The array failed the test: ${what}. The configuration is unchanged.`,
    "See the array's settings for SCSI-3 persistent reservations, or fence with a power device or a watchdog.",
  );
}
