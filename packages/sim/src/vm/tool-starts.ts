import type { VmRecord } from "@quorate/contracts";
import {
  deciderOfStart,
  planToolStart,
  runsHandedBack,
  staleSaveText,
  TOOL_START_WAIT_US,
  type VmsLoop,
} from "@quorate/core-vm";
import type { LoopProcess } from "../processes/loop-process.ts";
import type { Answer } from "../records/commands.ts";
import { afterMs } from "../records/requests.ts";
import { hasReleasedEnded } from "./hypervisor.ts";
import type { HookedStart, VmKernel } from "./kernel.ts";

const POLL_MS = 20;

type RequestStart = (vm: string, onlyByTool: boolean, ended: (answer: Answer) => void) => void;

/** The actuator's side of the start guard, as in services/failover-actuator. The step `start-instance` lets a start go on. */
export class ToolStarts {
  private readonly process: LoopProcess;
  private readonly loop: VmsLoop;
  private readonly kernel: VmKernel;
  private readonly requestStart: RequestStart;

  constructor(process: LoopProcess, loop: VmsLoop, kernel: VmKernel, requestStart: RequestStart) {
    this.process = process;
    this.loop = loop;
    this.kernel = kernel;
    this.requestStart = requestStart;
  }

  /** The hook refuses the starts whose connection ends without an answer. */
  close(): void {
    this.kernel.hooked.clear();
  }

  take(start: HookedStart): void {
    const { loop } = this;
    const { host } = this.process;
    const { vm } = start;
    const stored = loop.inventory.find(vm);
    const decider = stored && deciderOfStart(loop.host, stored, host.localUs());
    if (stored === undefined || decider === "hook" || this.kernel.starts.has(vm)) return this.end(start);
    if (decider === "released") return this.takeReleased(start);
    const hasRun = ["running", "paused"].includes(loop.host.vms[vm]?.instance?.state ?? "");
    const end = hasRun ? (this.kernel.ends.get(vm)?.how ?? null) : null;
    const hasSavedState = host.disk.savedStates.has(vm);
    const facts = {
      stored,
      purpose: start.purpose,
      hasSavedState,
      end,
      obstacle: null,
      hasOtherImages: false,
    };
    const { refusal, onlyByTool, requestsStart } = planToolStart(loop.host, facts, host.localUs());
    if (refusal === null || !onlyByTool) loop.toHost({ kind: "tool-start", vm, onlyByTool });
    if (refusal !== null) return this.end(start);
    host.world.countFault("vm-tool-start-taken");
    const awaitPlacement = () => {
      start.isDecided = true;
      this.waitUntil(start, () => loop.inventory.find(vm)?.node !== host.id);
    };
    if (!requestsStart) return awaitPlacement();
    this.requestStart(vm, onlyByTool, (answer) =>
      answer === "committed" ? awaitPlacement() : this.end(start),
    );
  }

  /** Continues once a start that waits has been refused, or a quorum has stored what it needs. */
  whenDecided(record: VmRecord, proceed: () => void): void {
    const start = this.kernel.hooked.get(record.vm);
    if (start?.isDecided === false)
      return afterMs(this.process, POLL_MS, () => this.whenDecided(record, proceed));
    const hasSavedState = this.process.host.disk.savedStates.has(record.vm);
    if (start !== undefined && staleSaveText(record, hasSavedState) !== null) this.end(start);
    proceed();
  }

  private takeReleased(start: HookedStart): void {
    const { loop } = this;
    const { vm } = start;
    const isEarly = loop.host.instancesSeenAtUs === null;
    if (!isEarly && hasReleasedEnded(this.process.host, vm))
      loop.toHost({ kind: "tool-wait", vm, how: "shut-down" });
    this.waitUntil(start, () => isEarly || !runsHandedBack(loop.host.vms[vm]?.saved), start.startPlain);
  }

  private waitUntil(start: HookedStart, isOver: () => boolean, proceed = () => {}): void {
    const { host } = this.process;
    const endUs = host.nowUs() + TOOL_START_WAIT_US;
    const poll = (): void => {
      if (this.kernel.hooked.get(start.vm) !== start) return;
      if (!isOver() && host.nowUs() < endUs) return afterMs(this.process, POLL_MS, poll);
      this.end(start);
      if (isOver()) proceed();
    };
    poll();
  }

  private end(start: HookedStart): void {
    if (this.kernel.hooked.get(start.vm) !== start) return;
    this.kernel.hooked.delete(start.vm);
    this.loop.toHost({ kind: "tool-done", vm: start.vm });
  }
}
