/** The simulated SAN driver. Its commands run in child processes, which outlive the actuator and may take effect late. */
import type { VmOutcome, VmStep } from "@quorate/core-vm";
import type { Host } from "../host/host.ts";
import type { LoopProcess } from "../processes/loop-process.ts";
import { failed, failure } from "./hypervisor.ts";
import type { VmKernel } from "./kernel.ts";

const COMMAND_MIN_US = 5_000;
const COMMAND_MAX_US = 60_000;
const POLL_US = 20_000;
/** The share of preempts that reach the array a second time, and how much later at most. */
const REPEATED_SHARE = 0.2;
const REPEATED_MAX_US = 8_000_000;

type Answer = (outcome: VmOutcome) => void;

function commandUs(host: Host): number {
  const heldUs = Math.max(0, host.arraySlowUntilUs - host.nowUs());
  return heldUs + host.commandUs() + host.random("array").between(COMMAND_MIN_US, COMMAND_MAX_US);
}

/** Reads the keys, and then swaps or creates this host's. A lock makes it wait for the joins of earlier incarnations. */
export function join(
  actuator: LoopProcess,
  kernel: VmKernel,
  { view, users }: VmStep & { kind: "join-storage" },
  answer: Answer,
): void {
  const { host, incarnation } = actuator;
  const { reservations } = host.world.storage;
  const vms = users.map(({ record }) => record.vm);
  const finish = (result: "joined" | "blocked" | "failed") => {
    kernel.isJoining = false;
    if (actuator.incarnation !== incarnation) return;
    const failures = result === "failed" ? vms.map((vm) => ({ vm, error: failure("STORAGE_GONE") })) : [];
    answer({ kind: "joined", blocked: result === "blocked" ? vms : [], failures });
  };
  const begin = (): void => {
    if (actuator.incarnation !== incarnation) return;
    if (kernel.isJoining) return host.inThisBoot(POLL_US, begin);
    kernel.isJoining = true;
    const hadKey = reservations.has(host.id);
    const isBusy = users.some(
      (user) => user.mayWrite || (!user.isUngated && kernel.hasQueued(user.record.vm)),
    );
    host.inThisBoot(commandUs(host), () => {
      if (host.storageGone === "silent") return finish("failed");
      if (hadKey) return finish(reservations.swap(host.id, view) ? "joined" : "blocked");
      if (isBusy) return finish("blocked");
      reservations.register(host.id, view);
      host.world.countFault("san-registered");
      host.world.log(() => `node ${host.id} registers under view ${view.term}.${view.number}`);
      finish("joined");
    });
  };
  actuator.performIfAlive(incarnation, "join-storage", begin);
}

export function fence(actuator: LoopProcess, step: VmStep & { kind: "fence-storage" }, answer: Answer): void {
  const { host, incarnation } = actuator;
  const { world } = host;
  const preempt = (): boolean => {
    if (host.storageGone === "silent") return false;
    const victims = world.storage.reservations.preempt(host.id, step, world.nowUs);
    for (const node of victims ?? []) {
      world.countFault("san-preempted");
      world.log(() => `node ${host.id} preempts node ${node}`);
    }
    return victims !== null;
  };
  actuator.performIfAlive(incarnation, "fence-storage", () =>
    host.inThisBoot(commandUs(host), () => {
      const outcome: VmOutcome = preempt() ? { kind: "done" } : failed("TOOL_FAILED");
      const random = host.random("array");
      if (random.chance(REPEATED_SHARE)) host.inThisBoot(random.between(0, REPEATED_MAX_US), preempt);
      if (actuator.incarnation === incarnation) answer(outcome);
    }),
  );
}
