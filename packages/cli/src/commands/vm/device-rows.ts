import { printable } from "@quorate/contracts";
import {
  type DevicesAnswer,
  DIFFER_AT_NEXT_START,
  diskProtection,
  nicAttachment,
  nicProtection,
  type VmLine,
} from "@quorate/queries";

type Row = [string, string];

/** The rows of `vm show` for disks and NICs. */
export function deviceRows(line: VmLine, { devices, devicesProblem = "" }: DevicesAnswer): Row[] {
  if (devices === null) return [["devices", printable(`unknown: ${devicesProblem}`)]];
  const rows: Row[] = [
    ...devices.disks.flatMap((disk): Row[] => [
      ["disk", `${disk.target}: ${disk.source}${disk.isReadOnly ? ", read-only" : ""}`],
      ["", diskProtection(disk, line).text],
    ]),
    ...devices.nics.flatMap((nic): Row[] => [
      ["nic", `${nic.mac} on ${nicAttachment(nic)}`],
      ["", nicProtection(nic, line).text],
    ]),
    ...(devices.differAtNextStart ? [["devices", DIFFER_AT_NEXT_START] as Row] : []),
  ];
  return rows.map(([name, text]) => [name, printable(text)]);
}
