/** Measures writes through QEMU's block layer, on the path that a VM's disk takes and on that path without Quorate. */
import { bedError } from "../cluster.ts";
import type { EmulatedHost } from "../emulated-host.ts";
import type { StorageBed } from "../storage-bed.ts";
import { type Figure, median } from "./figure.ts";
import { installIdleVms } from "../idle-vms.ts";

const PATTERNS = [
  { name: "1 MiB", kib: 1024, count: 192 },
  { name: "4 KiB", kib: 4, count: 1000 },
];
type Pattern = (typeof PATTERNS)[number];

const NFS_SHARE = 0.8;
/** "As without Quorate" allows for the noise between runs. */
const SAN_SHARE = 0.95;

/** The two mounts take turns, so that a slow minute of the computer affects both. */
export async function measureNfsThroughput(bed: StorageBed, count: number): Promise<Figure[]> {
  const [host] = bed.hosts;
  const [definition] = await installIdleVms(bed, host, ["mounted"]);
  await host.run(`quorate vm define ${definition} --node ${host.id}`);
  const disk = await host.run("virsh domblklist mounted | grep -o '/run/quorate-storage/.*'");
  const [plain, gated] = ["/srv/vms/plain.raw", disk.trim().replace("mounted.raw", "gated.raw")];
  await bed.server.run("cd /srv/vms; for file in plain gated; do head -c 64M /dev/zero > $file.raw; done");
  const figures = [];
  for (const pattern of PATTERNS) {
    const [baseline, samples]: [number[], number[]] = [[], []];
    while (samples.length < count) {
      baseline.push(await mibPerSecond(host, plain, pattern));
      samples.push(await mibPerSecond(host, gated, pattern));
    }
    const target = { atLeast: NFS_SHARE * median(baseline) };
    figures.push(
      { what: `nfs, ${pattern.name} writes, the host's mount: MiB/s`, samples: baseline },
      { what: `nfs, ${pattern.name} writes, a VM's mount: MiB/s`, samples, target },
    );
  }
  await host.run("quorate vm forget mounted");
  return figures;
}

/** This stops Quorate for good, because the hosts would restore the reservation. */
export async function measureSanThroughput(bed: StorageBed, count: number): Promise<Figure[]> {
  // The first host may be busy with the VMs of an earlier part.
  const [, host] = bed.hosts;
  const volume = "/dev/vms/bench";
  await host.run("lvcreate --yes --zero n --size 64M --name bench vms");
  const series = async () => {
    const samples = PATTERNS.map((): number[] => []);
    for (let round = 0; round < count; round += 1)
      for (const [index, pattern] of PATTERNS.entries())
        samples[index]?.push(await mibPerSecond(host, volume, pattern));
    return samples;
  };
  const path = `path=$(lsblk --inverse --noheadings --list --paths --output NAME ${volume} | tail -n 1)`;
  await host.run(`${path}; sg_persist --read-reservation $path | grep 'all registrants'`);
  const reserved = await series();
  await Promise.all(bed.hosts.map((each) => each.run("systemctl kill --signal=STOP quorate")));
  await host.run(`${path}; sg_persist --out --register-ignore --param-sark=1 $path
sg_persist --out --clear --param-rk=1 $path`);
  const free = await series();
  return PATTERNS.flatMap(({ name }, index) => {
    const [baseline = [], samples = []] = [free[index], reserved[index]];
    const target = { atLeast: SAN_SHARE * median(baseline) };
    return [
      { what: `san, ${name} writes, without Quorate: MiB/s`, samples: baseline },
      { what: `san, ${name} writes, with Quorate: MiB/s`, samples, target },
    ];
  });
}

async function mibPerSecond(host: EmulatedHost, path: string, { kib, count }: Pattern): Promise<number> {
  const printed = await host.run(
    `qemu-img bench -w -f raw -t none -i native -d 8 -s ${kib}k -c ${count} ${path}`,
  );
  const seconds = /completed in ([\d.]+) seconds/.exec(printed)?.[1];
  if (seconds === undefined) throw bedError(`qemu-img bench printed: ${printed}`);
  return (kib * count) / 1024 / Number(seconds);
}
