/** Partitions a VM's host for about as long as the VM's gates stay open, so that it returns just before or after each deadline. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Sample } from "./results.ts";
import type { VmBench } from "./vm-bench.ts";

/** The gates then close 3.4 s after the last heartbeat. A host needs almost two seconds to be readmitted. */
export const EDGE_RELOCATE_AFTER_MS = 4000;
const [SHORTEST_MS, LONGEST_MS] = [1100, 4800];
/** Multiples of this ratio spread any number of samples evenly. */
const GOLDEN_RATIO = (1 + Math.sqrt(5)) / 2;

export async function takeLeaseEdge(bench: VmBench, round: number): Promise<Sample> {
  const { lab, watchers } = bench;
  const { master, vms } = await bench.serving();
  const host = vms[0]?.node ?? master;
  const leader = round % 2 === 0 ? host : (bench.othersOf(host)[0] ?? master);
  if (leader !== master) await bench.runQuorate(master, ["master", "move", String(leader)], 30_000);
  await bench.serving();
  const codes = new Map<string, number>();
  const writtenAtMs: number[] = [];
  const ends = [
    watchers.decisions.listen(({ code, atMs }) => codes.has(code) || codes.set(code, atMs)),
    watchers.storage.listen((payload) => payload.host === host && writtenAtMs.push(payload.atMs)),
  ];
  const window = watchers.observe();
  const cutMs = Math.round(SHORTEST_MS + ((round * GOLDEN_RATIO) % 1) * (LONGEST_MS - SHORTEST_MS));
  await lab.partition([host]);
  await sleep(cutMs);
  await lab.heal();
  await bench.serving();
  for (const end of ends) end();
  const startedAtMs = codes.get("VM_STARTED") ?? Number.POSITIVE_INFINITY;
  return bench.sample(`${leader === host ? "master" : "slave"} node-${host} for ${cutMs} ms`, {
    had_grace: Number(codes.has("VM_RUNS_ON")),
    paused: Number(codes.has("VM_LEASE_LAPSED")),
    restarts: Number(codes.has("VM_STARTED")),
    late_writes: writtenAtMs.filter((atMs) => atMs >= startedAtMs).length,
    ...bench.countViolations(window),
  });
}
