import type { VmRules } from "@quorate/contracts";
import type { VmOutcome, VmStep } from "../../src/index.ts";
import { type Host, openGate } from "./model.ts";
import type { WorldView } from "./world-view.ts";

const BOOT_MOST_US = 3_000_000;

interface Guest {
  readyAtUs: number;
  isHung: boolean;
  isBackedUp: boolean;
}

/** Models guests that take time to boot, hang and are backed up, and checks what is done to them. */
export class Guests {
  readonly #world: WorldView & { random(): number };
  readonly #rules: VmRules[];
  /** By VM and execution, so that a guest keeps its state through a live migration. */
  readonly #guests = new Map<string, Guest>();
  /** Whether to check the start order. It cannot hold exactly while faults overlap, because reports take time. */
  checksOrder = false;
  restarts = 0;

  constructor(world: WorldView & { random(): number }, rules: VmRules[]) {
    this.#world = world;
    this.#rules = rules;
    for (const host of world.hosts) this.configure(host);
  }

  configure(host: Host): void {
    const rules = this.#rules;
    const { config } = host.relocator;
    host.vms = { ...host.vms, config: { ...host.vms.config, rules, startsPerNode: 1 } };
    host.relocator = { ...host.relocator, config: { ...config, policy: { ...config.policy, rules } } };
  }

  /** Returns the guest of the VM's newest running instance. */
  of(vm: string): Guest | undefined {
    const host = this.#world.hosts.find((each) => this.#isReachable(each, vm));
    return host === undefined ? undefined : this.#on(host, vm);
  }

  isReady(vm: string): boolean {
    const guest = this.of(vm);
    return guest !== undefined && !guest.isHung && this.#world.nowUs >= guest.readyAtUs;
  }

  checkOrder(host: Host, step: VmStep): void {
    const { violations } = this.#world;
    if (step.kind === "shutdown-instance") {
      const guest = this.#on(host, step.vm);
      this.restarts += 1;
      if (guest?.isHung === false) violations.push(`the healthy guest ${step.vm} is restarted`);
      if (guest?.isBackedUp === true) violations.push(`${step.vm} is restarted during its backup`);
    }
    if (step.kind !== "start-instance" || !this.checksOrder) return;
    const after = this.#rules.find(({ vm }) => vm === step.vm)?.after ?? [];
    for (const needed of after.filter((vm) => !this.isReady(vm)))
      violations.push(`${step.vm} starts before ${needed} is ready`);
    for (const vm of host.copies.keys()) {
      if (this.#world.nowUs < (this.#on(host, vm)?.readyAtUs ?? 0))
        violations.push(`${step.vm} boots with ${vm}`);
    }
  }

  /** Follows a step that was carried out, and returns its outcome. */
  follow(host: Host, step: VmStep, outcome: VmOutcome): VmOutcome {
    const { nowUs } = this.#world;
    if (step.kind === "start-instance" && outcome.kind === "done") {
      const guest = {
        readyAtUs: nowUs + this.#world.random() * BOOT_MOST_US,
        isHung: false,
        isBackedUp: false,
      };
      this.#guests.set(`${step.vm}/${host.copies.get(step.vm)?.execution}`, guest);
    }
    if (step.kind !== "probe-guest" || outcome.kind !== "probed") return outcome;
    const guest = this.#on(host, step.vm);
    const isWell = guest !== undefined && !guest.isHung && !guest.isBackedUp && nowUs >= guest.readyAtUs;
    if (isWell && this.#isReachable(host, step.vm) && !host.storageGone) return outcome;
    const backup = step.checksBackup && guest?.isBackedUp === true ? "a backup" : undefined;
    return { kind: "probed", failure: "no answer", exemption: backup };
  }

  #isReachable(host: Host, vm: string): boolean {
    const state = host.copies.get(vm)?.state;
    return (
      (state === "running" || state === "migrating") &&
      openGate(host, vm, this.#world.nowUs)?.network === true
    );
  }

  #on(host: Host, vm: string): Guest | undefined {
    return this.#guests.get(`${vm}/${host.copies.get(vm)?.execution}`);
  }
}
