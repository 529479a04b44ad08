/** Measures replicated disks: their failover, the stall when their peer dies, and many on one host. */
import { poll } from "../../processes.ts";
import { bedError, TOKEN_MS, untilWhole } from "../cluster.ts";
import { clockOf, readDecisions } from "../decisions.ts";
import { MIGRATION, PEER_CUT } from "../disturbances.ts";
import { type EmulatedHost, LIMIT_MS } from "../emulated-host.ts";
import { survive } from "../failover.ts";
import { CUT, withQuickReadmission } from "../faults.ts";
import { installIdleVms } from "../idle-vms.ts";
import { printProgress } from "../progress.ts";
import type { StorageBed } from "../storage-bed.ts";
import { NBD, REPLICATED } from "../storage-kinds.ts";
import { WriterVm } from "../writer-vm.ts";
import { type Figure, median } from "./figure.ts";
import { availableMib, BATCH, compare, startDurationMs } from "./many-vms.ts";
import { ALLOWANCE_MS, timeFailovers, timeFailoversOf } from "./start-time.ts";

const IMAGES = "/var/lib/libvirt/images";
const STALL_TOKENS = 3;
const MANY = 30;

export async function measureReplicatedFailover(bed: StorageBed, count: number): Promise<Figure[]> {
  const baseline = await timeFailovers(bed, NBD, count);
  const vm = new WriterVm(
    bed,
    { ...REPLICATED, diskBytes: (count + 3) * 4 * 1024 ** 2 },
    { hasAppArmor: false },
  );
  await vm.start((await untilWhole(bed)).master);
  const start = await timeFailoversOf(bed, vm, count);
  const stall = async () => (await survive(bed, [vm], PEER_CUT)).map(({ stalledMs }) => stalledMs);
  const [ofSlave, ofMaster]: [number[], number[]] = [[], []];
  while (ofSlave.length < count) {
    ofSlave.push(...(await stall()));
    // The VM's host must then win an election before it can commit.
    await survive(bed, [vm], MIGRATION);
    ofMaster.push(...(await stall()));
  }
  await vm.forget();
  const target = { atMost: STALL_TOKENS * TOKEN_MS };
  return [
    baseline,
    { ...start, target: { atMost: median(baseline.samples) + ALLOWANCE_MS } },
    { what: "replicated: longest wait for a write when the peer dies, ms", samples: ofSlave, target },
    { what: "replicated: the same when that peer was the master, ms", samples: ofMaster, target },
  ];
}

/** It leaves its VMs running. */
export async function measureManyReplicated(bed: StorageBed): Promise<Figure[]> {
  const { master: host } = await untilWhole(bed);
  const names = Array.from({ length: MANY }, (_, index) => `copied${index + 1}`);
  const files = await installIdleVms(bed, host, names, { holder: host, directory: IMAGES });
  const [times, memory]: [number[], number[]] = [[], []];
  for (let from = 0; from < MANY; from += BATCH) {
    const batch = names.slice(from, from + BATCH);
    const beforeMib = await availableMib(host);
    await host.run(`quorate vm define ${files.slice(from, from + BATCH).join(" ")} --node ${host.id} --stopped
quorate vm replicate ${batch.join(" ")} --yes; for vm in ${batch.join(" ")}; do quorate vm start $vm; done`);
    times.push((await startDurationMs(host, batch)) / BATCH);
    memory.push((beforeMib - (await availableMib(host))) / BATCH);
    printProgress(`${from + BATCH} replicated VMs run`);
  }
  await untilWhole(bed);
  const peer = bed.other(host);
  const alone = await timesAfter(host, "DISKS_ALONE", names, () => CUT.begin(bed, peer));
  const current = await timesAfter(host, "DISKS_REPLICATED", names, () =>
    withQuickReadmission(CUT).end(bed, peer, []),
  );
  return [
    ...compare("replicated, start, ms", times),
    ...compare("replicated, host memory, MiB", memory),
    { what: `${MANY} VMs: the peer's death to the commit that each goes on alone, ms`, samples: alone },
    { what: `${MANY} VMs: its return to two current copies, ms`, samples: current },
  ];
}

/** Acts, and returns how much later the host has logged this code for each VM. */
async function timesAfter(
  host: EmulatedHost,
  code: string,
  names: readonly string[],
  act: () => unknown,
): Promise<number[]> {
  const clockMs = await clockOf(host);
  await act();
  const read = async () => {
    const timeOf = await readDecisions(host, clockMs);
    const times = names.flatMap((name) => timeOf(code, name) ?? []);
    return times.length < names.length ? null : times;
  };
  const times = await poll(read, LIMIT_MS, 5000);
  if (times === null) throw bedError(`${host.name} has not logged ${code} for every VM`);
  return times;
}
