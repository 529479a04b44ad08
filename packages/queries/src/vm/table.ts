/** The table of `quorate vm list`. */
import { HostNames } from "@quorate/contracts";
import { tableLines } from "../table-lines.ts";
import type { VmLine } from "./schema.ts";
import { healthText } from "./health.ts";
import { offerNotes } from "./offers.ts";
import { copyProblemOf } from "./copy-problems.ts";
import { replicateNotes } from "./replicate-hint.ts";
import { stateText } from "./state.ts";
import { withoutQuorum } from "./without-quorum.ts";
import { migrationText } from "./migration-text.ts";
import { hostNetworkNotes, noOtherHostNotes, pendingNote, relocatable } from "./notes.ts";

const COLUMNS: readonly { title: string; of: (line: VmLine, hosts: HostNames) => string }[] = [
  { title: "NAME", of: (line: VmLine) => line.vm },
  { title: "NODE", of: (line, hosts) => (line.node === null ? "-" : hosts.short(line.node)) },
  {
    title: "STATE",
    of: ({ movingTo, state }, hosts) =>
      movingTo === null || state === "unknown" ? stateText(state) : `moving to ${hosts.short(movingTo)}`,
  },
  { title: "HEALTH", of: (line: VmLine) => healthText(line) ?? "-" },
  { title: "WANTED", of: (line: VmLine) => line.wanted },
  { title: "PRIO", of: (line: VmLine) => String(line.prio) },
  { title: "MEMORY", of: (line: VmLine) => `${line.memoryMib} MiB` },
  { title: "VCPUS", of: (line: VmLine) => String(line.vcpus) },
  { title: "WITHOUT QUORUM", of: withoutQuorum },
  { title: "RELOCATABLE", of: relocatable },
];

/** The reason of a VM that waits without a current copy describes its copies already. */
function copyNotes(line: VmLine): string[] {
  const isExplained =
    line.blocked !== null && line.replication?.copies.every(({ state }) => state !== "current");
  return isExplained === true ? [] : [copyProblemOf(line)?.message ?? []].flat();
}

export function vmTable(lines: readonly VmLine[], hosts = new HostNames([])): string {
  if (lines.length === 0)
    return "Quorate manages no VMs yet. To see those of libvirt: quorate vm discover. To add a new one: quorate vm define FILE\n";
  const isWatched = lines.some((line) => line.rules?.probe !== undefined || line.health !== undefined);
  const isMixed = lines.some((line) => line.storage === "local" || withoutQuorum(line) === "runs on");
  const columns = COLUMNS.filter(
    ({ title }) => (title !== "HEALTH" || isWatched) && (title !== "WITHOUT QUORUM" || isMixed),
  );
  const rows = [
    columns.map(({ title }) => title),
    ...lines.map((line) => columns.map(({ of }) => of(line, hosts))),
  ];
  const text = tableLines(rows);
  return `${[...text, ...lines.flatMap(notesOn)].join("\n")}\n`;
}

/** The master's reason and a problem of the copies are sentences that name the VM. The other notes get its name. */
function notesOn(line: VmLine): string[] {
  const clauses = [
    ...(line.pending === true ? [pendingNote(line)] : []),
    ...(line.migration === undefined ? [] : [`migrating for ${migrationText(line.migration)}`]),
    ...line.troubles,
    ...line.obstacles,
    ...replicateNotes(line),
    ...hostNetworkNotes(line),
    ...offerNotes(line),
    ...noOtherHostNotes(line),
    ...line.elsewhere.map((note) => `on another host: ${note}`),
  ];
  const sentences = [...(line.blocked === null ? [] : [line.blocked]), ...copyNotes(line)];
  return [...sentences, ...clauses.map((note) => `${line.vm}: ${note}`)];
}
