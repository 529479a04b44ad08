/** Cases that assert a rule itself, where no invariant describes it. A package does not export its tests, so they are imported by path. */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { ROOT } from "./load-mutated.ts";

type Cases = { CASES: Record<string, () => boolean> };

export const CASE_FILES: Record<string, string> = {
  "adoption-cases": "packages/core-vm/test/support/adoption-cases.ts",
  "mark-cases": "packages/core-vm/test/support/mark-cases.ts",
  "stored-proof-cases": "packages/core-vm/test/support/stored-proof-cases.ts",
  "message-cases": "packages/core-vm/test/support/message-cases.ts",
  "order-cases": "packages/core-vm/test/support/order-cases.ts",
  "record-cases": "packages/core-vm/test/support/record-cases.ts",
  "refusal-cases": "packages/core-vm/test/support/refusal-cases.ts",
  "return-cases": "packages/core-vm/test/support/return-cases.ts",
  "unmanaged-cases": "packages/core-vm/test/support/unmanaged-cases.ts",
  "tool-start-cases": "packages/core-vm/test/support/tool-start-cases.ts",
  "disk-move-cases": "packages/core-vm/test/support/disk-move-cases.ts",
  "fence-state-cases": "packages/core-vm/test/support/fence-state-cases.ts",
  "attached-nic-cases": "packages/host/test/definition/attached-nic-cases.ts",
  "encryption-cases": "packages/core-vm/test/replication/support/encryption-cases.ts",
  "extension-cases": "packages/core-failover/test/extension-cases.ts",
};

/** Runs the case with this number, counted from 1. */
export async function runCase(
  file: string,
  number: number,
): Promise<{ invariant: string; message: string } | null> {
  const { CASES } = (await import(pathToFileURL(join(ROOT, file)).href)) as Cases;
  const [rule, holds] = Object.entries(CASES)[number - 1] ?? [];
  return rule === undefined || holds?.() === true ? null : { invariant: "CASE", message: rule };
}
