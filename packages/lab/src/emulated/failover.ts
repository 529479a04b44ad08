/** Starts the writing VMs on the storage test bed, and takes them through a failover. */
import { waitUntil } from "../processes.ts";
import type { WriteVerdict } from "./block-writer.ts";
import { bedError, type ClusterState, untilWhole } from "./cluster.ts";
import { clockOf, readDecisions } from "./decisions.ts";
import type { Disturbance } from "./disturbances.ts";
import type { DomainPlan } from "./domain-xml.ts";
import { type EmulatedHost, LIMIT_MS } from "./emulated-host.ts";
import type { HostFault } from "./faults.ts";
import { inBedTime } from "./slow-time.ts";
import type { StorageBed } from "./storage-bed.ts";
import type { BedStorage } from "./storage-kinds.ts";
import { type Acknowledgement, WriterVm } from "./writer-vm.ts";

type Print = (line: string) => void;

/** A guest counts as running once it has written this many blocks. */
const SOME_BLOCKS = 2;

/** Sets up each storage, and resolves when a VM on each writes on the master's host. */
export async function startWriters(
  bed: StorageBed,
  storages: readonly BedStorage[],
  plan: Pick<DomainPlan, "hasAppArmor">,
  print: Print,
): Promise<WriterVm[]> {
  for (const storage of storages) await storage.setUp(bed);
  const { master } = await untilWhole(bed);
  const vms = storages.map((storage) => new WriterVm(bed, storage, plan));
  for (const vm of vms) {
    await vm.start(master);
    print(`The VM ${vm.name} writes on ${master.name}.`);
  }
  // A power cut would otherwise undo the set-up, such as the line in /etc/fstab.
  await Promise.all(bed.hosts.map((host) => host.run("sync")));
  return vms;
}

/** The times count from the beginning of the fault, on the test bed's slow clocks. */
export type VmFailover = WriteVerdict & {
  vm: WriterVm;
  /** The master orders the start when `relocate_after` has ended. */
  orderedMs: number;
  runningMs: number;
  firstWriteMs: number;
  /** Whether the old instance was told that a write had succeeded which the new one had not seen. */
  hasRunTwice: boolean;
};

export type Failover = { from: EmulatedHost; to: EmulatedHost; vms: VmFailover[]; after: ClusterState };

/**
 * Fails the host on which the VMs run, waits until they write on the other one, and brings the first back. The disks are
 * checked when it has rejoined and its instances are gone.
 */
export async function failOver(
  bed: StorageBed,
  vms: readonly WriterVm[],
  fault: HostFault,
  print: Print,
): Promise<Failover> {
  const from = hostOf(vms);
  const to = bed.other(from);
  const [fromClockMs, toClockMs] = await Promise.all([clockOf(from), clockOf(to)]);
  const beganMs = Date.now();
  await fault.begin(bed, from);
  print(`${from.name}: ${fault.name}`);
  const started = await Promise.all(
    vms.map(async (vm) => {
      const first = await vm.untilWrites(to, beganMs, SOME_BLOCKS);
      print(`${vm.name} writes on ${to.name}, ${inBedTime(first.atMs - beganMs)} ms after the fault began.`);
      return { vm, first };
    }),
  );
  print(`Bringing ${from.name} back, and waiting until nothing is degraded.`);
  await fault.end(bed, from, vms);
  const after = await untilWhole(bed);
  await untilNoInstance(from, vms);
  print(`${from.name} is back in the cluster.`);
  const endedMs = Date.now();
  // A guest may write long before a busy host has opened its network gate, and has logged that.
  const [onSource, onTarget] = await Promise.all([
    readDecisions(from, fromClockMs),
    readDecisions(to, toClockMs),
  ]);
  const timeOf = (code: string, { name }: WriterVm) => {
    // A host that has only lost its storage remains master, and orders the start itself.
    const ms = onTarget(code, name) ?? (code === "VM_PLACED" ? onSource(code, name) : null);
    if (ms === null) throw bedError(`${code} was not logged for ${name}`);
    return ms;
  };
  const judge = async ({ vm, first }: { vm: WriterVm; first: Acknowledgement }): Promise<VmFailover> => {
    // The old host's return must not have harmed the new instance.
    const { run } = await vm.untilWrites(to, endedMs, SOME_BLOCKS);
    if (run !== first.run) throw bedError(`${vm.name} was restarted when ${from.name} came back`);
    const { lost, late } = await vm.check(run - 1);
    if (vm.storage.isReplicated) await vm.compareCopies(to);
    return {
      ...{ vm, lost, late, firstWriteMs: inBedTime(first.atMs - beganMs) },
      ...{ orderedMs: timeOf("VM_PLACED", vm), runningMs: timeOf("VM_REACHABLE", vm) },
      hasRunTwice: lost.some((one) =>
        late.some((other) => one.run === other.run && one.number === other.number),
      ),
    };
  };
  return { from, to, after, vms: await Promise.all(started.map(judge)) };
}

/** Disturbs the VMs, and waits until the same instances write again. Returns each one's longest wait for a write. */
export async function survive(bed: StorageBed, vms: readonly WriterVm[], disturbance: Disturbance) {
  const before = vms.map(({ acknowledged }) => acknowledged.length - 1);
  const host = await disturbance.run(bed, hostOf(vms), vms);
  await untilWhole(bed);
  const endedMs = Date.now();
  const judge = async (vm: WriterVm, index: number) => {
    await vm.untilWrites(host, endedMs, SOME_BLOCKS);
    const blocks = vm.acknowledged.slice(before[index]);
    if (new Set(blocks.map(({ run }) => run)).size > 1)
      throw bedError(`${vm.name} was restarted by ${disturbance.name}`);
    const waits = blocks.map(({ atMs }, place) => atMs - (blocks[place - 1]?.atMs ?? atMs));
    return { vm, stalledMs: inBedTime(Math.max(...waits)) };
  };
  return await Promise.all(vms.map(judge));
}

export function hostOf(vms: readonly WriterVm[]): EmulatedHost {
  const [host, ...others] = vms.map((vm) => vm.acknowledged.at(-1)?.host);
  if (host === undefined || others.some((other) => other !== host))
    throw bedError("the VMs are not on one host");
  return host;
}

async function untilNoInstance(host: EmulatedHost, vms: readonly WriterVm[]): Promise<void> {
  const names = vms.map(({ name }) => name).join("|");
  const isGone = async () =>
    (await host.try(`pgrep -a qemu-system | grep -E 'guest=(${names}),'`)).code === 1;
  if (!(await waitUntil(isGone, LIMIT_MS, 2000))) throw bedError(`an old instance remains on ${host.name}`);
}
