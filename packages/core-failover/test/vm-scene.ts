import type { NodeId } from "@quorate/contracts";
import type { RunningVm } from "../src/index.ts";
import type { Host } from "./vm-model.ts";
import type { Oracle } from "./vm-oracle.ts";

/** What the parts of the machines' world see of it. */
export interface Scene {
  readonly nowUs: number;
  readonly hosts: readonly Host[];
  readonly oracle: Oracle;
  /** Machines that pass by every gate. */
  readonly ungated: ReadonlySet<string>;
  /** By machine: the execution that its disk belongs to. */
  readonly disks: ReadonlyMap<string, number>;
  readonly violations: string[];
  readonly counts: { starts: number; resumes: number };
  readonly random: () => number;
  at(delayUs: number, act: () => void): void;
  say(text: string): void;
  /** The host's process finds out what runs. */
  see(node: NodeId, running: RunningVm): void;
}
