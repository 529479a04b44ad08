import type {
  PlacementName,
  ReceivedReason,
  VmOrder,
  VmRecord,
  VmReport,
  VmAssignment,
} from "@quorate/contracts";
import {
  type InstanceEnd,
  createVmHostState,
  type SeenInstance,
  type VmHostInput,
  type VmHostState,
  type VmOutcome,
  type VmStep,
} from "../../src/index.ts";
import { checkedStep } from "./checked-step.ts";
import { failed, recordOf } from "./model.ts";

const TOKEN_US = 1_000_000;
const START_US = 100_000_000;
export const OURS: PlacementName = { term: 1, number: 10 };

/** Drives one host's core. Its steps succeed at once, unless their kind is held or set to fail. */
export class HostBench {
  nowUs = START_US;
  wakeAtUs = START_US;
  state: VmHostState;
  steps: { id: number; step: VmStep }[] = [];
  done: VmStep[] = [];
  reports: VmReport[] = [];
  reasons: string[] = [];
  recorded: ReceivedReason[] = [];
  clean: number | null = null;
  /** What the fake hypervisor and kernel report when they are inspected. */
  copies: SeenInstance[] = [];
  ends: Record<string, InstanceEnd> = {};
  open: { vm: string; network: boolean; storage: boolean; remainingUs: number }[] = [];
  /** The timeout of the watchdog that an earlier incarnation left armed. */
  armedUs: number | null = null;
  /** The kinds of step that get no outcome for now. */
  readonly held = new Set<VmStep["kind"]>();
  /** The kinds of step that fail. */
  readonly failing = new Set<VmStep["kind"]>();
  /** Whether the storage lacks this host's key, which a join gives it only while no VM may write. */
  isUnregistered = false;
  /** The result of each VM's probes. A VM that is not named here passes. */
  probes: Record<string, { failure: string; exemption?: string; isUnreachable?: boolean }> = {};
  /** What shows that a VM is being backed up. */
  backup: string | null = null;
  number = 0;
  term = 1;
  clockFailure: string | null = null;

  constructor(records: VmRecord[] = [], incarnation = 1, watchdogUs: number | null = null) {
    const config = {
      node: 1,
      tokenUs: TOKEN_US,
      memoryMib: 1000,
      vcpus: 4,
      shutdownGraceUs: 1_000_000,
      storageSettleUs: 100_000,
      watchdogUs,
      storageTimeoutUs: 30_000_000,
    };
    this.state = createVmHostState(config, { records }, incarnation, this.nowUs);
  }

  input(input: VmHostInput): void {
    const result = checkedStep(this.state, input, this.nowUs);
    this.state = result.state;
    this.wakeAtUs = result.wakeAtUs;
    this.clean = result.state.cleanUnderTerm;
    this.reasons.push(...result.reasons.map(({ code }) => code));
    this.recorded.push(...result.reasons);
    for (const effect of result.effects) {
      if (effect.kind === "report")
        this.reports.push({ records: result.state.savedRecords, ...effect.report });
      else this.steps.push(effect);
    }
  }

  /** Advances the clock, with a grant every T/10, and completes the steps that are ordered. */
  run(us: number, grants: "lease" | "none" | "out" = "lease"): void {
    const endUs = this.nowUs + us;
    while (this.nowUs < endUs) {
      this.nowUs += 10_000;
      if (grants !== "none" && this.nowUs % 100_000 === 0) this.grant(grants);
      this.input({ kind: "tick" });
      this.answerAll();
    }
  }

  /** Sends a grant. One for a host that is out carries the view that removed it. */
  grant(kind: "lease" | "out"): void {
    const nodeLeaseEndUs = kind === "lease" ? this.nowUs + 990_000 : 0;
    const grant = {
      stampUs: this.nowUs,
      term: this.term,
      view: { term: this.term, number: kind === "out" ? 2 : 1 },
      nodeLeaseEndUs,
      out: kind === "out",
    };
    this.input({ kind: "grant", grant });
    this.answerAll();
  }

  assign(orders: VmOrder[], change: Partial<VmAssignment> = {}): void {
    this.number += 1;
    const view = { term: this.term, number: 1 };
    const { incarnation } = this.state;
    this.input({
      kind: "statement",
      assignment: {
        term: this.term,
        view,
        number: this.number,
        from: 2,
        to: 1,
        incarnation,
        orders,
        ...change,
      },
    });
    this.answerAll();
  }

  answerAll(): void {
    for (;;) {
      const index = this.steps.findIndex(({ step }) => !this.held.has(step.kind));
      const next = this.steps[index];
      if (next === undefined) return;
      this.steps.splice(index, 1);
      this.done.push(next.step);
      this.input({ kind: "done", id: next.id, outcome: this.#outcome(next.step) });
    }
  }

  #outcome(step: VmStep): VmOutcome {
    if (this.failing.has(step.kind)) return failed("TOOL_FAILED");
    switch (step.kind) {
      case "inspect-instances":
        return { kind: "instances-seen", instances: this.copies, ends: this.ends };
      case "inspect-gates":
        return { kind: "gates-seen", open: this.open };
      case "renew-gates":
        return { kind: "renewed", leaseEndUs: step.leaseEndUs };
      case "join-storage":
        this.isUnregistered &&= step.users.some(({ mayWrite }) => mayWrite);
        return {
          kind: "joined",
          blocked: this.isUnregistered ? step.users.map(({ record }) => record.vm) : [],
          failures: [],
        };
      case "adopt-watchdog":
        return this.armedUs === null
          ? { kind: "done" }
          : { kind: "armed", timeoutUs: this.armedUs, isOnTime: true };
      case "probe-guest":
        return { kind: "probed", failure: null, ...this.probes[step.vm] };
      case "check-backup":
        return { kind: "backup-seen", sign: this.backup };
      case "set-clock":
        return { kind: "clock-set", failure: this.clockFailure };
      case "arm-watchdog":
        return { kind: "armed", timeoutUs: step.timeoutUs, isOnTime: true };
      case "start-instance":
      case "resume-instance":
        this.copies = [...this.#others(step.vm), { vm: step.vm, state: "running" }];
        return { kind: "done" };
      case "pause-instance":
        this.copies = [...this.#others(step.vm), { vm: step.vm, state: "paused", held: true }];
        return { kind: "done" };
      case "destroy-instance":
        if (step.isGone !== true) this.copies = this.#others(step.vm);
        return { kind: "done" };
      default:
        return { kind: "done" };
    }
  }

  #others(vm: string) {
    return this.copies.filter((each) => each.vm !== vm);
  }

  kinds(): string[] {
    const inspections: readonly string[] = ["inspect-instances", "inspect-gates", "adopt-watchdog"];
    return this.done.map(({ kind }) => kind).filter((kind) => !inspections.includes(kind));
  }
}

export function run(placement: PlacementName = OURS, waitUs = 0): VmOrder {
  return { kind: "run", vm: "a", placement, record: recordAt(placement), waitUs };
}

export function recordAt(placement: PlacementName): VmRecord {
  return { ...recordOf("a"), placement, revision: 1, released: null };
}

/** Returns a host on which the VM runs under a lease. */
export function running(): HostBench {
  const bench = new HostBench();
  bench.run(1_200_000);
  bench.assign([run()]);
  bench.run(300_000);
  bench.done = [];
  return bench;
}
