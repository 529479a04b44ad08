import { printable } from "@quorate/contracts";
import {
  type DevicesAnswer,
  DIFFER_AT_NEXT_START,
  diskProtection,
  nicAttachment,
  nicProtection,
  STORAGE_PROTECTIONS,
  type VmLine,
} from "@quorate/queries";

type Row = [string, string];

/** The rows of `vm show` for disks and NICs. */
export function deviceRows(line: VmLine, { devices, devicesProblem = "" }: DevicesAnswer): Row[] {
  if (devices === null) return [["devices", printable(`unknown: ${devicesProblem}`)]];
  const all = [
    ...devices.disks.map((disk) => ({
      name: disk.target,
      row: ["disk", `${disk.target}: ${disk.source}${disk.isReadOnly ? ", read-only" : ""}`] satisfies Row,
      note: diskProtection(disk, line).text,
    })),
    ...devices.nics.map((nic) => ({
      name: nic.mac,
      row: ["nic", `${nic.mac} on ${nicAttachment(nic)}`] satisfies Row,
      note: nicProtection(nic, line).text,
    })),
  ];
  // Most devices have this note, so it is given once for all of them.
  const usual = STORAGE_PROTECTIONS.lease.text;
  const gated = all.filter(({ note }) => note === usual).map(({ name }) => name);
  const which = gated.length === all.length ? "" : `${gated.join(", ")}: `;
  const rows: Row[] = [
    ...all.flatMap(({ row, note }): Row[] => (note === usual ? [row] : [row, ["", note]])),
    ...(gated.length === 0 ? [] : [["fencing", `${which}${usual}`] satisfies Row]),
    ...(devices.differAtNextStart ? [["devices", DIFFER_AT_NEXT_START] as Row] : []),
  ];
  return rows.map(([name, text]) => [name, printable(text)]);
}
