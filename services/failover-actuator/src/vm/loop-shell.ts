import type {
  LeaseGrace,
  ReceivedReason,
  StepArguments,
  NodeId,
  StoredProofs,
  VmRecord,
} from "@quorate/contracts";
import type {
  VmsDeps,
  RelocatorInput,
  RelocatorState,
  VmHostInput,
  VmHostState,
  VmOutcome,
  VmStep,
} from "@quorate/core-vm";
import { ReportQueue, type InputRecorder, LoopClock, monotonicUs } from "@quorate/runtime";
import { recorderFor } from "./recorder.ts";

export interface VmLoopShellOptions
  extends Pick<VmsDeps, "suspendedUs" | "completeReport" | "publish" | "masterFailed" | "reportChanged"> {
  extensions?: VmsDeps["extensions"];
  commitGrace(grace: LeaseGrace): Promise<void>;
  commitProofs(proofs: StoredProofs, isOptional: boolean): Promise<void>;
  executeStep(step: VmStep): Promise<VmOutcome>;
  loadReplica(): Promise<{ node: NodeId; record: VmRecord }[] | null>;
  switchOff(node: NodeId, isWanted: () => boolean): Promise<string | null>;
  logReason(reason: ReceivedReason): void;
}

/** The shell of the VM loop. It provides the timers and recorders, tracks operations in flight, and defers logging. */
export class VmLoopShell {
  readonly deps: VmsDeps;
  readonly recorders: {
    readonly host: InputRecorder<VmHostState, StepArguments<VmHostInput>>;
    readonly master: InputRecorder<RelocatorState, StepArguments<RelocatorInput>>;
  };
  readonly #clocks = { host: new LoopClock(), master: new LoopClock() };
  readonly #reports = new ReportQueue();
  readonly #inFlight = new Set<Promise<void>>();

  constructor(node: NodeId, options: VmLoopShellOptions) {
    const { suspendedUs, completeReport, publish, masterFailed, reportChanged } = options;
    this.recorders = { host: recorderFor(node, "vm-host"), master: recorderFor(node, "vm-master") };
    this.deps = {
      suspendedUs,
      completeReport,
      publish,
      masterFailed,
      reportChanged,
      recorders: this.recorders,
      extensions: options.extensions,
      nowUs: monotonicUs,
      wakeAfter: (core, delayUs, wake) => this.#clocks[core].wakeAfter(delayUs, wake),
      begin: (step, answer) => this.#track(options.executeStep(step), answer),
      loadReplica: (answer) => this.#track(options.loadReplica(), answer),
      switchOff: (node, isWanted, answer) => this.#track(options.switchOff(node, isWanted), answer),
      commitGrace: (grace) => void options.commitGrace(grace),
      commitProofs: (proofs, isOptional) => void options.commitProofs(proofs, isOptional),
      notify: (reasons) => this.#reports.add(() => reasons.forEach((reason) => options.logReason(reason))),
    };
  }

  /** Stops the timers, and resolves when the operations in flight have completed. */
  async end(): Promise<void> {
    this.#clocks.host.stop();
    this.#clocks.master.stop();
    await Promise.allSettled([...this.#inFlight]);
    this.#reports.flush();
    for (const recorder of Object.values(this.recorders)) recorder.forget();
  }

  #track<Answer>(answered: Promise<Answer>, take: (answer: Answer) => void): void {
    const work = answered.then(take);
    this.#inFlight.add(work);
    void work.finally(() => this.#inFlight.delete(work));
  }
}
