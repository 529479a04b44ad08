/** What the hosts' libvirt keeps of managed VMs, for `vm list`, `vm show` and `status`. */
import {
  isAdoptedProcess,
  type Leftover,
  type NodeId,
  type Problem,
  quotedForShell,
  undefineCommand,
  type VmReport,
} from "@quorate/contracts";

type Found = Leftover & { readonly node: NodeId; readonly isNeeded: boolean };

function foundIn(reports: readonly VmReport[]): Found[] {
  return reports.flatMap(({ node, records, leftovers = [] }) =>
    leftovers.map((each) => {
      const isNeeded = records.some((record) => record.vm === each.vm && isAdoptedProcess(record));
      return { ...each, node, isNeeded };
    }),
  );
}

function particularsOf({ autostart, hasSavedState, differences = [] }: Leftover): string[] {
  return [
    ...differences,
    ...(autostart === true ? ["autostart on"] : []),
    ...(hasSavedState === true ? ["a saved state"] : []),
  ];
}

/** The text follows "libvirt". */
function descriptionOf(found: Found): string {
  const particulars = particularsOf(found);
  const kind = found.differences === undefined ? "its own" : "a differing";
  const more = particulars.length === 0 ? "" : ` (${particulars.join(", ")})`;
  return `on node ${found.node} has ${kind} definition of ${found.vm}${more}, which Quorate does not use`;
}

function remedyOf({ vm, handle = vm, node, isNeeded }: Found): string {
  const takeOver = `virsh dumpxml --inactive --security-info ${quotedForShell(handle)} | quorate vm define -`;
  const edit = `If you edited it, take it over on node ${node} (${takeOver}).`;
  return isNeeded
    ? `${edit} Keep it while the VM runs in libvirt's process, whose snapshots and TPM state depend on it.`
    : `${edit} Unless you need its snapshots, remove it there: ${undefineCommand(handle)}`;
}

/** The notes for each VM, by its name. */
export function leftoverNotes(reports: readonly VmReport[]): ReadonlyMap<string, string[]> {
  const notes = new Map<string, string[]>();
  for (const found of foundIn(reports))
    notes.set(found.vm, [
      ...(notes.get(found.vm) ?? []),
      `libvirt ${descriptionOf(found)}. ${remedyOf(found)}`,
    ]);
  return notes;
}

/** A definition that only exists is no problem. One that would start by itself, or holds a lost edit, is. */
export function leftoverProblems(reports: readonly VmReport[]): Problem[] {
  return foundIn(reports)
    .filter((found) => particularsOf(found).length > 0)
    .map((found) => ({
      code: "leftover_definition",
      message: `Libvirt ${descriptionOf(found)}.`,
      facts: { vm: found.vm, node: found.node, remedy: remedyOf(found) },
    }));
}
