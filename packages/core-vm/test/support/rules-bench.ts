import type { InstanceReport, NodeId, VmRecord, VmRules } from "@quorate/contracts";
import { OPEN_POLICY } from "../../src/index.ts";
import { instance, MasterBench, record } from "./master-bench.ts";

/** A master whose hosts carry out its orders for several VMs at once. */
export class RulesBench extends MasterBench {
  /** What each VM's instance reports, in addition to running. */
  guests: Record<string, Partial<InstanceReport>> = {};
  /** The VMs that ignore an order to stop. */
  readonly slow = new Set<string>();
  /** Each start and shutdown, such as `start db`. */
  readonly history: string[] = [];

  constructor(rules: VmRules[], placed: Record<string, NodeId>) {
    super({ policy: { ...OPEN_POLICY, rules } });
    for (const [node, host] of this.hosts) {
      const vms = Object.keys(placed).filter((vm) => placed[vm] === node);
      host.copies = vms.map((vm) => instance({ vm }));
      host.records = vms.map((vm) => record({ vm }));
      host.change = {};
    }
    this.replica();
    this.pass(1);
  }

  /** Lets the members obey and report for this many seconds. */
  pass(seconds: number): void {
    for (let step = 0; step < seconds * 2; step += 1) {
      for (const node of this.members) this.#obey(node);
      this.nowUs += 400_000;
      this.advance(this.members, 100_000);
    }
  }

  /** Changes the VM's record on its host, as a command does. */
  command(vm: string, change: Partial<VmRecord> = {}): void {
    for (const host of this.hosts.values()) {
      host.records = host.records.map((each) =>
        each.vm === vm ? { ...each, ...change, applied: (each.applied ?? 0) + 1 } : each,
      );
    }
  }

  crash(vm: string): void {
    for (const [node, host] of this.hosts) {
      const placement = host.copies.find((each) => each.vm === vm)?.placement ?? null;
      if (placement === null) continue;
      this.#end(node, vm);
      host.change = { ...host.change, failures: [{ vm, placement, code: "VM_ENDED", message: "It died." }] };
    }
  }

  #end(node: NodeId, vm: string): void {
    const host = this.hosts.get(node);
    if (host === undefined) return;
    host.copies = host.copies.filter((each) => each.vm !== vm);
    host.records = host.records.map((each) => (each.vm === vm ? { ...each, released: { to: null } } : each));
  }

  #obey(node: NodeId): void {
    const host = this.hosts.get(node);
    if (host === undefined) return;
    for (const order of this.assignments.get(node)?.orders ?? []) {
      const { vm } = order;
      const isHere = host.copies.some((each) => each.vm === vm);
      if (order.kind === "stop" && isHere && !this.slow.has(vm)) {
        this.history.push(`stop ${vm}`);
        this.#end(node, vm);
      }
      if (order.kind !== "run" || isHere) continue;
      const { placement } = order;
      if (host.records.some((each) => each.vm === vm && each.placement.number === placement.number)) continue;
      this.history.push(`start ${vm}`);
      host.copies = [...host.copies, instance({ vm, placement })];
      host.records = [
        ...host.records.filter((each) => each.vm !== vm),
        { ...order.record, placement, released: null },
      ];
      this.guests[vm] = { health: { state: "booting" } };
    }
    host.copies = host.copies.map(({ vm, placement }) => instance({ vm, placement, ...this.guests[vm] }));
  }
}

export const READY = { health: { state: "ready" } } as const;
