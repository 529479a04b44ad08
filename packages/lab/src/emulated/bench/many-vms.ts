/** Starts 50 VMs on one export and one host, in batches, and compares the last ones with the first. */
import { poll } from "../../processes.ts";
import { bedError } from "../cluster.ts";
import { type EmulatedHost, LIMIT_MS } from "../emulated-host.ts";
import { readDecisions } from "../decisions.ts";
import { printProgress } from "../progress.ts";
import type { StorageBed } from "../storage-bed.ts";
import { type Figure, median } from "./figure.ts";
import { installIdleVms } from "../idle-vms.ts";

const COUNT = 50;
/** More starts at once would outlast libvirt's timeout on an emulated host. */
export const BATCH = 5;
/** The first and the last so many batches are compared. */
const COMPARED = 3;
/** The cost of a VM is constant if the total grows linearly. This allows for the noise between batches. */
const TOLERANCE = 1.25;

export async function measureManyVms(bed: StorageBed): Promise<Figure[]> {
  const [host] = bed.hosts;
  const names = Array.from({ length: COUNT }, (_, index) => `idle${index + 1}`);
  const files = await installIdleVms(bed, host, names);
  const [times, memory]: [number[], number[]] = [[], []];
  for (let from = 0; from < COUNT; from += BATCH) {
    const beforeMib = await availableMib(host);
    await host.run(`quorate vm define ${files.slice(from, from + BATCH).join(" ")} --node ${host.id}`);
    times.push((await startDurationMs(host, names.slice(from, from + BATCH))) / BATCH);
    memory.push((beforeMib - (await availableMib(host))) / BATCH);
    const cost = `${times.at(-1)?.toFixed(0)} ms and ${memory.at(-1)?.toFixed(1)} MiB`;
    printProgress(`${from + BATCH} VMs run: ${cost} for each new one`);
  }
  return [...compare("start, ms", times), ...compare("host memory, MiB", memory)];
}

export function compare(unit: string, batches: readonly number[]): Figure[] {
  const count = batches.length * BATCH;
  const [first, last] = [batches.slice(0, COMPARED), batches.slice(-COMPARED)];
  const target = { atMost: TOLERANCE * median(first) };
  return [
    { what: `each of VMs 1 to ${COMPARED * BATCH}: ${unit}`, samples: first },
    { what: `each of VMs ${count - COMPARED * BATCH + 1} to ${count}: ${unit}`, samples: last, target },
  ];
}

/** Waits until all these VMs run, and returns the time from the first start until then. */
export async function startDurationMs(host: EmulatedHost, names: readonly string[]): Promise<number> {
  const read = async () => {
    const timeOf = await readDecisions(host, 0);
    const timesOf = (code: string) => names.flatMap((name) => timeOf(code, name) ?? []);
    const running = timesOf("VM_REACHABLE");
    return running.length < names.length ? null : Math.max(...running) - Math.min(...timesOf("VM_STARTED"));
  };
  const durationMs = await poll(read, LIMIT_MS, 2000);
  if (durationMs === null) throw bedError(`not all of ${names.join(", ")} run on ${host.name}`);
  return durationMs;
}

export async function availableMib(host: EmulatedHost): Promise<number> {
  return Number(await host.run("awk '/^MemAvailable/ { print $2 / 1024 }' /proc/meminfo"));
}
