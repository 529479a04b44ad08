/** Measures pausing on a host with so many VMs that pausing them one by one would take noticeable time. */
import { chmodSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { defineGuests, readVms } from "../guest/managed-vms.ts";
import { DEFINITION_DIRECTORY, tinyDomainXml } from "../guest/guests.ts";
import { hostDir } from "../host.ts";
import { waitUntil } from "../processes.ts";
import { FULL_VIEW_LIMIT_MS } from "./bench-lab.ts";
import type { VmBench } from "./vm-bench.ts";
import type { Sample } from "./results.ts";
import { latenessOf } from "./stalled-samples.ts";

const COUNT = 20;
const DISK_BYTES = 64 * 1024;
const POLL_MS = 500;
const PAUSE_LIMIT_MS = 30_000;

export async function takeManyPaused(bench: VmBench, round: number): Promise<Sample> {
  const master = await bench.master();
  const hosts = [master, ...bench.othersOf(master)];
  const host = hosts[round % hosts.length] ?? master;
  const names = Array.from({ length: COUNT }, (_, index) => `tiny${index + 1}`);
  writeDefinitions(bench, host, names);
  await defineGuests(bench.lab, host, [host], FULL_VIEW_LIMIT_MS, names);
  const isRunning = async () => {
    const vms = (await readVms(bench.lab, host)) ?? [];
    return vms.filter(({ state, node }) => state === "running" && node === host).length === COUNT;
  };
  if (!(await waitUntil(isRunning, FULL_VIEW_LIMIT_MS, POLL_MS)))
    throw bench.error(`the ${COUNT} VMs do not all run on node-${host}`);
  await bench.waitForFullView();
  const view = bench.observer.observe();
  const fromMs = Date.now();
  const lastMs = await bench.pauseByPartition(host, names, PAUSE_LIMIT_MS);
  if (lastMs === null) throw bench.error(`not all of ${COUNT} VMs on node-${host} were paused`);
  const values = { paused_ms: lastMs - fromMs, ...latenessOf(bench.finish(view)) };
  return bench.sample(`${COUNT} VMs on node-${host}`, values);
}

function writeDefinitions(bench: VmBench, host: number, names: readonly string[]): void {
  const directory = join(
    hostDir(bench.lab.record(), host),
    "etc",
    DEFINITION_DIRECTORY.split("/").at(-1) ?? "",
  );
  mkdirSync(directory, { recursive: true });
  for (const [index, name] of names.entries()) {
    writeFileSync(join(directory, `${name}.xml`), tinyDomainXml(name, index));
    const disk = join(directory, `${name}.raw`);
    writeFileSync(disk, Buffer.alloc(DISK_BYTES));
    // QEMU runs as an unprivileged user.
    chmodSync(disk, 0o666);
  }
}
