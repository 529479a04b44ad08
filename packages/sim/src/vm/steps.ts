import { assertNever, KERNEL_TICK_US } from "@quorate/contracts";
import type { VmOutcome, VmStep } from "@quorate/core-vm";
import type { LoopProcess } from "../processes/loop-process.ts";
import { failed, hasReleasedEnded, type Hypervisor } from "./hypervisor.ts";
import type { GuestInstance, VmKernel } from "./kernel.ts";
import { migrate } from "./migration.ts";
import { fence, join } from "./san-steps.ts";
import { mountForArrival, askToShutDown } from "./waiting-steps.ts";
import type { Watchdog } from "./watchdog.ts";

const DONE: VmOutcome = { kind: "done" };
const LIBVIRT_MIN_US = 20_000;
const LIBVIRT_MAX_US = 60_000;
const START_MIN_US = 60_000;
const START_MAX_US = 200_000;
/** A pause or resume that waits for the guest's requests is given up after this long. */
const LIBVIRT_TIMEOUT_US = 4_000_000;
/** As in the real driver. */
const START_TIMEOUT_US = 60_000_000;
const POLL_US = 20_000;

type Answer = (outcome: VmOutcome) => void;

/** The simulated VM drivers. This executes one step and answers later, or never if the process dies. */
export function executeVmStep(
  actuator: LoopProcess & { readonly watchdog: Watchdog },
  hypervisor: Hypervisor,
  step: VmStep,
  isFirstListing: boolean,
  answer: Answer,
): void {
  const { host, incarnation } = actuator;
  const { kernel } = hypervisor;
  const random = host.random("machines");
  const command = (act: () => VmOutcome) => actuator.sendCommand(incarnation, step.kind, act, answer);
  if (step.kind === "destroy-instance" && (step.isGone === true || hasReleasedEnded(host, step.vm)))
    return command(() => DONE);
  hypervisor.checkTarget(step);
  switch (step.kind) {
    case "inspect-instances":
      return inspect(actuator, kernel, step, isFirstListing, answer);
    case "inspect-gates":
      return command(() => ({ kind: "gates-seen", open: kernel.readGates() }));
    case "renew-gates":
      return renew(actuator, kernel, step, answer);
    case "shut-gates":
      return command(() => {
        kernel.closeGates(step.vms);
        return DONE;
      });
    case "reset-storage":
      return command(() => (kernel.resetStorage(step.vm, step.ended) ? DONE : failed("GATE_OPEN")));
    case "join-storage":
      return join(actuator, kernel, step, answer);
    case "fence-storage":
      return fence(actuator, step, answer);
    case "save-records":
      return actuator.performIfAlive(incarnation, step.kind, () => {
        host.world.after(host.writeCostUs(), () => {
          // The file is replaced atomically, so a write that a crash interrupts has no effect.
          if (actuator.incarnation !== incarnation) return;
          if (host.disk.isFull) return answer(failed("DISK_FULL"));
          host.disk.vmInventory = step;
          answer(DONE);
        });
      });
    case "shutdown-instance":
      return askToShutDown(actuator, kernel, step, answer);
    case "start-instance":
      return start(actuator, hypervisor, step, answer);
    case "migrate-instance":
      return migrate(actuator, hypervisor, step, answer);
    case "receive-instance":
    case "pause-instance":
    case "resume-instance":
    case "destroy-instance": {
      if (step.kind === "receive-instance" && hypervisor.isOnNfs(step.vm))
        return mountForArrival(actuator, hypervisor, step, answer);
      const { boot } = host;
      const finish: Answer = (outcome) => {
        if (host.boot === boot) kernel.pending -= 1;
        if (actuator.incarnation !== incarnation) return;
        if (step.kind === "resume-instance" && outcome.kind === "done") kernel.pausedByUs.delete(step.vm);
        answer(outcome);
      };
      // libvirt completes the command even if the actuator dies. Only the answer depends on this incarnation.
      return actuator.performIfAlive(incarnation, step.kind, () => {
        if (step.kind === "pause-instance") kernel.pausedByUs.add(step.vm);
        const arrival = step.kind === "destroy-instance" ? kernel.arrivals.get(step.vm) : undefined;
        if (arrival !== undefined) arrival.isAborted = true;
        kernel.pending += 1;
        const fromUs = host.nowUs() + host.commandUs();
        const end = (): void => {
          if (!host.up || host.boot !== boot) return;
          if (kernel.hooked.has(step.vm)) return host.world.after(POLL_US, end);
          if (step.kind === "destroy-instance" && kernel.instances.get(step.vm)?.isConfirmed === true)
            return host.world.after(POLL_US, end);
          const drains = step.kind === "pause-instance" || step.kind === "resume-instance";
          if (!drains || !kernel.cannotDrain(step.vm)) return finish(hypervisor.execute(step));
          if (host.nowUs() < fromUs + LIBVIRT_TIMEOUT_US) return host.world.after(POLL_US, end);
          if (step.kind === "pause-instance") hypervisor.pauseLate(step.vm);
          finish(failed("TIMEOUT"));
        };
        host.world.at(fromUs + random.between(LIBVIRT_MIN_US, LIBVIRT_MAX_US), end);
      });
    }
    case "cancel-migration":
      return command(() => {
        const migration = kernel.instances.get(step.vm)?.migration;
        if (migration !== null && migration !== undefined) migration.cancelled = true;
        return DONE;
      });
    case "settle-arrival":
    case "delete-images":
      return command(() => {
        hypervisor.world.localImages.cleanUp(host.id, step);
        return DONE;
      });
    case "announce-instance":
      // The simulated network has no learning switches, so the announcement has no effect.
      return host.world.after(0, () => actuator.incarnation === incarnation && answer(DONE));
    case "probe-guest":
      return command(() => ({ kind: "probed", failure: host.isGuestReady(step.vm) ? null : "no answer" }));
    case "check-backup":
      return command(() => ({ kind: "backup-seen", sign: null }));
    case "set-clock":
    case "reboot-in-place":
      return command(() => DONE);
    case "adopt-watchdog":
    case "arm-watchdog":
    case "feed-watchdog":
    case "disarm-watchdog":
      return actuator.watchdog.execute(actuator, step, answer);
    default:
      return assertNever(step);
  }
}

/**
 * Starts a VM. libvirt completes that even if the actuator dies. While such a start is held up, libvirt lists the domain as
 * starting up, which the real driver reports as `incoming`, and the next incarnation can destroy it.
 */
function start(
  actuator: LoopProcess,
  hypervisor: Hypervisor,
  step: VmStep & { kind: "start-instance" },
  answer: Answer,
): void {
  const { host, incarnation } = actuator;
  const { kernel } = hypervisor;
  const { vm } = step;
  const standIn: GuestInstance = { state: "incoming", execution: null, migration: null };
  actuator.performIfAlive(incarnation, step.kind, () => {
    // A tool's start that waits goes on as this one. Quorate's own start discards a saved state.
    const hooked = kernel.hooked.get(vm);
    const restores = hooked?.purpose === "restore";
    const isHold = step.record.started?.hold !== undefined;
    if (!isHold && hooked === undefined && step.record.onlyByTool === true)
      return host.inThisBoot(0, () => answer({ kind: "not-started", vm }));
    if (!isHold && !kernel.hooked.delete(vm)) host.disk.savedStates.delete(vm);
    kernel.pausedByUs.delete(vm);
    kernel.starts.set(vm, { orderedAtUs: host.nowUs(), wasReset: false, restores });
    kernel.pending += 1;
    const commandUs = host.commandUs();
    const giveUpAtUs = host.nowUs() + commandUs + START_TIMEOUT_US;
    const hangs = () => host.nowUs() < giveUpAtUs && hypervisor.startHangs(vm);
    const pollOrphan = (): void => {
      if (kernel.instances.get(vm) !== standIn) return;
      if (hangs()) return host.inThisBoot(POLL_US, pollOrphan);
      kernel.instances.delete(vm);
      hypervisor.execute(step);
      kernel.notifyChanged();
    };
    const poll = (): void => {
      const isAwaited = actuator.incarnation === incarnation;
      if (hangs() && isAwaited) return host.inThisBoot(POLL_US, poll);
      kernel.pending -= 1;
      if (hangs() && !kernel.instances.has(vm)) {
        kernel.instances.set(vm, standIn);
        return pollOrphan();
      }
      const outcome = hypervisor.execute(step);
      if (!isAwaited) return;
      // The answer may come so late that the inspection for the guest's pause is over by then.
      if (kernel.instances.get(vm)?.hasDiskError !== true) return answer(outcome);
      host.inThisBoot(host.random("machines").between(0, START_MAX_US), () => answer(outcome));
    };
    host.inThisBoot(commandUs + host.random("machines").between(START_MIN_US, START_MAX_US), poll);
  });
}

/** Lists all instances. The first listing waits until the commands of the previous incarnation have completed. */
function inspect(
  actuator: LoopProcess,
  kernel: VmKernel,
  { vms }: VmStep & { kind: "inspect-instances" },
  isFirst: boolean,
  answer: Answer,
): void {
  const { host, incarnation } = actuator;
  const list = () => {
    const listed = [...kernel.instances].filter(([vm]) => !hasReleasedEnded(host, vm));
    const ended = [...kernel.ends].filter(([vm]) => vms.includes(vm) && !kernel.instances.has(vm));
    const ends = Object.fromEntries(ended.map(([vm, { how }]) => [vm, how]));
    const instances = listed.map(([vm, { state, hasDiskError, migration, hold }]) => ({
      vm,
      state: state === "running" && migration !== null && hold === undefined ? ("migrating" as const) : state,
      ...(state === "paused" && !kernel.pausedByUs.has(vm) && hasDiskError !== true
        ? { held: true as const }
        : {}),
    }));
    const migrations = [...kernel.migrationNotes.values()].flatMap(({ incarnation: by, ...note }) =>
      by === incarnation ? [] : note,
    );
    return { kind: "instances-seen" as const, instances, ends, migrations };
  };
  const poll = () => {
    if (actuator.incarnation !== incarnation) return;
    if (kernel.hooked.size > 0 || (isFirst && kernel.pending > 0)) return host.world.after(POLL_US, poll);
    let seen = list();
    // No real listing is so quick that it misses what happens in the microsecond in which it is ordered.
    host.world.after(0, () => void (seen = list()));
    actuator.sendCommand(incarnation, "inspect-instances", () => seen, answer);
  };
  actuator.performIfAlive(incarnation, "inspect-instances-wait", poll);
}

/**
 * Models a renewal that has no permit prepared: two transactions, with the clock read between them. The real code
 * (host/gate/lease-gate.ts), which prepares a permit for the next renewal, runs in the simulator only for the cluster
 * address.
 */
function renew(
  actuator: LoopProcess,
  kernel: VmKernel,
  step: VmStep & { kind: "renew-gates" },
  answer: Answer,
): void {
  const { host, incarnation } = actuator;
  const number = host.random("machines").between(1, 2 ** 30);
  actuator.sendCommand(
    incarnation,
    "vm-permit",
    () => kernel.permit(number, step.permitUs),
    () => {
      const remainingUs = step.leaseEndUs - host.localUs() - step.permitUs - 2 * KERNEL_TICK_US;
      if (remainingUs < KERNEL_TICK_US) return answer(failed("GATE_LATE"));
      actuator.sendCommand(
        incarnation,
        "vm-commit",
        () => kernel.commit(number, step.open, remainingUs),
        (committed) => {
          if (!committed) return answer(failed("GATE_LATE"));
          answer({ kind: "renewed", leaseEndUs: step.leaseEndUs });
        },
      );
    },
  );
}
