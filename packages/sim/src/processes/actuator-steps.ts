import { assertNever } from "@quorate/contracts";
import type { Step, StepOutcome } from "@quorate/core-failover";
import type { LeaseGate } from "@quorate/host";
import type { Checker } from "../checkers/checker.ts";
import { CLUSTER_IP } from "../world/config.ts";
import type { Host } from "../host/host.ts";
import type { PowerDevices } from "../world/power-devices.ts";
import type { LoopProcess } from "./loop-process.ts";

const DONE: StepOutcome = { kind: "done" };
const SERVICE_START_US = 30_000;
const SERVICE_STOP_US = 20_000;
/** The time from the start of the managed service until it answers. */
const SERVICE_WARM_UP_US = 150_000;

type Answer = (outcome: StepOutcome) => void;

export type StepWorld = {
  readonly checker: Checker;
  readonly powerDevices: PowerDevices;
  /**
   * The MAC address of another computer that `host` sees answering for the cluster address, or null if there is none.
   */
  responderMacFor(host: Host): string | null;
  /** Announces to the network that this host holds the cluster address. */
  announced(from: Host): void;
};

type Actuator = LoopProcess & {
  readonly gate: LeaseGate | null;
  readonly world: StepWorld;
  addressChanged(change: "added" | "removed"): void;
};

/**
 * The simulated counterpart of the executor in services/failover-actuator. It executes one step and answers later, or
 * never if the process dies.
 */
export function executeStep(actuator: Actuator, step: Step, answer: Answer): void {
  const { host, incarnation, world } = actuator;
  const { kernel, runDirectory } = host;
  const command = (act: () => StepOutcome) => actuator.sendCommand(incarnation, step.kind, act, answer);
  switch (step.kind) {
    case "load-gate":
    case "renew-gate":
    case "prepare-gate":
    case "shut-gate":
    case "inspect-gate":
      return executeGateStep(actuator, step, answer);
    case "persist-closed":
      return write(actuator, step.kind, answer, () => {
        runDirectory.closed = step.closed;
      });
    case "inspect-address":
      return command(() => ({
        kind: "address-seen",
        present: kernel.hasAddress,
        devices: kernel.hasAddress ? [CLUSTER_IP.device] : [],
        validSeconds: kernel.addressValidSeconds,
      }));
    case "probe-address":
      return command(() => ({ kind: "probed", foreignMac: world.responderMacFor(host) }));
    case "ask-witness":
      return command(() => ({ kind: "witness-asked", isThere: kernel.carrier }));
    case "add-address":
    case "refresh-address":
      if (step.kind === "add-address") world.checker.noteAddressAddition(host);
      return command(() => {
        if (kernel.putAddress(step.validSeconds)) actuator.addressChanged("added");
        return DONE;
      });
    case "remove-address":
      world.checker.noteAddressRemoval(host);
      return command(() => {
        if (kernel.removeAddress()) actuator.addressChanged("removed");
        return DONE;
      });
    case "change-routes":
      return command(() => ({ kind: "routes-seen", ...kernel.routing.change(step) }));
    case "announce":
      return command(() => {
        if (kernel.answers) world.announced(host);
        return DONE;
      });
    case "watch-claims":
      return command(() => {
        host.watching = step.ips.length > 0;
        return DONE;
      });
    case "inspect-carrier":
      return command(() => ({ kind: "carrier-seen", carrier: kernel.carrier ? "up" : "down" }));
    case "inspect-file":
      return command(() => ({
        kind: "file-seen",
        state: runDirectory.files.get(step.file) ?? { kind: "absent" },
      }));
    case "write-file":
      return write(actuator, step.kind, answer, () =>
        runDirectory.files.set(step.file, { kind: "ours", term: step.term, node: step.node }),
      );
    case "remove-file":
      return write(actuator, step.kind, answer, () => runDirectory.files.delete(step.file));
    case "relocate":
      return command(() => DONE);
    case "inspect-service":
      return command(() => ({
        kind: "service-seen",
        state: kernel.service,
        message: kernel.service === "failed" ? "it ended" : "",
      }));
    case "start-service":
      return askInit(SERVICE_START_US, startService);
    case "stop-service":
      return askInit(SERVICE_STOP_US, stopService);
    case "ask-power":
    case "cut-power":
      return actuator.performIfAlive(incarnation, step.kind, () => useDevice(step));
    case "check-readiness":
      return command(() => {
        const warmUs = host.localUs() - kernel.serviceStartedLocalUs - host.serviceSlowUs;
        const ready = kernel.service === "running" && warmUs >= SERVICE_WARM_UP_US && kernel.answers;
        return { kind: "readiness-seen", ready, message: ready ? "" : "connection refused" };
      });
    default:
      return assertNever(step);
  }

  /** The init system completes the request even if the actuator dies. Only the answer depends on this incarnation. */
  function askInit(forUs: number, act: () => void): void {
    const taken = () => host.inThisBoot(forUs, act);
    actuator.sendCommand(incarnation, step.kind, () => DONE, taken);
  }

  function useDevice({ kind, node }: Extract<Step, { kind: "ask-power" | "cut-power" }>): void {
    const { powerDevices } = world;
    const error = {
      code: "TOOL_FAILED" as const,
      message: "The device does not answer.",
      hint: "Tried again.",
    };
    const reply = (outcome: StepOutcome | null) => answer(outcome ?? { kind: "failed", error });
    if (kind === "cut-power") powerDevices.cut(host, node, (isTaken) => reply(isTaken ? DONE : null));
    else
      powerDevices.ask(host, node, (isOff) => reply(isOff === null ? null : { kind: "power-seen", isOff }));
  }

  function startService(): void {
    if (host.serviceBroken) {
      kernel.service = "failed";
      const error = { code: "SERVICE_FAILED" as const, message: "it does not start", hint: "Mend it." };
      return answer({ kind: "failed", error });
    }
    kernel.service = "running";
    kernel.serviceStartedLocalUs = host.localUs();
    answer(DONE);
  }

  function stopService(): void {
    kernel.service = "stopped";
    answer(DONE);
  }
}

/** Changes a file in the run directory. The process does this itself, so a change in flight is lost if it dies. */
function write(actuator: LoopProcess, name: string, answer: Answer, act: () => void): void {
  const { host, incarnation } = actuator;
  const begin = () => {
    host.world.after(host.random("actuator").between(200, 4000), () => {
      if (actuator.incarnation !== incarnation) return;
      act();
      answer(DONE);
    });
  };
  actuator.performIfAlive(incarnation, name, begin);
}

function executeGateStep(
  actuator: Actuator,
  step: Extract<Step, { kind: `${string}-gate` }>,
  answer: Answer,
): void {
  const { gate, host } = actuator;
  if (gate === null) return;
  host.world.drainMicrotasks();
  const failed = (error: unknown) =>
    answer({ kind: "failed", error: { code: "TOOL_FAILED", message: String(error), hint: "Tried again." } });
  const when = <Result>(asked: Promise<Result>, outcomeOf: (result: Result) => StepOutcome) => {
    asked.then((result) => answer(outcomeOf(result)), failed);
  };
  switch (step.kind) {
    case "load-gate":
      return when(gate.load(step.ips), () => DONE);
    case "renew-gate":
      return when(gate.renew(step), (renewal) =>
        renewal.outcome === "open"
          ? { kind: "renewed", leaseEndUs: renewal.leaseEndUs }
          : { kind: "refused", refusal: renewal.refusal, message: renewal.message },
      );
    case "prepare-gate":
      return when(gate.prepare(step.permitUs), () => DONE);
    case "shut-gate":
      return when(gate.closeGate(), (closed) =>
        closed.outcome === "confirmed"
          ? { kind: "shut-confirmed" }
          : { kind: "shut-unconfirmed", message: closed.message },
      );
    case "inspect-gate":
      return when(gate.inspect(), (seen) => ({
        kind: "gate-seen",
        ...seen,
        differences: [...seen.differences],
        open: [...seen.open],
      }));
    default:
      assertNever(step);
  }
}
