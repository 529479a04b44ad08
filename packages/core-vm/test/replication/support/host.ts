/** A host: its kernel, and the process that runs the core. */
import type { CopyReport, NodeId, ReceivedReason } from "@quorate/contracts";
import { copyReports } from "../../../src/replication/report.ts";
import {
  type CopyStep,
  createReplicationState,
  type ReplicationOutcome,
  type ReplicationState,
  type ReplicationStep,
} from "../../../src/replication/state.ts";
import { type ReplicationInput, stepReplication } from "../../../src/replication/step.ts";
import { Drbd } from "./drbd.ts";
import { inspect, perform, prepareShutdown, REPLICATION } from "./shell.ts";
import type { Store } from "./store.ts";
import type { Surroundings } from "./volume.ts";

const TOKEN_US = 1_000_000;
export const FAILED: ReplicationOutcome = {
  kind: "failed",
  error: { code: "TOOL_FAILED", message: "The step failed.", hint: "" },
};

export interface Cluster extends Surroundings {
  readonly store: Store;
  readonly hosts: readonly Host[];
  /** The VM core, which shares the process. */
  readonly vm: {
    useOn(host: Host): Extract<ReplicationInput, { kind: "uses" }>["uses"][string];
    advance(host: Host): void;
  };
}

export class Host {
  isOn = true;
  /** Null while the process is down. */
  state: ReplicationState | null = null;
  /** The work that waits for a frozen process. Null unless it is frozen. */
  frozen: (() => void)[] | null = null;
  /** It is cut off from the quorum. Its replication link is a separate matter. */
  isIsolated = false;
  report: CopyReport | undefined;
  /** Other hosts keep this when the process ends. */
  lastReported: readonly CopyReport[] = [];
  readonly reasons: ReceivedReason[] = [];
  readonly counts = { steps: 0, inspections: 0 };
  readonly node: NodeId;
  readonly drbd: Drbd;
  readonly #world: Cluster;
  #boot = 0;
  #incarnation = 0;
  #wakeAtUs = 0;
  #isNotified = false;
  #reportText = "";
  /** When the last step that was ordered can no longer take effect. */
  #idleAtUs = 0;
  /** When the last report to each other host arrives. Reports do not overtake each other. */
  readonly #reportedAtUs = new Map<NodeId, number>();

  constructor(world: Cluster, node: NodeId) {
    this.#world = world;
    this.node = node;
    this.drbd = new Drbd(world, node, () => this.#notify());
  }

  get isInView(): boolean {
    return this.state !== null && this.frozen === null && !this.isIsolated;
  }

  start(): void {
    const { sim, store } = this.#world;
    if (!this.isOn || this.state !== null) return;
    this.state = createReplicationState({ node: this.node, tokenUs: TOKEN_US });
    this.take({ kind: "tick" });
    if (!sim.fault(0.4)) return this.rejoin();
    for (const delayUs of [sim.delayUs(), sim.betweenUs(100, 1500)])
      this.#later(delayUs, () => this.take({ kind: "records", records: [store.staleRecord()] }));
    this.#later(sim.betweenUs(500, 5000), () => this.rejoin());
  }

  crash(): void {
    Object.assign(this, { state: null, frozen: null, report: undefined });
    this.#incarnation += 1;
    this.#wakeAtUs = 0;
    this.#isNotified = false;
    this.#reportText = "";
    this.sendReport();
  }

  shutDown(): void {
    prepareShutdown(this.drbd);
    this.powerOff();
  }

  /** An older Quorate does not mark a secondary that has lost its cache. */
  powerOff({ marksCache = true } = {}): void {
    this.isOn = false;
    this.#boot += 1;
    this.crash();
    if (this.drbd.opener !== null) this.drbd.opener.isAlive = false;
    this.drbd.noteFailuresBeforePowerCut();
    if (marksCache) this.drbd.noteCacheBeforePowerCut();
    Object.assign(this.drbd, { stamp: null, isResuming: false });
    for (const file of this.#world.data.filesOn(this.node)) file.loseCache(this.#world.sim);
    this.drbd.forget();
  }

  thaw(): void {
    const waiting = this.frozen ?? [];
    this.frozen = null;
    for (const act of waiting) act();
    this.rejoin();
  }

  /** Catches up on the record and the reports. */
  rejoin(): void {
    this.fetchRecord();
    for (const host of this.#world.hosts) host.sendReport();
  }

  fetchRecord(): void {
    const record = this.#world.store.latest;
    if (!this.isIsolated)
      this.#later(this.#world.sim.delayUs(), () => this.take({ kind: "records", records: [record] }));
  }

  sendReport(): void {
    const { sim, hosts } = this.#world;
    for (const host of hosts) {
      if (host === this) continue;
      const copies = this.isInView && !host.isIsolated && this.report !== undefined ? [this.report] : [];
      const atUs = Math.max(this.#reportedAtUs.get(host.node) ?? 0, sim.nowUs + sim.delayUs());
      this.#reportedAtUs.set(host.node, atUs);
      host.#later(atUs - sim.nowUs, () => host.take({ kind: "peer", node: this.node, copies }));
    }
  }

  take(input: ReplicationInput): void {
    if (this.state === null || this.frozen !== null) return;
    // The lease is checked first, so a process that wakes up late orders nothing more as the owner.
    this.updateUse();
    this.#step(input);
    this.updateUse();
    this.#world.vm.advance(this);
  }

  updateUse(): void {
    const facts = this.state?.copies[REPLICATION];
    const use = this.#world.vm.useOn(this);
    if (facts === undefined || facts.use === use || this.frozen !== null) return;
    this.#world.sim.log?.push(`${this.#world.sim.time} host ${this.node} use ${use}`);
    this.#step({ kind: "uses", uses: { [REPLICATION]: use } });
  }

  #step(input: ReplicationInput): void {
    const { sim } = this.#world;
    if (this.state === null) return;
    const { state, effects, reasons, wakeAtUs } = stepReplication(this.state, input, sim.nowUs);
    this.state = state;
    this.reasons.push(...reasons);
    for (const { id, step } of effects) this.#order(id, step);
    if (wakeAtUs < Number.MAX_SAFE_INTEGER && (this.#wakeAtUs <= sim.nowUs || wakeAtUs < this.#wakeAtUs)) {
      this.#wakeAtUs = wakeAtUs;
      this.#later(wakeAtUs - sim.nowUs, () => {
        if (this.#wakeAtUs === wakeAtUs) this.take({ kind: "tick" });
      });
    }
    this.lastReported = copyReports(state);
    [this.report] = this.lastReported;
    const text = JSON.stringify(this.report ?? null);
    if (text === this.#reportText) return;
    this.#reportText = text;
    this.sendReport();
  }

  /** Runs `act` in this incarnation of the process, once that is not frozen. */
  #later(delayUs: number, act: () => void): void {
    const incarnation = this.#incarnation;
    if (this.state === null) return;
    this.#world.sim.after(delayUs, () => {
      if (incarnation !== this.#incarnation) return;
      if (this.frozen === null) act();
      else this.frozen.push(act);
    });
  }

  #notify(): void {
    const { sim } = this.#world;
    if (this.state === null || this.#isNotified || sim.fault(0.05)) return;
    this.#isNotified = true;
    this.#later(sim.delayUs(), () => {
      this.#isNotified = false;
      this.take({ kind: "changed" });
    });
  }

  #order(id: number, step: ReplicationStep): void {
    const { sim } = this.#world;
    const [boot, incarnation] = [this.#boot, this.#incarnation];
    const answer = (outcome: ReplicationOutcome) => {
      if (incarnation === this.#incarnation)
        this.#later(sim.delayUs(), () => this.take({ kind: "done", id, outcome }));
    };
    const delayUs = sim.delayUs();
    this.counts[step.kind === "inspect" ? "inspections" : "steps"] += 1;
    if (step.kind === "inspect") {
      const waitUs = this.state?.hasInspected === true ? 0 : Math.max(0, this.#idleAtUs - sim.nowUs);
      return this.#later(waitUs + delayUs, () =>
        answer(sim.fault(0.01) ? FAILED : { kind: "seen", copies: inspect(this.drbd) }),
      );
    }
    sim.log?.push(
      `${sim.time} host ${this.node} orders ${step.kind} in epoch ${this.state?.copies[step.id]?.record?.epoch}`,
    );
    if (step.kind === "commit") return this.#later(delayUs, () => this.#commit(step, answer));
    const act = () => {
      const isDone = !sim.fault(0.01) && perform(this.drbd, step);
      sim.log?.push(`${sim.time} host ${this.node} ${step.kind} ${isDone ? "done" : "failed"}`);
      answer(isDone && !sim.fault(0.01) ? { kind: "done" } : FAILED);
    };
    // Either the process has yet to start the command, or the command already runs and outlives the process.
    if (sim.chance(0.5)) return this.#later(delayUs, act);
    this.#idleAtUs = sim.nowUs + delayUs;
    sim.after(delayUs, () => {
      if (boot === this.#boot) act();
    });
  }

  #commit(
    { before, record }: CopyStep & { kind: "commit" },
    answer: (outcome: ReplicationOutcome) => void,
  ): void {
    const { sim, store } = this.#world;
    if (store.withheld !== null) {
      store.withheld.push(() => store.commit(before, record));
      return answer(FAILED);
    }
    if (this.isIsolated || store.outages > 0 || sim.fault(0.05)) {
      if (sim.chance(0.2)) sim.after(sim.betweenUs(1, 8000), () => store.commit(before, record));
      return answer(FAILED);
    }
    if (store.commit(before, record)) return answer({ kind: "done" });
    answer({ kind: "conflict" });
    this.fetchRecord();
  }
}
