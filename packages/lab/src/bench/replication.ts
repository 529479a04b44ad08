/** How long after a change on its owner's disk every other node's replica of the inventories has it. */
import { statSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { z } from "zod";
import { hostDir } from "../host.ts";
import { orNull } from "../or-null.ts";
import { poll } from "../processes.ts";
import type { VmBench } from "./machine-bench.ts";
import type { Sample } from "./results.ts";

const LIMIT_MS = 10_000;
const LOOK_MS = 2;
const BASE_PRIO = 1000;

const BodySchema = z.object({ prio: z.int() });

export async function takeReplication(bench: VmBench, round: number): Promise<Sample> {
  const machines = await bench.settled();
  const machine = machines[round % machines.length];
  const owner = machine?.node ?? null;
  if (machine === undefined || owner === null) throw bench.stuck("a guest has no owner");
  const record = bench.lab.record();
  const stateOf = (id: number) => join(hostDir(record, id), "state");
  const prio = BASE_PRIO + round;
  const others = new Map(
    bench.othersOf(owner).map((id) => [id, join(stateOf(id), "inventory/inventory.db")]),
  );
  const look = () => {
    for (const [id, path] of others) if (prioIn(path, owner, machine.vm) === prio) others.delete(id);
    return others.size === 0 ? Date.now() : null;
  };
  const changing = bench.order(owner, ["vm", "policy", machine.vm, "--prio", String(prio)]);
  const [seenMs] = await Promise.all([poll(look, LIMIT_MS, LOOK_MS), changing]);
  if (seenMs === null) throw bench.stuck(`not every replica has the change of ${machine.vm}`);
  // Written as a whole with each change, and nothing else changes in this lab.
  const changedMs = statSync(join(stateOf(owner), "machines/records.state")).mtimeMs;
  return bench.sample(`${machine.vm} of node-${owner}`, {
    replication_ms: Math.max(0, seenMs - changedMs),
  });
}

/** Null while there is no such record, or the file is being written. */
function prioIn(path: string, node: number, vm: string): number | null {
  return orNull(() => {
    using database = new DatabaseSync(path, { readOnly: true });
    const row = database.prepare("SELECT body FROM record WHERE node = ? AND vm = ?").get(node, vm);
    return BodySchema.parse(JSON.parse(String(row?.["body"]))).prio;
  });
}
