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
 * Asks the guest to shut down. It must run and have its writes acknowledged to finish, and does so even if the actuator
 * dies. A guest that ignores the request never acts on it.
 */
export function askToShutDown(
  actuator: LoopProcess,
  kernel: VmKernel,
  { vm }: VmStep & { kind: "shutdown-instance" },
  answer: Answer,
): void {
  const { host, incarnation } = actuator;
  const ask = (): VmOutcome => {
    const instance = kernel.instances.get(vm);
    if (instance === undefined) return { kind: "done" };
    if (instance.state !== "running") return failed("TOOL_FAILED");
    const poll = (): void => {
      if (kernel.instances.get(vm) !== instance) return;
      if (instance.state !== "running" || kernel.hasQueued(vm) || host.nowUs() < host.shutdownSlowUntilUs)
        return host.inThisBoot(POLL_US, poll);
      kernel.end(vm, "shut-down");
      kernel.notifyChanged();
    };
    if (host.nowUs() < host.shutdownIgnoredUntilUs) host.world.countFault("vm-shutdown-ignored");
    else host.inThisBoot(host.random("machines").between(SHUTDOWN_MIN_US, SHUTDOWN_MAX_US), poll);
    return { kind: "done" };
  };
  actuator.sendCommand(incarnation, "shutdown-instance", ask, answer);
}

/** Mounts the export for the target of a live migration. Behind a closed gate, that lasts until a timeout or an abort. */
export function mountForArrival(
  actuator: LoopProcess,
  hypervisor: Hypervisor,
  step: VmStep & { kind: "receive-instance" },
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
