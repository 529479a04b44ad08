import { type HostNames, printable } from "@quorate/contracts";
import {
  FENCING_TEXTS,
  reachText,
  someOf,
  type StorageList,
  storageName,
  storageNotes,
} from "@quorate/queries";
import { wrap } from "../../wrap.ts";

const WIDTH = 100;
const GAP = "  ";
/** The column of VMs has room for at least "2000 VMs" and a name or two. */
const VMS_WIDTH_MINIMUM = 18;
const TITLES = ["STORAGE", "KIND", "FENCING", "REACHED BY"];
const PROOF_NOTE = `"${FENCING_TEXTS.proof}": a failover waits for proof that the old host is off. See why: quorate vm list`;

/** Formats the table for 100 columns. A name that is too long for its column gets a line of its own, as in `df`. */
export function storageListText(list: StorageList, hosts: HostNames, isVerbose: boolean): string {
  const legend = list.storages.some(({ fencing }) => fencing === "proof") ? [PROOF_NOTE] : [];
  const notes = [...storageNotes(list, hosts), ...legend].flatMap((note) =>
    wrap(printable(note), WIDTH - GAP.length).map((line, index) => (index === 0 ? line : GAP + line)),
  );
  if (list.storages.length === 0)
    return linesText(list.unreadVms.length === 0 ? ["No managed VM has a disk."] : notes);
  const rows = list.storages.map((line) => ({
    cells: [storageName(line, hosts), line.kind, FENCING_TEXTS[line.fencing], reachText(line, hosts)].map(
      printable,
    ),
    vms: line.vms,
  }));
  const widthOf = (column: number, atMost = WIDTH) =>
    rows.reduce((widest, { cells }) => {
      const length = cells[column]?.length ?? 0;
      return length > atMost ? widest : Math.max(widest, length);
    }, TITLES[column]?.length ?? 0);
  const others = [1, 2, 3].map((column) => widthOf(column));
  const room = WIDTH - others.reduce((sum, width) => sum + width + GAP.length, GAP.length);
  const nameWidth = widthOf(0, room - VMS_WIDTH_MINIMUM);
  const rowText = (cells: readonly string[], last: string) =>
    [...cells.map((cell, column) => cell.padEnd([nameWidth, ...others][column] ?? 0)), last].join(GAP);
  const table = rows.flatMap(({ cells: [name = "", ...rest], vms }) => {
    const last = vmsText(vms, room - nameWidth);
    const row =
      name.length > nameWidth ? [name, rowText(["", ...rest], last)] : [rowText([name, ...rest], last)];
    const all = vms.join(", ");
    const isCut = isVerbose && vms.length > 0 && last !== all;
    return [...row, ...(isCut ? wrap(all, WIDTH - 4).map((line) => `    ${line}`) : [])];
  });
  return linesText([rowText(TITLES, "VMS"), ...table, ...(notes.length === 0 ? [] : ["", ...notes])]);
}

/** Names as many VMs as fit. */
function vmsText(vms: readonly string[], width: number): string {
  if (vms.length === 0) return "-";
  for (let count = Math.min(vms.length, width); count > 0; count -= 1)
    if (someOf(vms, count).length <= width) return someOf(vms, count);
  return vms.length === 1 ? "1 VM" : `${vms.length} VMs`;
}

function linesText(lines: readonly string[]): string {
  return `${lines.join("\n")}\n`;
}
