/** The choice that a VM with a disk in doubt waits for, as the master offers it and a command takes it (ADR 109). */
import { QuorateError } from "../errors/errors.ts";
import { printable, quotedForShell } from "../util/printable.ts";
import type { DiskDoubt } from "./disk-doubts.ts";
import type { VmRecord } from "./record.ts";

/** The doubts that keep the VM from starting. */
export function doubtsOf({ diskDoubts, definition }: VmRecord): readonly DiskDoubt[] {
  return diskDoubts?.definition === definition ? diskDoubts.disks : [];
}

export function doubtsText(vm: string, doubts: readonly DiskDoubt[]): string {
  return `${vm} waits, because it may lose data if it starts from the wrong image. ${doubts.map(causeOf).join(" ")} ${choicesText(vm, doubts)}`;
}

/** How to end the doubts of a VM that is off. Those from an earlier definition are judged again by a start. */
export function doubtsRemedy(record: VmRecord): string {
  const doubts = doubtsOf(record);
  return doubts.length === 0
    ? `Start it, so that its host checks the images: quorate vm start ${quotedForShell(record.vm)}`
    : `${doubts.map(causeOf).join(" ")} ${choicesText(record.vm, doubts)}`;
}

/** For a command that would drop the doubts of a VM that is off. Throws QuorateError. */
export function refuseInDoubt(record: VmRecord): void {
  if (record.diskDoubts === undefined) return;
  const message = `It is in doubt which image has the newest data of ${record.vm}. Settle that first.`;
  throw new QuorateError("UNSAFE", message, doubtsRemedy(record));
}

function causeOf({ target, cause, stored, other }: DiskDoubt): string {
  const [from, to] = [printable(stored), printable(other)];
  if (cause === "snapshot") return `Its disk ${target} is ${from}, but the overlay ${to} has newer data.`;
  return cause === "merge"
    ? `Its disk ${target} is ${from}, which was being merged into ${to}, or has been.`
    : `Its disk ${target} is ${from}, which was being copied to ${to}.`;
}

function choicesText(vm: string, doubts: readonly DiskDoubt[]): string {
  const command = (side: "stored" | "other") =>
    [`quorate vm start ${quotedForShell(vm)}`, ...doubts.map((each) => quotedForShell(each[side]))].join(
      " --image ",
    );
  const conditions = doubts.map(({ cause }) =>
    cause === "snapshot" ? "that is a snapshot of this VM" : "the job had switched over (pivoted)",
  );
  return `If ${[...new Set(conditions)].join(" and ")}: ${command("other")} ; if not: ${command("stored")}`;
}

/** Returns the doubts whose other image was chosen. Throws QuorateError unless `images` has one for each disk. */
export function switchedBy(record: VmRecord, images: readonly string[]): DiskDoubt[] {
  const { vm } = record;
  const doubts = doubtsOf(record);
  if (doubts.length === 0 || record.wanted === "undefined") {
    const hint = `Leave out --image: quorate vm start ${quotedForShell(vm)}`;
    throw new QuorateError("USAGE", `No image of ${vm} is in doubt. Nothing was changed.`, hint);
  }
  const hasOne = ({ stored, other }: DiskDoubt) => images.includes(stored) !== images.includes(other);
  if (images.length !== doubts.length || !doubts.every(hasOne)) {
    const message = `Name one of the two images of each disk in doubt. ${doubts.map(causeOf).join(" ")}`;
    throw new QuorateError("USAGE", message, choicesText(vm, doubts));
  }
  return doubts.filter(({ other }) => images.includes(other));
}
