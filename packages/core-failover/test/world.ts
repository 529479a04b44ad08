import {
  type ClusterIp,
  EVENTS,
  type GrantMessage,
  receivedCode,
  type ReportMessage,
} from "@quorate/contracts";
import {
  compareGrantNames,
  createFailoverState,
  type FailoverConfig,
  type FailoverEvent,
  type FailoverInput,
  type FailoverState,
  type GrantName,
  type Step,
  type StepOutcome,
  step,
} from "../src/index.ts";
import type { OrderedStep } from "@quorate/core-step";
import { RoutingTables } from "./routing-tables.ts";

export const VIP: ClusterIp = { address: "10.0.0.100", family: 4, device: "vmbr0", prefixLength: 24 };
export const VIP6: ClusterIp = { address: "fd00::100", family: 6, device: "vmbr0", prefixLength: 64 };

export const CONFIG: FailoverConfig = {
  nodeId: 4,
  tokenUs: 1_000_000,
  clusterIps: [VIP, VIP6],
  ports: [1500],
  service: { identity: "manager", startTimeoutUs: 10_000_000, stopTimeoutUs: 2_000_000 },
  otherHost: null,
  disarmed: false,
};

/** Throws, as the real publisher does, if the event does not match its schema in the registry. */
export function mustBeRegistered({ name, old, new: now, reason }: FailoverEvent): void {
  const { code, message, facts } = reason;
  EVENTS.failover[name].data.parse({ old, new: now, reason: code, message, facts: facts ?? {} });
}

interface Operation {
  atUs: number;
  order: number;
  run(): void;
}

interface GateJob {
  id: number;
  step: Step;
  overtaken: boolean;
}

/** A fake host for the core to act on: a kernel, files and one service, with delays for each step and each outcome. */
export class World {
  nowUs = 5_000_000;
  config: FailoverConfig = CONFIG;
  state: FailoverState;
  report: ReportMessage | null = null;
  wakeAtUs = 0;
  alive = true;
  /** The persisted close, which survives restarts. */
  closedOnDisk: GrantName | null = null;
  readonly disk = new Map<string, { term: number; node: number }>();
  tables = false;
  loaded: ClusterIp[] = [];
  readonly open = new Map<string, number>();
  readonly interface = new Map<string, { untilUs: number; device: string }>();
  carrier: "up" | "down" | "missing" = "up";
  service: "stopped" | "running" | "failed" = "stopped";
  serviceAnswers = true;
  /** How long the service takes to stop. */
  stopTakesUs = 0;
  foreign = false;
  pingTargetAnswers = true;
  readonly routing = new RoutingTables();
  otherIsOn = true;
  /** The kinds of step that currently fail. */
  readonly broken = new Set<Step["kind"]>();
  /** Every grant that reached the core, for checking the invariants. */
  readonly delivered: GrantMessage[] = [];
  readonly log: Step[] = [];
  /** The names of all events, oldest first. */
  readonly events: string[] = [];
  readonly violations: string[] = [];
  /** Returns the delay of the next operation, in microseconds. */
  delayUs: () => number = () => 500;
  #queue: Operation[] = [];
  #order = 0;
  #gateJobs: GateJob[] = [];
  #gateBusy = false;
  #generation = 0;

  constructor() {
    this.state = createFailoverState(this.config, this.nowUs, null);
    this.input({ kind: "tick" });
  }

  /** Models SIGKILL and a new process. Steps that were in flight may or may not take effect. */
  restart(): void {
    this.#generation += 1;
    this.#gateJobs = [];
    this.#gateBusy = false;
    this.alive = true;
    this.state = createFailoverState(this.config, this.nowUs, this.closedOnDisk);
    this.input({ kind: "tick" });
  }

  input(input: FailoverInput): void {
    if (!this.alive) return;
    if (input.kind === "grant") this.delivered.push(input.grant);
    const result = step(this.state, input, this.nowUs);
    this.state = result.state;
    const { report = null } = result.state.last ?? {};
    this.report = report === null ? null : { ...report, stampUs: this.nowUs };
    this.wakeAtUs = result.wakeAtUs;
    if (this.report !== null) this.#checkReport(this.report);
    for (const effect of result.effects) {
      if (effect.kind === "step") this.#start(effect);
      else {
        mustBeRegistered(effect.event);
        this.events.push(effect.event.name);
      }
    }
    this.check();
  }

  /** Advances the clock to `untilUs`, and calls the core whenever it asked to be woken. */
  runUntil(untilUs: number): void {
    for (let iterations = 0; ; iterations++) {
      if (iterations > 20_000) throw new Error(`busy loop: ${JSON.stringify(this.log.slice(-6))}`);
      const next = this.#queue.reduce<Operation | undefined>(
        (best, each) =>
          best === undefined || each.atUs < best.atUs || (each.atUs === best.atUs && each.order < best.order)
            ? each
            : best,
        undefined,
      );
      const wakeAtUs = this.alive ? this.wakeAtUs : Number.MAX_SAFE_INTEGER;
      const atUs = Math.min(next?.atUs ?? Number.MAX_SAFE_INTEGER, wakeAtUs);
      if (atUs > untilUs) break;
      this.nowUs = Math.max(this.nowUs, atUs);
      if (next !== undefined && next.atUs <= wakeAtUs) {
        this.#queue = this.#queue.filter((each) => each !== next);
        next.run();
      } else {
        this.input({ kind: "tick" });
      }
      this.check();
    }
    this.nowUs = Math.max(this.nowUs, untilUs);
  }

  run(durationUs: number): void {
    this.runUntil(this.nowUs + durationUs);
  }

  /** Stalls Quorate's processes while the kernel keeps running. */
  freeze(durationUs: number): void {
    this.nowUs += durationUs;
    this.check();
  }

  isOpen(address: string): boolean {
    return (this.open.get(address) ?? 0) > this.nowUs;
  }

  answers(address: string): boolean {
    return this.interface.has(address) && (!this.tables || this.isOpen(address));
  }

  /** Checks the invariants that must hold at every instant. */
  check(): void {
    for (const [address, { untilUs }] of this.interface)
      if (untilUs <= this.nowUs) this.interface.delete(address);
    const confirmed = this.report?.shutConfirmed ?? null;
    const newest = this.delivered.findLast((grant) => compareGrantNames(grant, confirmed) > 0);
    for (const [address] of this.open) {
      if (!this.isOpen(address) || !this.tables) continue;
      if (confirmed !== null && newest === undefined)
        this.violations.push(`open after confirmed close: ${address}`);
    }
  }

  #checkReport(report: ReportMessage): void {
    const { shutConfirmed: closeConfirmed } = report;
    if (closeConfirmed === null) return;
    if (compareGrantNames(this.closedOnDisk, closeConfirmed) < 0) {
      this.violations.push("confirmed before persisted");
    }
  }

  #later(run: () => void, moreUs = 0): void {
    this.#order += 1;
    this.#queue.push({ atUs: this.nowUs + this.delayUs() + moreUs, order: this.#order, run });
  }

  #answer(id: number, outcome: StepOutcome): void {
    const generation = this.#generation;
    this.#later(() => {
      if (generation === this.#generation) this.input({ kind: "done", id, outcome });
    });
  }

  #start(issued: OrderedStep<Step>): void {
    const { id, step: what } = issued;
    this.log.push(what);
    this.#evaluateOrder(what);
    switch (what.kind) {
      case "load-gate":
      case "renew-gate":
      case "prepare-gate":
      case "shut-gate":
      case "inspect-gate":
        if (what.kind === "load-gate" || what.kind === "shut-gate") {
          for (const job of this.#gateJobs) job.overtaken = true;
        }
        this.#gateJobs.push({ id, step: what, overtaken: false });
        this.#nextGateJob();
        return;
      default: {
        const generation = this.#generation;
        const routesUs = what.kind === "change-routes" ? this.routing.takesUs : 0;
        // The process writes files itself, so those steps end with it. An external tool may still finish its step.
        const own = ["persist-closed", "write-file", "remove-file"].includes(what.kind);
        this.#later(
          () => {
            if (own && generation !== this.#generation) return;
            const outcome = this.#carryOut(what);
            if (generation === this.#generation) this.#answer(id, outcome);
          },
          what.kind === "stop-service" ? this.stopTakesUs : routesUs,
        );
      }
    }
  }

  /** Runs the gate's jobs one at a time. A renewal is two transactions with a clock reading in between. */
  #nextGateJob(): void {
    const job = this.#gateJobs[0];
    if (job === undefined || this.#gateBusy) return;
    this.#gateBusy = true;
    const generation = this.#generation;
    const permittedUs = this.nowUs;
    this.#later(() => {
      const outcome = this.#carryOutGate(job, permittedUs);
      if (generation !== this.#generation) return;
      this.#gateBusy = false;
      this.#gateJobs.shift();
      this.#answer(job.id, outcome);
      this.#nextGateJob();
    });
  }

  #failure(kind: Step["kind"]): StepOutcome {
    return { kind: "failed", error: { code: "TOOL_FAILED", message: `${kind} is broken`, hint: "mend it" } };
  }

  #carryOutGate(job: GateJob, permittedUs: number): StepOutcome {
    const what = job.step;
    const brokenNow = this.broken.has(what.kind);
    switch (what.kind) {
      case "load-gate":
        if (brokenNow) return this.#failure(what.kind);
        if (!this.tables || JSON.stringify(this.loaded) !== JSON.stringify(what.ips)) this.open.clear();
        this.tables = true;
        this.loaded = what.ips;
        return { kind: "done" };
      case "renew-gate":
        if (job.overtaken) return { kind: "refused", refusal: "overtaken", message: "overtaken" };
        if (!this.tables) return { kind: "refused", refusal: "not-loaded", message: "no table" };
        if (brokenNow) return { kind: "refused", refusal: "tool-failed", message: "broken" };
        if (this.nowUs - permittedUs > what.permitUs) {
          return { kind: "refused", refusal: "permit-expired", message: "too late" };
        }
        this.open.clear();
        for (const address of what.addresses) this.#openUntil(address, what.leaseEndUs);
        if (this.nowUs >= what.leaseEndUs) {
          this.open.clear();
          return { kind: "refused", refusal: "lease-passed", message: "too late" };
        }
        return { kind: "renewed", leaseEndUs: what.leaseEndUs };
      case "prepare-gate":
        return brokenNow ? this.#failure(what.kind) : { kind: "done" };
      case "shut-gate":
        if (brokenNow) return { kind: "shut-unconfirmed", message: "broken" };
        if (!this.tables) return { kind: "shut-unconfirmed", message: "no table" };
        this.open.clear();
        return { kind: "shut-confirmed" };
      default: {
        if (brokenNow) return this.#failure(what.kind);
        const open = [...this.open]
          .filter(([, untilUs]) => untilUs > this.nowUs)
          .map(([address, untilUs]) => ({ address, remainingUs: untilUs - this.nowUs }));
        return {
          kind: "gate-seen",
          intact: this.tables,
          differences: this.tables ? [] : ["no table"],
          open,
          holdsRawFrames: true,
        };
      }
    }
  }

  #openUntil(address: string, untilUs: number): void {
    this.open.set(address, untilUs);
    const lease = Math.max(
      0,
      ...this.delivered.map((grant) => (grant.role === "master" ? grant.masterLeaseEndUs : 0)),
    );
    if (untilUs > lease) this.violations.push(`opened for longer than any lease: ${address}`);
  }

  /** Checks the invariants that must hold when a step is ordered. */
  #evaluateOrder(what: Step): void {
    const newest = this.state.grant;
    switch (what.kind) {
      case "renew-gate": {
        const lease = newest !== null && newest.role === "master" && !newest.close;
        const valid =
          lease && newest.masterLeaseEndUs > this.nowUs && what.leaseEndUs <= newest.masterLeaseEndUs;
        if (!valid) this.violations.push("renewal without a valid lease");
        const closed = this.delivered.some(
          (grant) =>
            grant.close &&
            newest !== null &&
            compareGrantNames(grant, newest) >= 0 &&
            this.#wasAccepted(grant),
        );
        if (closed) this.violations.push("renewal after a close");
        return;
      }
      case "add-address":
        if (this.state.gate.tables !== "intact") this.violations.push("address added without tables");
        return;
      case "remove-address": {
        const excused =
          this.broken.has("shut-gate") ||
          // If closing the gate has already failed during this release, the address is removed anyway.
          this.state.failedSteps["gate-shut/shut-gate"] !== undefined ||
          this.broken.has("load-gate") ||
          !this.tables ||
          this.foreign;
        // A node that is not master may remove an address only behind a closed gate. A master may remove it to add it
        // again.
        const holding = this.state.holding !== null;
        if (!excused && !holding && this.isOpen(what.ip.address))
          this.violations.push("address went before the gate");
        return;
      }
      default:
        return;
    }
  }

  #wasAccepted(grant: GrantMessage): boolean {
    return this.state.closed !== null && compareGrantNames(grant, this.state.closed) <= 0;
  }

  /** The kernel reports every address change, including the core's own. */
  #notifyChange(address: string, change: "added" | "removed"): void {
    this.#later(() => this.input({ kind: "changed", what: "address", address, change }));
  }

  #carryOut(what: Step): StepOutcome {
    if (this.broken.has(what.kind)) return this.#failure(what.kind);
    const missing: StepOutcome = {
      kind: "failed",
      error: { code: "INTERFACE_MISSING", message: "no vmbr0", hint: "make it" },
    };
    switch (what.kind) {
      case "persist-closed":
        this.closedOnDisk = what.closed;
        return { kind: "done" };
      case "add-address":
      case "refresh-address":
        if (this.carrier === "missing") return missing;
        this.interface.set(what.ip.address, {
          untilUs: this.nowUs + what.validSeconds * 1_000_000,
          device: what.ip.device,
        });
        this.#notifyChange(what.ip.address, "added");
        return { kind: "done" };
      case "remove-address":
        this.interface.delete(what.ip.address);
        this.#notifyChange(what.ip.address, "removed");
        return { kind: "done" };
      case "inspect-address": {
        const seen = this.interface.get(what.ip.address);
        return {
          kind: "address-seen",
          present: seen?.device === what.ip.device,
          devices: seen === undefined ? [] : [seen.device],
          validSeconds: seen === undefined ? null : Math.ceil((seen.untilUs - this.nowUs) / 1_000_000),
        };
      }
      case "probe-address":
        if (this.carrier === "missing") return missing;
        return { kind: "probed", foreignMac: this.foreign ? "02:00:00:00:00:99" : null };
      case "ask-witness":
        return { kind: "witness-asked", isThere: this.pingTargetAnswers };
      case "change-routes":
        return this.routing.change(what);
      case "ask-power":
        return { kind: "power-seen", isOff: !this.otherIsOn };
      case "cut-power":
        this.otherIsOn = false;
        return { kind: "done" };
      case "announce":
      case "watch-claims":
      case "relocate":
        return { kind: "done" };
      case "inspect-carrier":
        return { kind: "carrier-seen", carrier: this.carrier };
      case "inspect-file": {
        const content = this.disk.get(what.file);
        return {
          kind: "file-seen",
          state: content === undefined ? { kind: "absent" } : { kind: "ours", ...content },
        };
      }
      case "write-file":
        this.disk.set(what.file, { term: what.term, node: what.node });
        return { kind: "done" };
      case "remove-file":
        this.disk.delete(what.file);
        return { kind: "done" };
      case "start-service":
        this.service = "running";
        return { kind: "done" };
      case "stop-service":
        this.service = "stopped";
        return { kind: "done" };
      case "inspect-service":
        return { kind: "service-seen", state: this.service, message: "" };
      case "check-readiness": {
        const ready =
          this.service === "running" &&
          this.serviceAnswers &&
          what.targets.every((t) => this.answers(t.address));
        return { kind: "readiness-seen", ready, message: ready ? "" : "refused" };
      }
      default:
        throw new Error(`a gate's step came here: ${what.kind}`);
    }
  }
}

export interface GrantOptions {
  term?: number;
  generation?: number;
  leaseUs?: number;
  role?: "master" | "slave" | "suspended";
  close?: boolean;
  disarmed?: boolean;
  standing?: boolean;
  ageUs?: number;
  view?: number;
}

export function grantOf(nowUs: number, options: GrantOptions = {}): GrantMessage {
  const role = options.role ?? "master";
  const stampUs = nowUs - (options.ageUs ?? 0);
  const leaseEndUs = stampUs + (options.leaseUs ?? 900_000);
  return {
    stampUs,
    term: options.term ?? 1,
    generation: options.generation ?? 1,
    role,
    standing: options.standing ?? false,
    masterLeaseEndUs: role === "master" ? leaseEndUs : 0,
    nodeLeaseEndUs: role === "suspended" ? 0 : leaseEndUs,
    close: options.close ?? false,
    view: { term: options.term ?? 1, number: options.view ?? 1 },
    disarmed: options.disarmed ?? false,
    reason: { code: receivedCode("TEST"), message: "As the test says." },
  };
}

/** Sends a grant every T/10 for this long, as the quorum-evaluator does. */
export function granting(world: World, durationUs: number, options: GrantOptions = {}): void {
  const endUs = world.nowUs + durationUs;
  while (world.nowUs < endUs) {
    world.input({ kind: "grant", grant: grantOf(world.nowUs, options) });
    world.runUntil(Math.min(world.nowUs + world.config.tokenUs / 10, endUs));
  }
}

export function master(): World {
  const world = new World();
  world.run(50_000);
  granting(world, 1_000_000);
  return world;
}
