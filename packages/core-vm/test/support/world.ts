import type { MovePurpose, NodeId, VmRecord } from "@quorate/contracts";
import { seededRandom } from "@quorate/testing";
import {
  createRelocatorState,
  createVmHostState,
  OPEN_POLICY,
  type RelocatorInput,
  stepRelocator,
  stepVmHost,
  type VmHostInput,
  type VmOutcome,
  type VmStep,
} from "../../src/index.ts";
import type { Attachments } from "./attachments.ts";
import { EventQueue } from "./event-queue.ts";
import {
  type Instance,
  delayOf,
  execute,
  failed,
  feed,
  type Host,
  hostConfig,
  NODES,
  openGate,
  relocatorConfig,
} from "./model.ts";
import type { Guests } from "./guests.ts";
import { newHost, reportOf, setPolicy } from "./hosts.ts";
import { checkGates, evaluateOrder, missedDecisions } from "./invariants.ts";
import { Oracle, TOKEN_US } from "./oracle.ts";
import type { Snapshots } from "./snapshots.ts";
import { newCounts } from "./world-view.ts";
import { writeAll } from "./writes.ts";

const WRITE_EVERY_US = 30_000;
/** Simulates three hosts whose VMs use a shared disk, and checks the invariants after every event. */
export class VmWorld {
  nowUs = 10_000_000;
  readonly random: () => number;
  readonly oracle: Oracle;
  readonly hosts: Host[] = [];
  readonly log: string[] = [];
  readonly violations: string[] = [];
  /** For each VM, the execution that its disk currently belongs to. */
  readonly disks = new Map<string, number>();
  readonly counts = newCounts();
  /**
   * The VMs that bypass all gates. If there are any, the world also passes on the heard and fence times that proofs
   * need.
   */
  readonly ungated = new Set<string>();
  /** The hosts that, like released versions, neither report a migration nor read one from a report. */
  readonly released = new Set<NodeId>();
  /** Returns each host's watchdog timeout. */
  readonly watchdogUs: (node: NodeId) => number | null;
  /** The host whose feeds are delayed until its watchdog has almost expired. */
  lateFeeder: NodeId | null = null;
  snapshots: Snapshots | null = null;
  attachments: Attachments | null = null;
  guests: Guests | null = null;
  /** Since when each host has had a lease and a running process without a break. */
  readonly #fitSinceUs = new Map<NodeId, number>();
  lossShare = 0;
  failShare = 0;
  slowShare = 0;
  failsMigrations = false;
  policy = OPEN_POLICY;
  readonly #queue = new EventQueue();
  #cut = new Set<NodeId>();

  constructor(seed: number, watchdogUs: (node: NodeId) => number | null = () => null) {
    this.watchdogUs = watchdogUs;
    this.random = seededRandom(seed);
    this.oracle = new Oracle(NODES, this.random);
    for (const node of NODES) this.hosts.push(newHost(this, node, 1, []));
    for (const host of this.hosts) this.#startProcess(host);
    this.at(0, () => this.#tick());
    this.at(0, () => this.#writeAll());
  }

  at(delayUs: number, act: () => void): void {
    this.#queue.add(this.nowUs + Math.round(delayUs), act);
  }

  run(durationUs: number): void {
    const endUs = this.nowUs + Math.round(durationUs);
    for (let next = this.#queue.takeUntil(endUs); next !== null; next = this.#queue.takeUntil(endUs)) {
      this.nowUs = Math.max(this.nowUs, next.atUs);
      this.#fireWatchdogs();
      next.act();
      checkGates(this);
      if (this.violations.length > 0) return;
    }
    this.nowUs = endUs;
  }

  host(node: NodeId): Host {
    const host = this.hosts.find((each) => each.node === node);
    if (host === undefined) throw new Error(`no host ${node}`);
    return host;
  }

  trace(text: string): void {
    this.log.push(`${((this.nowUs - 10_000_000) / 1_000_000).toFixed(3)} ${text}`);
  }

  connected(one: NodeId, other: NodeId): boolean {
    if (one === other) return true;
    return (
      this.#cut.has(one) === this.#cut.has(other) &&
      this.oracle.stateOf(one).up &&
      this.oracle.stateOf(other).up
    );
  }

  // -- faults -------------------------------------------------------------------------------------------------

  cut(nodes: NodeId[]): void {
    this.trace(`CUT ${nodes.join(",")}`);
    this.#cut = new Set(nodes);
  }

  powerOff(node: NodeId): void {
    const nodeState = this.oracle.stateOf(node);
    if (!nodeState.up) return;
    this.trace(`POWER OFF ${node}`);
    nodeState.up = false;
    nodeState.leaseEndUs = 0;
    const host = this.host(node);
    host.alive = false;
    host.boot += 1;
    host.copies.clear();
    host.gates.clear();
    host.sockets.clear();
    host.inbox = [];
    host.watchdog = null;
  }

  /** Resets every host whose watchdog has expired. The host then boots again. */
  #fireWatchdogs(): void {
    for (const host of this.hosts) {
      if (host.watchdog === null || this.nowUs < host.watchdog.untilUs) continue;
      this.trace(`WATCHDOG ${host.node}`);
      this.counts.resets += 1;
      // A host with a lease and a running process must feed or disarm its watchdog, so its reset is a violation.
      const fitUs = this.nowUs - (this.#fitSinceUs.get(host.node) ?? this.nowUs);
      if (fitUs > host.watchdog.timeoutUs)
        this.violations.push(`RESET of node ${host.node}, fit for ${Math.round(fitUs / 1000)} ms`);
      this.powerOff(host.node);
      this.at(1_000_000 + this.random() * 4_000_000, () => this.powerOn(host.node));
    }
  }

  leave(host: Host, leftUs: number): void {
    this.#vm(host, { kind: "leave", leftUs });
  }

  powerOn(node: NodeId): void {
    const nodeState = this.oracle.stateOf(node);
    if (nodeState.up) return;
    this.trace(`POWER ON ${node}`);
    this.oracle.leaving.delete(node);
    nodeState.up = true;
    nodeState.boot += 1;
    nodeState.out = false;
    const host = this.host(node);
    host.offsetUs = Math.floor(this.random() * 5_000_000) - this.nowUs;
    host.pendingInstanceSteps = 0;
    host.migrating.clear();
    this.#startProcess(host);
  }

  pause(node: NodeId, durationUs: number): void {
    this.trace(`PAUSE ${node} ${Math.round(durationUs / 1000)} ms`);
    const host = this.host(node);
    host.pausedUntilUs = Math.max(host.pausedUntilUs, this.nowUs + durationUs);
    this.at(durationUs + 1, () => this.#drain(host));
  }

  crash(node: NodeId): void {
    const host = this.host(node);
    if (!host.alive) return;
    this.trace(`CRASH ${node}`);
    host.alive = false;
    host.inbox = [];
    // The kernel closes the device, which feeds the watchdog once more.
    if (host.watchdog?.heldBy === host.incarnation) feed(host, this.nowUs);
    const { boot } = host;
    this.at(50_000 + this.random() * 400_000, () => {
      if (host.boot === boot && !host.alive) this.#startProcess(host);
    });
  }

  endInstance(node: NodeId, vm: string): void {
    const host = this.host(node);
    if (!host.copies.delete(vm)) return;
    this.trace(`GUEST ENDS ${vm}@${node}`);
    this.#vm(host, { kind: "changed" });
  }

  /** Breaks the host's watchdog silently, so that it resets nothing any more. */
  loseWatchdog(node: NodeId): void {
    this.trace(`WATCHDOG GONE ${node}`);
    Object.assign(this.host(node), { isWatchdogDead: true, watchdog: null });
  }

  setStorage(node: NodeId, gone: boolean): void {
    this.trace(`STORAGE ${gone ? "GONE" : "BACK"} ${node}`);
    this.host(node).storageGone = gone;
    this.#notifyStorage(this.host(node));
  }

  #notifyStorage(host: Host): void {
    this.#vm(host, { kind: "storage", gone: host.storageGone ? ["san"] : [] });
    this.#vm(host, { kind: "unserved", vms: host.storageGone ? [...this.disks.keys()] : [] });
  }

  define(node: NodeId, record: Omit<VmRecord, "placement" | "revision" | "released">): void {
    if (!this.disks.has(record.vm)) this.disks.set(record.vm, 0);
    if (!record.gated) this.ungated.add(record.vm);
    this.#vm(this.host(node), { kind: "define", record });
  }

  /** Passes what a watcher has found to the host's process. */
  tell(node: NodeId, input: VmHostInput): void {
    this.#vm(this.host(node), input);
  }

  move(vm: string, to: NodeId, purpose?: MovePurpose): void {
    this.trace(`MOVE ${vm} to ${to}`);
    for (const host of this.hosts) this.#relocate(host, { kind: "move", vm, to, purpose });
  }

  cancelMove(vm: string): void {
    this.trace(`CANCEL ${vm}`);
    for (const host of this.hosts) this.#relocate(host, { kind: "cancel-move", vm });
  }

  /** An operator who has checked that the host has no power confirms it. A stalled process misses the confirmation. */
  confirmOff(node: NodeId): void {
    if (this.oracle.stateOf(node).up) return;
    this.trace(`CONFIRM OFF ${node}`);
    for (const host of this.hosts) {
      if (this.nowUs >= host.pausedUntilUs) this.#relocate(host, { kind: "confirm-off", node });
    }
  }

  // -- the hosts ----------------------------------------------------------------------------------------------

  #clock(host: Host): number {
    return this.nowUs + host.offsetUs;
  }

  #startProcess(host: Host): void {
    host.incarnation += 1;
    Object.assign(host, { alive: true, inbox: [], clean: null });
    const config = hostConfig(host.node, this.watchdogUs(host.node));
    host.vms = createVmHostState(config, { records: host.disk }, host.incarnation, this.#clock(host));
    host.relocator = createRelocatorState(relocatorConfig(host.node, this.#clock(host) - 500_000_000));
    setPolicy(host, this.policy);
    this.guests?.configure(host);
    this.attachments?.configure(host);
    this.#notifyStorage(host);
    this.#vm(host, { kind: "tick" });
  }

  /** Delivers something to the process, at once or when its stall ends. */
  #deliver(host: Host, act: () => void): void {
    if (!host.alive) return;
    if (this.nowUs < host.pausedUntilUs) {
      if (host.inbox.length < 500) host.inbox.push(act);
    } else act();
  }

  #drain(host: Host): void {
    if (this.nowUs < host.pausedUntilUs || !host.alive) return;
    const inbox = host.inbox;
    host.inbox = [];
    for (const act of inbox) act();
  }

  #vm(host: Host, input: VmHostInput): void {
    this.#deliver(host, () => {
      const result = stepVmHost(host.vms, input, this.#clock(host));
      host.vms = result.state;
      host.clean = result.state.cleanUnderTerm;
      for (const reason of result.reasons) this.trace(`  ${host.node} ${reason.code} ${reason.message}`);
      for (const effect of result.effects) {
        if (effect.kind === "report") {
          const whole = { records: result.state.savedRecords, ...effect.report };
          for (const other of this.hosts) {
            const isOld = this.released.has(host.node) || this.released.has(other.node);
            const report = reportOf(host, whole, this.#clock(host), isOld);
            this.#send(host.node, other.node, () => this.#relocate(other, { kind: "report", report }));
          }
        } else this.#perform(host, effect.id, effect.step);
      }
      const { incarnation } = host;
      if (result.wakeAtUs < Number.MAX_SAFE_INTEGER) {
        this.#wake(host, incarnation, "vm", result.wakeAtUs - this.#clock(host));
      }
    });
  }

  readonly #wakes = new Map<string, number>();

  #wake(host: Host, incarnation: number, what: "vm" | "relocator", delayUs: number): void {
    const name = `${host.node}/${incarnation}/${what}`;
    const atUs = this.nowUs + Math.max(1, delayUs);
    const known = this.#wakes.get(name) ?? 0;
    if (known > this.nowUs && known <= atUs) return;
    this.#wakes.set(name, atUs);
    this.at(Math.max(1, delayUs), () => {
      if (host.incarnation !== incarnation || this.#wakes.get(name) !== atUs) return;
      this.#wakes.delete(name);
      if (what === "vm") this.#vm(host, { kind: "tick" });
      else this.#relocate(host, { kind: "tick" });
    });
  }

  #relocate(host: Host, input: RelocatorInput): void {
    this.#deliver(host, () => {
      const result = stepRelocator(host.relocator, input, this.#clock(host));
      host.relocator = result.state;
      this.violations.push(...missedDecisions(result.state, this.#clock(host)));
      for (const reason of result.reasons) this.trace(`  M${host.node} ${reason.code} ${reason.message}`);
      for (const effect of result.effects) {
        switch (effect.kind) {
          case "statement":
          case "statement-unchanged": {
            const { to } = effect.assignment;
            this.counts.assigned += 1;
            this.#send(host.node, to, () => this.#vm(this.host(to), effect));
            break;
          }
          case "load-replica": {
            // The replica is unreliable: it may miss records, or be unreachable.
            const records = this.hosts.flatMap((other) =>
              other.disk.map((record) => ({ node: other.node, record })),
            );
            const answer = this.random() < 0.1 ? null : records.filter(() => this.random() < 0.9);
            const { incarnation } = host;
            this.at(5_000 + this.random() * 30_000, () => {
              if (host.incarnation === incarnation)
                this.#relocate(host, { kind: "replica", term: effect.term, records: answer });
            });
            break;
          }
          case "commit-grace":
          case "relocated":
          case "power-off":
          case "power-status":
            break;
        }
      }
      if (result.wakeAtUs < Number.MAX_SAFE_INTEGER)
        this.#wake(host, host.incarnation, "relocator", result.wakeAtUs - this.#clock(host));
    });
  }

  #send(from: NodeId, to: NodeId, act: () => void): void {
    const deliveries = from !== to && this.random() < 0.02 ? 2 : 1;
    for (let delivery = 0; delivery < deliveries; delivery += 1) {
      if (from !== to && (this.random() < this.lossShare || !this.connected(from, to))) continue;
      // A few messages are delayed by seconds, and arrive whatever has happened to the network meanwhile.
      const late = from !== to && this.random() < this.slowShare;
      this.at(late ? this.random() * 6_000_000 : 500 + this.random() * 20_000, act);
    }
  }

  #tick(): void {
    this.at(TOKEN_US / 10, () => this.#tick());
    const { oracle } = this;
    const { master: masterBefore, term: termBefore } = oracle;
    oracle.tick(
      this.nowUs,
      (one, other) => this.connected(one, other),
      (node) => (this.host(node).alive ? this.host(node).clean : null),
    );
    if (masterBefore !== oracle.master || termBefore !== oracle.term) {
      this.trace(`MASTER ${oracle.master} term ${oracle.term}`);
    }
    for (const host of this.hosts) {
      const nodeState = oracle.stateOf(host.node);
      const isFit =
        nodeState.up && nodeState.leaseEndUs > this.nowUs && host.alive && this.nowUs >= host.pausedUntilUs;
      if (!isFit) this.#fitSinceUs.delete(host.node);
      else if (!this.#fitSinceUs.has(host.node)) this.#fitSinceUs.set(host.node, this.nowUs);
      if (!nodeState.up) continue;
      const stampUs = this.#clock(host);
      const nodeLeaseEndUs = nodeState.leaseEndUs === 0 ? 0 : nodeState.leaseEndUs + host.offsetUs;
      const grant = {
        stampUs,
        term: nodeState.term,
        view: { ...nodeState.view },
        nodeLeaseEndUs,
        out: nodeState.out,
      };
      const isMaster = oracle.master === host.node;
      const quorumStatus = {
        stampUs,
        term: nodeState.term,
        master: isMaster,
        masterLeaseEndUs: isMaster ? oracle.masterLeaseEndUs + host.offsetUs : 0,
        view: { ...nodeState.view },
        viewHeldAtUs: stampUs,
        members: NODES.filter((node) => oracle.stateOf(node).member !== 0),
        fences: NODES.flatMap((node) => {
          const { fence, member } = oracle.stateOf(node);
          if (member !== 0 || fence === null) return [];
          const verdict = fence.fenced ? ("yes" as const) : ("pending" as const);
          const atUs = this.ungated.size > 0 ? (fence.sinceUs ?? this.nowUs) + host.offsetUs : stampUs;
          return [{ node, verdict, atUs: fence.fenced ? atUs : null }];
        }),
        disarmed: false,
      };
      const { incarnation } = host;
      const heard = this.hosts
        .filter(({ node }) => node !== host.node && this.connected(host.node, node))
        .map(({ node }) => ({ node, atUs: stampUs }));
      this.at(this.random() * 5_000, () => {
        if (host.incarnation !== incarnation) return;
        if (this.ungated.size > 0) this.#relocate(host, { kind: "heard", hosts: heard });
        this.#vm(host, { kind: "grant", grant });
        this.#relocate(host, { kind: "judgement", quorumStatus });
      });
    }
  }

  #writeAll(): void {
    this.at(WRITE_EVERY_US, () => this.#writeAll());
    for (const host of this.hosts) writeAll(this, host);
  }

  // -- the kernel and the hypervisor --------------------------------------------------------------------------

  #perform(host: Host, id: number, step: VmStep): void {
    const { incarnation, boot } = host;
    const issuedAtUs = this.nowUs;
    evaluateOrder(this, host, step);
    this.snapshots?.checkStart(host, step);
    this.guests?.checkOrder(host, step);
    this.attachments?.checkOrder(host, step);
    const touchesInstance = "vm" in step && step.kind !== "reset-storage";
    if (touchesInstance) host.pendingInstanceSteps += 1;
    const answer = (outcome: VmOutcome) => {
      if (touchesInstance && host.boot === boot) host.pendingInstanceSteps -= 1;
      if (host.boot !== boot || host.incarnation !== incarnation) return;
      this.at(this.random() * 2_000, () => {
        if (host.incarnation === incarnation) this.#vm(host, { kind: "done", id, outcome });
      });
    };
    const delayUs = delayOf(host, step, this);
    // A host does not count as fit while one of its steps is stalled.
    if (delayUs > TOKEN_US) this.#fitSinceUs.set(host.node, this.nowUs + delayUs);
    const carryOut = () => {
      if (host.boot !== boot) return;
      // Only the process itself writes to the watchdog device, so these steps end with it.
      if (step.kind.endsWith("-watchdog") && (host.incarnation !== incarnation || !host.alive)) return;
      if (
        step.kind === "inspect-copies" &&
        host.pendingInstanceSteps > 0 &&
        host.vms.instancesSeenAtUs === null
      ) {
        if (host.incarnation === incarnation) this.at(20_000, carryOut);
        return;
      }
      if (step.kind === "migrate-instance") return this.#migrate(host, step.vm, step.to, answer);
      const failing = this.random() < this.failShare;
      const { nowUs, disks } = this;
      const outcome = failing ? failed("TOOL_FAILED") : execute(host, step, { nowUs, issuedAtUs, disks });
      if (step.kind === "pause-instance" && outcome.kind === "done") this.counts.suspends += 1;
      answer(this.guests?.follow(host, step, outcome) ?? outcome);
    };
    this.at(delayUs, carryOut);
  }

  #migrate(host: Host, vm: string, to: NodeId, answer: (outcome: VmOutcome) => void): void {
    const { boot } = host;
    const source = host.copies.get(vm);
    if (source?.state !== "running") return answer(failed("NOT_RUNNING"));
    const other = this.host(to);
    // The target's QEMU starts only if it can open its images.
    const canReadStorage = openGate(other, vm, this.nowUs)?.storage === true && !other.storageGone;
    if (!this.connected(host.node, to) || other.copies.has(vm) || !canReadStorage)
      return answer(failed("MIGRATION_FAILED"));
    const target: Instance = { state: "incoming", execution: 0 };
    other.copies.set(vm, target);
    source.state = "migrating";
    const migration = { cancelled: false };
    host.migrating.set(vm, migration);
    this.at(100_000 + this.random() * 900_000, () => {
      const isThere = other.copies.get(vm) === target;
      // A receiving QEMU exits when its source is gone.
      const giveUp = (code: string) => {
        if (isThere) other.copies.delete(vm);
        answer(failed(code));
      };
      if (host.boot !== boot || host.copies.get(vm) !== source) return giveUp("GONE");
      const fine = !migration.cancelled && this.connected(host.node, to) && isThere;
      if (!fine || this.failsMigrations || this.random() < this.failShare) {
        source.state = "running";
        return giveUp("MIGRATION_FAILED");
      }
      source.state = "moved-out";
      target.state = "incoming-complete";
      target.execution = source.execution;
      // The source stops only after all its writes are acknowledged.
      host.sockets.delete(vm);
      this.counts.moves += 1;
      this.#vm(other, { kind: "changed" });
      answer({ kind: "done" });
    });
  }
}
