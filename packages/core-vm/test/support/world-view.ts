import type { NodeId } from "@quorate/contracts";
import type { VmHostInput } from "../../src/index.ts";
import type { Host } from "./model.ts";
import type { Oracle } from "./oracle.ts";

/** The view of `VmWorld` that its helper modules get. */
export interface WorldView {
  readonly nowUs: number;
  readonly hosts: readonly Host[];
  readonly oracle: Oracle;
  /** The VMs that bypass all gates. */
  readonly ungated: ReadonlySet<string>;
  /** For each VM, the execution that its disk currently belongs to. */
  readonly disks: ReadonlyMap<string, number>;
  readonly violations: string[];
  readonly counts: { starts: number; resumes: number };
  readonly random: () => number;
  at(delayUs: number, act: () => void): void;
  trace(text: string): void;
  /** Tells the host's process what a VM really runs with. */
  tell(node: NodeId, input: VmHostInput): void;
}

export function newCounts() {
  return {
    ...{ starts: 0, resumes: 0, moves: 0, assigned: 0, suspends: 0, resets: 0, takeOvers: 0, snapshots: 0 },
    /**
     * `departures` counts orderly host stops, and `cutShort` the guests that were still running when their host went.
     */
    ...{ departures: 0, cutShort: 0 },
  };
}
