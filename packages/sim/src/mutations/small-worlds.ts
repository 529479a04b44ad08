/** The test worlds of the cluster's records, and the scripted cases. A package does not export its tests, so they are imported by path. */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { Random } from "../random.ts";
import { ROOT } from "./load-mutated.ts";

type RecordsSchedule = {
  playRecords(hosts: number, hasWitness: boolean, steps: [number, number][]): { violation: string | null };
};
type Cases = { CASES: Record<string, () => boolean> };

const RECORDS_SCHEDULE = "packages/core-config/test/records-schedule.ts";
const CASE_FILES: Record<string, string> = {
  "message-cases": "packages/core-vm/test/support/message-cases.ts",
  "record-cases": "packages/core-vm/test/support/record-cases.ts",
  "refusal-cases": "packages/core-vm/test/support/refusal-cases.ts",
  "unmanaged-cases": "packages/core-vm/test/support/unmanaged-cases.ts",
  "tool-start-cases": "packages/core-vm/test/support/tool-start-cases.ts",
  "fence-state-cases": "packages/core-vm/test/support/fence-state-cases.ts",
  "attached-nic-cases": "packages/host/test/definition/attached-nic-cases.ts",
  "encryption-cases": "packages/core-vm/test/replication/support/encryption-cases.ts",
  "extension-cases": "packages/core-failover/test/extension-cases.ts",
};
const RECORDS_STEPS = 400;

export function isSmallWorld(name: string): boolean {
  return ["records", "records-witness", ...Object.keys(CASE_FILES)].includes(name);
}

const load = (file: string): Promise<unknown> => import(pathToFileURL(join(ROOT, file)).href);

export async function runSmallWorld(
  seed: number,
  name: string,
): Promise<{ invariant: string; message: string; atUs: number } | null> {
  const casesFile = CASE_FILES[name];
  if (casesFile !== undefined) {
    // The seed is the number of the case, counted from 1.
    const { CASES } = (await load(casesFile)) as Cases;
    const [rule, holds] = Object.entries(CASES)[seed - 1] ?? [];
    return rule === undefined || holds?.() === true ? null : { invariant: "CASE", message: rule, atUs: 0 };
  }
  const random = Random.forked(seed, name);
  const steps = Array.from({ length: RECORDS_STEPS }, (): [number, number] => [
    random.between(0, 99),
    random.between(0, 1023),
  ]);
  const schedule = (await load(RECORDS_SCHEDULE)) as RecordsSchedule;
  const { violation } =
    name === "records" ? schedule.playRecords(3, false, steps) : schedule.playRecords(2, true, steps);
  if (violation === null) return null;
  return { invariant: violation.startsWith("INV-9") ? "INV-9" : "LIVENESS", message: violation, atUs: 0 };
}
