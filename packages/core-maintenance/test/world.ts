/** A cluster in steps of one second. Hosts read their orders late, masters change, and requests are lost. */
import type { HostMaintenance, Maintenance, NodeId } from "@quorate/contracts";
import { seededRandom } from "@quorate/testing";
import {
  type ClusterView,
  type DriverState,
  endRun,
  hostOrder,
  isOver,
  planReboot,
  type RebootEffect,
  type RebootRequest,
  stepReboot,
  type VmsView,
} from "../src/index.ts";

interface Host {
  readonly node: NodeId;
  boot: number;
  isUp: boolean;
  drainedUntilMs: number | null;
  own: HostMaintenance;
  /** What it has read, and not yet acted on. */
  inbox: { runs: Maintenance; view: ClusterView } | null;
}

interface Vm {
  readonly vm: string;
  node: NodeId;
  isMoving: boolean;
  isLocal?: boolean;
  /** The hosts that have room for its local disks. */
  fitsOn?: NodeId[];
  /** Its guest never shuts down, so its host does not reboot. */
  ignoresShutdown?: boolean;
  isAsked?: boolean;
  /** The memory of a VM that never comes up. */
  downWithMib?: number;
  drainedFrom?: NodeId;
  failedAtMs?: number;
}

const BOOTED: HostMaintenance = {
  runs: [],
  isGoingDown: false,
  isReplacingProcesses: false,
  needsReboot: false,
  cannotReboot: null,
  cannotUpdate: null,
  update: null,
  failure: null,
  waits: null,
};

export class World {
  readonly random: () => number;
  readonly hosts: Host[];
  readonly vms: Vm[];
  readonly rebooted: NodeId[] = [];
  readonly violations: string[] = [];
  readonly faults = new Set<"update" | "migration" | "return" | "guest" | "boot" | "witness">();
  runs: Maintenance = { reboot: null, shutdown: null };
  master = 1;
  isConfigCommitted = true;
  #nowMs = 0;
  #driver: DriverState | null = null;
  #resyncs = 0;
  #timers: { atMs: number; act: () => void }[] = [];

  constructor(seed: number, size = 3) {
    this.random = seededRandom(seed);
    this.hosts = Array.from({ length: size }, (_, index) => ({
      node: index + 1,
      boot: 0,
      isUp: true,
      drainedUntilMs: null,
      own: BOOTED,
      inbox: null,
    }));
    this.vms = this.hosts.flatMap(({ node }) =>
      ["a", "b"].map((name) => ({ vm: name + node, node, isMoving: false })),
    );
  }

  host(node: NodeId): Host {
    const host = this.hosts[node - 1];
    if (host === undefined) throw new Error(`no node ${node}`);
    return host;
  }

  get isIdle(): boolean {
    return this.runs.reboot === null || isOver(this.runs.reboot);
  }

  /** Returns the refusal, if there is one. */
  begin(more: Partial<RebootRequest> = {}): string | null {
    const request = {
      id: `run${this.#nowMs}`,
      nodes: "all",
      update: false,
      ifNeeded: false,
      ...more,
    } as const;
    const vms = new Map(this.hosts.map(({ node }) => [node, this.#plannedView(node, more.leavesLocal)]));
    const plan = planReboot(request, this.runs.reboot, this.#view(), vms);
    if ("refusal" in plan) return plan.refusal;
    this.runs = { ...this.runs, reboot: plan.run ?? this.runs.reboot };
    return null;
  }

  cancel(): void {
    const run = this.runs.reboot;
    if (run?.end === null) this.runs = { ...this.runs, reboot: endRun(run, "cancelled", "", this.#nowMs) };
  }

  elect(node: NodeId): void {
    [this.master, this.#driver] = [node, null];
  }

  /** It boots again, and its replicated copies then resync. */
  takeDown(host: Host): void {
    if (!host.isUp) return;
    Object.assign(host, { isUp: false, own: BOOTED, inbox: null, boot: host.boot + 1 });
    if (this.faults.has("boot")) return;
    this.#within(40, () => {
      host.isUp = true;
      this.#resyncs += 1;
      this.#within(60, () => (this.#resyncs -= 1));
    });
  }

  until(isDone: () => boolean): void {
    for (let second = 0; !isDone(); second += 1) {
      if (second > 10_000) throw new Error(`stuck: ${this.#driver?.wait?.text}`);
      this.tick();
    }
  }

  finish() {
    this.until(() => this.isIdle);
    return this.runs.reboot?.end;
  }

  tick(): void {
    this.#nowMs += 1000;
    const due = this.#timers.filter(({ atMs }) => atMs <= this.#nowMs);
    this.#timers = this.#timers.filter((timer) => !due.includes(timer));
    for (const { act } of due) act();
    const up = this.hosts.filter(({ isUp }) => isUp);
    if (2 * up.length <= this.hosts.length) return;
    if (!this.host(this.master).isUp) this.elect(up[0]?.node ?? 1);
    for (const host of up) if (this.random() < 0.2) this.#obey(host);
    const target = up.find(({ drainedUntilMs, own }) => drainedUntilMs === null && !own.isGoingDown);
    for (const vm of this.vms)
      if (target && this.host(vm.node).drainedUntilMs !== null) this.#move(vm, target.node);
    const run = this.runs.reboot;
    if (run === null || isOver(run)) return;
    const input = { run, view: this.#view(), vms: this.#vmsView(run.step.node), refusal: null };
    const { state, effect } = stepReboot(this.#driver, input, this.#nowMs);
    this.#driver = state;
    if (effect !== null && this.random() < 0.8) this.#perform(effect);
  }

  #within(seconds: number, act: () => void): void {
    this.#timers.push({ atMs: this.#nowMs + this.random() * seconds * 1000, act });
  }

  #perform(effect: RebootEffect): void {
    if (effect.kind === "drain") this.host(effect.node).drainedUntilMs = effect.untilMs;
    if (effect.kind === "hand-over") this.elect(effect.to);
    if (effect.kind === "move")
      for (const vm of this.vms) if (vm.vm === effect.move.vm) this.#move(vm, effect.move.to);
    if (effect.kind === "move-disks")
      for (const vm of this.vms) {
        const to = effect.hosts.find((node) => vm.fitsOn?.includes(node));
        if (vm.vm === effect.vm && to !== undefined) this.#move(vm, to, true);
      }
    if (effect.kind !== "commit") return;
    const { step, end, interrupts } = effect.run;
    this.runs = { ...this.runs, reboot: effect.run };
    if (end !== null || step.phase !== "reboot") return;
    if (this.#resyncs > 0) this.violations.push("a reboot was ordered during a resync");
    if (step.node === this.master) this.violations.push("the master was ordered to reboot");
    if (this.vms.some(({ vm, node }) => node === step.node && !interrupts.includes(vm)))
      this.violations.push("a VM was left behind");
  }

  #move(vm: Vm, to: NodeId, withDisks = false): void {
    if (vm.isMoving || (vm.isLocal === true && !withDisks)) return;
    vm.isMoving = true;
    const result = this.faults.has("migration")
      ? { failedAtMs: this.#nowMs }
      : { node: to, drainedFrom: withDisks ? undefined : vm.node };
    this.#within(5, () => Object.assign(vm, result, { isMoving: false }));
  }

  #obey(host: Host): void {
    const { inbox, node, boot } = host;
    host.inbox = inbox === null ? { runs: this.runs, view: this.#view() } : null;
    if (inbox === null) return;
    const run = inbox.runs.reboot?.id ?? "";
    const order = hostOrder(inbox.runs, { node, bootId: String(boot) }, inbox.view);
    const report = (change: Partial<HostMaintenance>) => {
      if (host.boot === boot) host.own = { ...host.own, ...change };
    };
    report({ runs: [run] });
    if (order === "update" && host.own.update?.run !== run) {
      report({ update: { run, state: "running" } });
      this.#within(20, () =>
        report({ update: { run, state: this.faults.has("update") ? "failed" : "done" } }),
      );
    }
    if (order !== "reboot" || host.own.isGoingDown) return;
    const left = this.vms.find((vm) => vm.node === node && vm.ignoresShutdown === true);
    if (left !== undefined) return void (left.isAsked = true);
    if (this.hosts.some((other) => other.own.isGoingDown || !(other.node in inbox.view.boots)))
      this.violations.push("a second host was taken down");
    if (host.own.update?.state === "running") this.violations.push("an update was cut short");
    report({ isGoingDown: true });
    this.rebooted.push(node);
    this.#within(60, () => host.boot === boot && this.takeDown(host));
  }

  #view(): ClusterView {
    const up = this.hosts.filter(({ isUp }) => isUp);
    return {
      wallMs: this.#nowMs,
      master: this.master,
      boots: Object.fromEntries(up.map(({ node, boot }) => [node, String(boot)])),
      hosts: this.hosts.map(({ node, isUp, own, drainedUntilMs }) => ({
        node,
        drainedUntilMs,
        own: isUp ? own : null,
        fault: null,
        masterWithout:
          2 * (up.length - 1) > this.hosts.length
            ? (up.find((other) => other.node !== node)?.node ?? null)
            : null,
      })),
      lacksWitness: this.faults.has("witness"),
      isDisarmed: false,
      isConfigCommitted: this.isConfigCommitted,
    };
  }

  /** The command line adds the moves with disks to the master's forecast. */
  #plannedView(node: NodeId, leavesLocal = false): VmsView {
    const view = this.#vmsView(node);
    const leaving = view.leaving.map((each) =>
      each.disksTo === undefined || leavesLocal ? each : { ...each, how: "live" as const, dataMib: 1 },
    );
    return { ...view, leaving };
  }

  #vmsView(to: NodeId): VmsView {
    const load = { before: 0, after: 0 };
    const away = this.vms
      .filter(({ drainedFrom }) => drainedFrom === to)
      .map(({ vm, node }) => ({
        vm,
        from: node,
        to,
        why: "no bridge",
        isRefusedByHost: this.faults.has("return"),
        fromPercent: load,
        toPercent: load,
      }));
    return {
      leaving: this.vms
        .filter(({ node }) => node === to)
        .map(({ vm, isLocal, fitsOn }) => ({
          ...{ vm, how: isLocal === true ? "stop" : "live", why: "" },
          disksTo: fitsOn?.filter((node) => node !== to),
        })),
      vms: this.vms.map(({ vm, node, isMoving, failedAtMs, downWithMib, isAsked }) => ({
        stopping: isAsked === true ? {} : undefined,
        vm,
        node,
        state: isMoving ? "moving" : downWithMib === undefined ? "up" : "down",
        blocked: null,
        isBackedUp: false,
        memoryMib: downWithMib ?? 1024,
        mayStayAway: false,
        moveFailure: failedAtMs === undefined ? null : { why: "refused", agoMs: this.#nowMs - failedAtMs },
      })),
      copyProblems: this.#resyncs > 0 ? [{ message: "A copy resyncs.", isResyncing: true }] : [],
      returning:
        this.faults.has("return") || this.faults.has("guest")
          ? { moves: [], stays: away }
          : { moves: away, stays: [] },
    };
  }
}
