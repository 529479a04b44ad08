/** Judges from one answer whether a VM has reached the state that a command asked for. */
import {
  healthText,
  stateText,
  stopNotes,
  type VmKnowledge,
  type VmLine,
  VmStates,
  isReady,
} from "@quorate/queries";

export type Wanted = "running" | "stopped";

/** Returns a function that says, in a line that names the VM, why it is not as wanted yet, or null if it is. */
export function waitReasons({ own, master }: VmKnowledge, wanted: Wanted): (line: VmLine) => string | null {
  if (master === null) return ({ vm }) => `${vm}: no master answers, so its state is unknown`;
  const states = new VmStates(own, master);
  const instances = master.reports.flatMap((report) => (states.isCurrent(report) ? report.copies : []));
  const withInstance = new Set(instances.flatMap(({ vm, state }) => (state === "ended" ? [] : vm)));
  const restarting = new Set(
    master.table.flatMap(({ vm, isRestarting }) => (isRestarting === true ? vm : [])),
  );
  // The record on a full disk still names its host, although the master has taken the VM from it.
  const isUnsavedRelease = ({ vm, node }: VmLine) =>
    master.reports.some((report) => report.node === node && report.unsavedReleases?.includes(vm) === true) &&
    master.table.some((entry) => entry.vm === vm && entry.owner === null);
  return (line) => {
    if (line.wanted !== wanted) return `${line.vm}: its wanted state is ${line.wanted}`;
    if (wanted === "running" && restarting.has(line.vm)) return `${line.vm}: it is being restarted`;
    // While it has an owner, a start may still be under way there.
    const hasNoOwner = line.node === null || isUnsavedRelease(line);
    const isOff = line.state === "stopped" && hasNoOwner && !withInstance.has(line.vm);
    if (wanted === "running" ? isReady(line) : isOff) return null;
    const note = stopNotes(line, line.stopping)[0] ?? line.troubles[0] ?? progressText(line, wanted);
    return line.blocked ?? `${line.vm}: ${note}`;
  };
}

function progressText(line: VmLine, wanted: Wanted): string {
  const { state, node } = line;
  if (wanted === "stopped" && (state === "stopped" || state === "ended"))
    return "its host has not released it yet";
  if (wanted === "stopped" && state === "down")
    return `it is down with node ${node}, which has to return and confirm the stop`;
  if (wanted === "stopped" && state === "running" && node !== null) return `it still runs on node ${node}`;
  const health = wanted === "running" ? healthText(line) : null;
  return `its state is ${stateText(state)}${node === null ? "" : ` on node ${node}`}${health === null ? "" : `, and its health is ${health}`}`;
}
