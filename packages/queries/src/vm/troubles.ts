/** The sentences about what is wrong with a VM's instance, from its host's report and its record. */
import {
  type DiskDoubt,
  fullDiskText,
  type InstanceReport,
  type NodeId,
  printable,
  quotedForShell,
  replicatedStorage,
  UNGATED_PROCESS_NOTE,
  type VmRecord,
  type VmReport,
} from "@quorate/contracts";
import { conditionNote } from "./conditions.ts";

export function holdNotes({ vm, hold }: VmRecord): string[] {
  if (hold === undefined) return [];
  return [
    `its disks are held for a command on node ${hold.node}. To kill that: quorate vm hold --end ${quotedForShell(vm)}`,
  ];
}

/** Returns a note for each node on which virsh or virt-manager started a VM that should be stopped. */
export function foreignStartNotes(nodes: readonly NodeId[], { vm, wanted }: VmRecord): string[] {
  if (wanted === "running") return [];
  return nodes.map(
    (node) =>
      `it runs on node ${node} although it should be stopped: somebody started it without Quorate. It is left alone, but Quorate cuts it off from network storage. To manage it again, shut it down there (virsh shutdown ${quotedForShell(vm)}) and start it: quorate vm start ${quotedForShell(vm)}`,
  );
}

export function problemsOf(
  reports: readonly VmReport[],
  node: NodeId | null,
  record: VmRecord,
  instance: InstanceReport | undefined,
): string[] {
  const report = reports.find((each) => each.node === node);
  if (report === undefined || record.wanted !== "running") return [];
  const gone = record.storages.filter((storage) => report.storageGone.includes(storage));
  const silent =
    report.hypervisorSilent === true ? [`the hypervisor of node ${report.node} does not answer`] : [];
  // Quorate itself pauses a VM that it switches to replicated disks.
  const isSwitching = report.diskCopies?.some(
    ({ replication, state }) =>
      state === "switching" && record.storages.includes(replicatedStorage(replication)),
  );
  const pause = instance?.held === true && isSwitching !== true ? [pauseText(instance)] : [];
  const condition = instance === undefined ? null : conditionNote(instance);
  const held = condition === null ? pause : [condition];
  const full = instance?.fullDisk === undefined ? [] : [fullDiskText(instance.fullDisk)];
  const times = full.length === 0 ? instance?.relapses : undefined;
  const relapses =
    times === undefined
      ? []
      : [
          `it was found paused ${times} times in a row, as after a disk error. It is resumed automatically, with growing pauses`,
        ];
  const given = (record.started?.given ?? [])
    .filter((device) => device !== UNGATED_PROCESS_NOTE)
    .map(
      (device) =>
        `${device} was attached while it ran, but is missing in its definition: a restart removes it`,
    );
  const storages = gone.map((storage) => `its storage ${storage} does not answer node ${report.node}`);
  const networks = (instance?.cutOff ?? []).map(
    (device) => `it cannot be reached on ${device}: node ${report.node} is cut off there`,
  );
  const queued =
    instance?.queued === true ? ["it waits for other guests there to boot (starts_per_node)"] : [];
  return [
    ...silent,
    ...queued,
    ...networks,
    ...storages,
    ...full,
    ...relapses,
    ...held,
    ...given,
    ...(record.started?.unprepared ?? []).map(unpreparedNote),
    ...(record.started?.removed ?? []),
    ...(instance == null || record.started?.hold !== undefined
      ? []
      : (record.diskDoubts?.disks ?? []).map(mirrorNote)),
  ];
}

export function adoptionNotes(
  reports: readonly VmReport[],
  { node, record }: { node: NodeId; record: VmRecord },
): string[] {
  const report = reports.find((each) => each.node === node);
  if (report === undefined || record.wanted !== "running") return [];
  const name = quotedForShell(record.vm);
  const what = "it runs as a process that libvirt started by itself, which Quorate cannot cut off";
  if (report.migrationBlockers?.some(({ vm }) => vm === record.vm) !== true)
    return [
      `${what}. A live migration or a restart changes that; run on node ${node}: quorate vm adopt ${name}`,
    ];
  return record.gated ? [`${what}. A restart changes that: quorate vm restart ${name}`] : [];
}

function mirrorNote({ target, other }: DiskDoubt): string {
  return `disk ${target} is being mirrored to ${printable(other)}: until that ends, a failover waits for your choice of an image`;
}

export function unpreparedNote(target: string): string {
  return `disk ${target} lacks the settings that a start gives it, so an outage can give the guest I/O errors`;
}

function pauseText({ vm, pausedBy }: InstanceReport): string {
  const restart = `To have it started again: quorate vm stop --wait ${quotedForShell(vm)} && quorate vm start ${quotedForShell(vm)}`;
  if (pausedBy === "panic")
    return `its guest has panicked, and is preserved as its definition says (on_crash). ${restart}`;
  if (pausedBy === "watchdog") return `its guest hung, and its <watchdog> has paused it. ${restart}`;
  return `somebody paused it without Quorate, perhaps for a backup, so it is left alone. To resume it, run on its host: virsh resume ${quotedForShell(vm)}`;
}
