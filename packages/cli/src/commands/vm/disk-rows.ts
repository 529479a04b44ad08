import { printable } from "@quorate/contracts";
import {
  copyProblemOf,
  copyStateText,
  sizeText,
  verificationProblemOf,
  verificationText,
  type VmLine,
} from "@quorate/queries";

type Row = [string, string];

/** The rows of `vm show` for replicated disks. */
export function diskRows(line: VmLine): Row[] {
  if (line.replication === undefined) return [];
  const { disks, copies, port, movingTo, verification } = line.replication;
  const problems = [copyProblemOf(line), verificationProblemOf(line)].filter((problem) => problem !== null);
  const rows = [
    ...disks.map(
      ({ target, sizeBytes }): Row => [
        "replicated",
        `${target}, ${sizeText(sizeBytes)} on each host, replicated over TCP port ${port}`,
      ],
    ),
    ...copies.flatMap((copy): Row[] => [
      [
        "disk copy",
        `on node ${copy.node}: ${copy.state === null ? "unknown, because that host does not report it" : copyStateText(copy)}`,
      ],
      ...copy.paths.map((path, index): Row => ["", `${disks[index]?.target ?? "?"}: ${path}`]),
      ...(copy.failure === undefined ? [] : [["", `error: ${copy.failure}`] as Row]),
    ]),
    ...(movingTo === undefined
      ? []
      : [["disk copy", `a new one is about to be built on node ${movingTo}`] as Row]),
    ...(verification === undefined ? [] : [["verification", verificationText(verification)] as Row]),
    ...problems.flatMap(({ message, remedy }): Row[] => [
      ["degraded", message],
      ["what to do", remedy],
    ]),
  ];
  return rows.map(([name, text]) => [name, printable(text)]);
}
