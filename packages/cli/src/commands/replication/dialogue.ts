/** What the commands for replicated disks share: the bus, their output, and the confirmation. */
import { setTimeout as delay } from "node:timers/promises";
import { type NodeId, printable, QuorateError, stoppedAt } from "@quorate/contracts";
import { fetchNamedVms, type NodeDirs, type VmLine, vmLines } from "@quorate/queries";
import type { Bus } from "@quorate/runtime";
import type { CommandResult, Output } from "../../output.ts";
import { confirm as confirmPlan } from "../../prompt.ts";
import { lineOf, withVms } from "../vm/vms.ts";

export interface Dialogue {
  readonly bus: Bus;
  readonly nodeId: NodeId;
  /** Prints nothing with `--json`. */
  print(lines: readonly string[]): void;
  /** Shows what will happen to the VM. Throws QuorateError USAGE unless the administrator agrees. */
  confirm(vm: string, lines: readonly string[]): Promise<void>;
  nowMs(): number;
  sleep(ms: number): Promise<void>;
}

type DialogueOptions = NodeDirs & { json?: boolean; yes?: boolean };

export function withDialogue(
  options: DialogueOptions,
  output: Output,
  act: (dialogue: Dialogue) => Promise<CommandResult>,
): Promise<CommandResult> {
  return withVms(options, (bus) => act(dialogueOver(bus, options, output)));
}

export function dialogueOver(bus: Bus, options: DialogueOptions, output: Output): Dialogue {
  return {
    bus,
    nodeId: bus.nodeId,
    print(lines) {
      if (options.json !== true && lines.length > 0) output.write(linesText(lines));
    },
    confirm: (vm, lines) => confirmPlan(output, options, linesText(lines), `Nothing was done to ${vm}.`),
    nowMs: () => performance.now(),
    sleep: (ms) => delay(ms),
  };
}

export function linesText(lines: readonly string[]): string {
  return printable(lines.map((line) => `${line}\n`).join(""));
}

/** The result may lack the lines of other VMs. */
export async function fetchLines({ bus, nodeId }: Dialogue, names: readonly string[]): Promise<VmLine[]> {
  const { own, master } = await fetchNamedVms(bus, nodeId, names);
  return vmLines(own, master);
}

/** Acts on one VM after the other, and stops at the first error. A misspelt name is found before any is changed. */
export async function forEachVm<Result>(
  dialogue: Dialogue,
  names: readonly string[],
  act: (vm: string) => Promise<Result>,
): Promise<Result[]> {
  const lines = await fetchLines(dialogue, names);
  const vms = [...new Set(names.map((name) => lineOf(lines, name).vm))];
  const results: Result[] = [];
  for (const vm of vms) {
    try {
      results.push(await act(vm));
    } catch (error) {
      if (!(error instanceof QuorateError) || vms.length === 1) throw error;
      throw stoppedAt(error, vms, vm);
    }
  }
  return results;
}

/** Returns the VM's line, unless that is unknown at present. A service that has just restarted knows no VM yet. */
export function lineIn(lines: readonly VmLine[] | null, vm: string): VmLine | undefined {
  return lines?.find((line) => line.vm === vm);
}
