/** Measures how long a change on the owner's disk takes to reach the inventory replica of every other node. */
import { statSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { z } from "zod";
import { hostDir } from "../host.ts";
import { orNull } from "../or-null.ts";
import { poll } from "../processes.ts";
import type { VmBench } from "./vm-bench.ts";
import type { Sample } from "./results.ts";

const LIMIT_MS = 10_000;
const POLL_MS = 2;
const BASE_PRIO = 1000;

const BodySchema = z.object({ prio: z.int() });

export async function takeReplication(bench: VmBench, round: number): Promise<Sample> {
  const vms = await bench.settled();
  const vm = vms[round % vms.length];
  const owner = vm?.node ?? null;
  if (vm === undefined || owner === null) throw bench.error("a guest has no owner");
  const record = bench.lab.record();
  const stateOf = (id: number) => join(hostDir(record, id), "state");
  const prio = BASE_PRIO + round;
  const others = new Map(
    bench.othersOf(owner).map((id) => [id, join(stateOf(id), "inventory/inventory.db")]),
  );
  const check = () => {
    for (const [id, path] of others) if (prioIn(path, owner, vm.vm) === prio) others.delete(id);
    return others.size === 0 ? Date.now() : null;
  };
  const changing = bench.runQuorate(owner, ["vm", "policy", vm.vm, "--prio", String(prio)]);
  const [seenMs] = await Promise.all([poll(check, LIMIT_MS, POLL_MS), changing]);
  if (seenMs === null) throw bench.error(`not every replica has the change of ${vm.vm}`);
  // The file's mtime is the time of the change: each change rewrites it, and nothing else changes in this lab.
  const changedMs = statSync(join(stateOf(owner), "machines/records.state")).mtimeMs;
  return bench.sample(`${vm.vm} of node-${owner}`, {
    replication_ms: Math.max(0, seenMs - changedMs),
  });
}

/** Returns null if the record does not exist yet or the file is being written. */
function prioIn(path: string, node: number, vm: string): number | null {
  return orNull(() => {
    using database = new DatabaseSync(path, { readOnly: true });
    const row = database.prepare("SELECT body FROM record WHERE node = ? AND vm = ?").get(node, vm);
    return BodySchema.parse(JSON.parse(String(row?.["body"]))).prio;
  });
}
