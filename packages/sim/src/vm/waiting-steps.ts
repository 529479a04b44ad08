/** The steps in which the actuator itself waits. Unlike libvirt's commands, they and their timeouts end with the process. */
import type { VmOutcome, VmStep } from "@quorate/core-vm";
import type { LoopProcess } from "../processes/loop-process.ts";
import { failed, type Hypervisor } from "./hypervisor.ts";
import type { VmKernel } from "./kernel.ts";

const SHUTDOWN_MIN_US = 20_000;
const SHUTDOWN_MAX_US = 60_000;
const MOUNT_MIN_US = 100_000;
const MOUNT_MAX_US = 400_000;
/** As in the real driver. */
const MOUNT_TIMEOUT_US = 30_000_000;
const POLL_US = 20_000;

type Answer = (outcome: VmOutcome) => void;

/**
 * Asks the guest to shut down, and kills it when the grace period ends. The guest must run and have its writes
 * acknowledged to finish. If the actuator dies, the guest still shuts down, but nothing kills it.
 */
export function shutDown(
  actuator: LoopProcess,
  kernel: VmKernel,
  { vm, graceUs }: VmStep & { kind: "shutdown-copy" },
  answer: Answer,
): void {
  const { host, incarnation } = actuator;
  actuator.performIfAlive(incarnation, "shutdown-copy", () => {
    const instance = kernel.instances.get(vm);
    const commandUs = host.commandUs();
    const killAtUs = host.nowUs() + commandUs + graceUs;
    const poll = (): void => {
      const isAwaited = actuator.incarnation === incarnation;
      if (instance === undefined || kernel.instances.get(vm) !== instance)
        return isAwaited ? answer({ kind: "done" }) : undefined;
      const isDone =
        instance.state === "running" && !kernel.hasQueued(vm) && host.nowUs() >= host.shutdownSlowUntilUs;
      if (!isDone && !(isAwaited && host.nowUs() >= killAtUs)) return host.inThisBoot(POLL_US, poll);
      kernel.end(vm, isDone ? "shut-down" : "destroyed");
      if (!isDone) host.world.countFault("vm-shutdown-forced");
      if (isAwaited) answer(isDone ? { kind: "done" } : { kind: "done", forced: true });
      else kernel.notifyChanged();
    };
    host.inThisBoot(commandUs + host.random("machines").between(SHUTDOWN_MIN_US, SHUTDOWN_MAX_US), poll);
  });
}

/** Mounts the export for the target of a live migration. Behind a closed gate, that lasts until a timeout or an abort. */
export function mountForArrival(
  actuator: LoopProcess,
  hypervisor: Hypervisor,
  step: VmStep & { kind: "receive-copy" },
  answer: Answer,
): void {
  const { host, incarnation } = actuator;
  const { arrivals } = hypervisor.kernel;
  actuator.performIfAlive(incarnation, step.kind, () => {
    const arrival = { isAborted: false };
    arrivals.set(step.vm, arrival);
    const commandUs = host.commandUs();
    const giveUpAtUs = host.nowUs() + commandUs + MOUNT_TIMEOUT_US;
    const poll = (): void => {
      const isAwaited = actuator.incarnation === incarnation;
      const hangs = hypervisor.startHangs(step.vm);
      if (hangs && isAwaited && !arrival.isAborted && host.nowUs() < giveUpAtUs)
        return host.inThisBoot(POLL_US, poll);
      if (arrivals.get(step.vm) === arrival) arrivals.delete(step.vm);
      if (arrival.isAborted) host.world.countFault("vm-mount-aborted");
      // A mount that nothing holds up completes even if the actuator has died, and is then left behind.
      const outcome = hangs || arrival.isAborted ? failed("TOOL_FAILED") : hypervisor.execute(step);
      if (isAwaited) answer(outcome);
    };
    host.inThisBoot(commandUs + host.random("machines").between(MOUNT_MIN_US, MOUNT_MAX_US), poll);
  });
}
