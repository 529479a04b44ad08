/** Measures replicated disks: their failover, the stall when their peer dies, their throughput, and many on one host. */
import { poll } from "../../processes.ts";
import { bedError, TOKEN_MS, untilWhole } from "../cluster.ts";
import { readDecisions } from "../decisions.ts";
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
import { mibPerSecond, PATTERNS } from "./throughput.ts";

const IMAGES = "/var/lib/libvirt/images";
const STALL_TOKENS = 3;
const DRBD_SHARE = 0.95;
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

/** The three disks take turns, so that a slow minute of the computer affects all. */
export async function measureReplicatedThroughput(bed: StorageBed, count: number): Promise<Figure[]> {
  const [host] = bed.hosts;
  const [definition] = await installIdleVms(bed, host, ["fast"], {
    holder: host,
    directory: IMAGES,
    size: "64M",
  });
  await host.run(`for name in fast plain; do head -c 64M /dev/zero > ${IMAGES}/$name.raw; done
quorate vm define ${definition} --node ${host.id}; quorate vm replicate fast --yes`);
  const device = (await host.run("virsh domblklist fast | grep -o '/dev/quorate/.*'")).trim();
  const paths = [`${IMAGES}/plain.raw`, await setUpDrbdByHand(bed), device];
  const figures = [];
  for (const pattern of PATTERNS) {
    const series = paths.map((): number[] => []);
    for (let round = 0; round < count; round += 1)
      for (const [index, path] of paths.entries())
        series[index]?.push(await mibPerSecond(host, path, pattern));
    const [plain = [], byHand = [], samples = []] = series;
    const writes = `${pattern.name} writes`;
    figures.push(
      { what: `${writes}, an unreplicated file: MiB/s`, samples: plain },
      { what: `${writes}, DRBD by hand: MiB/s`, samples: byHand },
      {
        what: `${writes}, replicated by Quorate: MiB/s`,
        samples,
        target: { atLeast: DRBD_SHARE * median(byHand) },
      },
      {
        what: `${writes}, its ratio to the unreplicated file`,
        samples: samples.map((each, index) => each / (plain[index] ?? 0)),
      },
    );
  }
  await host.run("quorate vm forget fast");
  return figures;
}

/** It has DRBD's defaults, on the same kind of files. Returns the device. */
async function setUpDrbdByHand({ hosts }: StorageBed): Promise<string> {
  const on = hosts.map(({ name, address }) => `on ${name} { address ${address}:7789; }`).join(" ");
  const resource = `resource hand { device minor 0; disk /dev/loop50; meta-disk /dev/loop51; ${on} }`;
  const script = `cd ${IMAGES}; head -c 64M /dev/zero > hand.raw; head -c 2M /dev/zero > hand.meta
losetup --direct-io=on /dev/loop50 hand.raw; losetup --direct-io=on /dev/loop51 hand.meta
echo '${resource}' > /etc/drbd.d/hand.res
sed -i 's/usage-count yes/usage-count no/' /etc/drbd.d/global_common.conf
drbdadm create-md --force hand; drbdadm up hand; drbdadm wait-connect hand`;
  await Promise.all(hosts.map((host) => host.run(script)));
  await hosts[0].run("drbdadm new-current-uuid --clear-bitmap hand/0; drbdadm primary hand");
  return "/dev/drbd0";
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
  const clockMs = Number(await host.run("date +%s%3N"));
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
