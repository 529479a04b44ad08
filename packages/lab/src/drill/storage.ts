/**
 * The drill of `npm start -- --drill --vms --storage KIND`. On hosts with their own kernel, the master's host loses its
 * power under a VM that writes to that storage, and is booted again.
 */
import { RELOCATE_AFTER_MS, recentLogs, startCluster, TOKEN_MS, untilWhole } from "../emulated/cluster.ts";
import { failOver, startWriters } from "../emulated/failover.ts";
import { POWER_CUT } from "../emulated/faults.ts";
import { inBedTime, SLOWDOWN } from "../emulated/slow-time.ts";
import { StorageBed } from "../emulated/storage-bed.ts";
import type { BedStorage } from "../emulated/storage-kinds.ts";
import { Observer } from "../watch/observer.ts";
import type { DrillOutput } from "./output.ts";
import { JOURNAL_ARGUMENTS, phasesOf } from "./phases.ts";
import type { DrillResult } from "./result.ts";
import { phasesText, resultText } from "./summary.ts";

/** A replicated disk is copied slowly here, so it has room for only a few boots of its guest. */
const ONE_FAILOVER_BYTES = 16 * 1024 ** 2;

/** An emulated host has no time for more frequent probes. */
const PROBES = { intervalMs: 250, httpIntervalMs: 1000, holdMs: 1000 };

export async function runStorageDrill(
  root: string,
  storage: BedStorage,
  { print, detail }: DrillOutput,
): Promise<DrillResult> {
  await using bed = await StorageBed.build(root);
  try {
    print("Booting two hosts and a storage server under QEMU. Without KVM this takes 5 to 15 minutes.");
    print(
      `Their clocks run ${SLOWDOWN} times slower than this computer's, and all times are on their clocks.`,
    );
    await startCluster(bed, detail);
    print("The cluster is up. Setting up the storage and a VM …");
    const vms = await startWriters(
      bed,
      [{ ...storage, diskBytes: ONE_FAILOVER_BYTES }],
      { hasAppArmor: true },
      print,
    );
    const before = await untilWhole(bed);
    await using observer = await Observer.start(bed.network, PROBES);
    const window = observer.observe();
    const { from, to, after, vms: results } = await failOver(bed, vms, POWER_CUT, print);
    const { silence, dualMs } = window.report();
    if (observer.failure !== null) throw new Error(`the observer failed: ${observer.failure}`);
    const slowest = (name: "orderedMs" | "runningMs" | "firstWriteMs") =>
      Math.max(...results.map((vm) => vm[name]));
    const [lost, late] = [results.flatMap((vm) => vm.lost).length, results.flatMap((vm) => vm.late).length];
    const written = vms.flatMap(({ acknowledged }) => acknowledged).length;
    const journal = await to.run(`quorate ${JOURNAL_ARGUMENTS.join(" ")}`);
    print(phasesText(phasesOf([journal], from.id), from.name));
    detail(
      `${written} writes were acknowledged, and ${lost} of them are lost. ${late} landed after the new start.`,
    );
    const result = {
      token_ms: TOKEN_MS,
      vip_gap_ms: inBedTime(silence.icmp.longestMs),
      service_gap_ms: inBedTime(silence.http.longestMs),
      dual_ms: dualMs,
      old_master: from.id,
      new_master: after.master.id,
      config_version_before: before.configVersion,
      config_version_after: after.configVersion,
      all_nodes_on_new_config: after.configVersion > before.configVersion,
      relocate_after_ms: RELOCATE_AFTER_MS,
      vm_start_ordered_ms: slowest("orderedMs"),
      vm_running_ms: slowest("runningMs"),
      vm_answer_ms: slowest("firstWriteMs"),
      double_starts: results.filter(({ hasRunTwice }) => hasRunTwice).length,
      storage: storage.name,
      lost_writes: lost,
      late_writes: late,
    };
    print(resultText(result, after.master.name));
    return result;
  } catch (error) {
    process.stderr.write(`${await recentLogs(bed)}\n`);
    throw error;
  }
}
