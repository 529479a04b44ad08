import { assertNever, type ErrorCode, type NodeId, QuorateError } from "@quorate/contracts";
import type { FileName, FileState, GrantName, Step, StepOutcome } from "@quorate/core-failover";
import type { LockFile, LockFileState, PowerDevice } from "@quorate/host";
import type { Drivers, ServiceDrivers } from "./drivers.ts";

export interface ExecutorDeps {
  drivers: Drivers;
  /** Returns the drivers for the current configuration. */
  serviceDrivers(): ServiceDrivers;
  persistClosed(closed: GrantName): void;
  /** Throws QuorateError if that node has no power device. */
  powerDevice(node: NodeId): PowerDevice;
  /** Aborted at shutdown, so that the process does not wait for a fence agent, which can take half a minute. */
  stopping: AbortSignal;
  /**
   * Resolves when the VMs of failed nodes have been ordered to start elsewhere in this term, or need not be waited for.
   */
  relocate(term: number): Promise<void>;
  /** Logs an unexpected exception for diagnosis. The step counts as failed. */
  unexpected(step: Step, error: unknown): void;
}

const done: StepOutcome = { kind: "done" };

/** Executes one step. It never throws: a failure is an outcome, and the core decides what follows. */
export async function executeStep(step: Step, deps: ExecutorDeps): Promise<StepOutcome> {
  try {
    return await act(step, deps);
  } catch (error) {
    if (!(error instanceof QuorateError) && !deps.stopping.aborted) deps.unexpected(step, error);
    return failed(error);
  }
}

function failed(error: unknown): StepOutcome {
  const code: ErrorCode = error instanceof QuorateError ? error.code : "TOOL_FAILED";
  const message = error instanceof Error ? error.message : String(error);
  const hint =
    error instanceof QuorateError
      ? error.hint
      : "See `quorate log failover-actuator`. It is tried again automatically.";
  return { kind: "failed", error: { code, message, hint } };
}

async function act(step: Step, deps: ExecutorDeps): Promise<StepOutcome> {
  const { gate, address, announcer, carrier, readiness } = deps.drivers;
  switch (step.kind) {
    case "load-gate":
      await gate.load(step.ips);
      return done;
    case "renew-gate": {
      const renewal = await gate.renew(step);
      return renewal.outcome === "open"
        ? { kind: "renewed", leaseEndUs: renewal.leaseEndUs }
        : { kind: "refused", refusal: renewal.refusal, message: renewal.message };
    }
    case "prepare-gate":
      await gate.prepare(step.permitUs);
      return done;
    case "shut-gate": {
      const closing = await gate.closeGate();
      return closing.outcome === "confirmed"
        ? { kind: "shut-confirmed" }
        : { kind: "shut-unconfirmed", message: closing.message };
    }
    case "inspect-gate": {
      const seen = await gate.inspect();
      return { kind: "gate-seen", ...seen, differences: [...seen.differences], open: [...seen.open] };
    }
    case "persist-closed":
      deps.persistClosed(step.closed);
      return done;
    case "inspect-address": {
      const seen = await address.inspect(step.ip);
      return { kind: "address-seen", ...seen, devices: [...seen.devices] };
    }
    case "probe-address": {
      const answer = await announcer.probe(step.ip, step.waitUs);
      return { kind: "probed", foreignMac: answer.foreign ? answer.mac : null };
    }
    case "ask-witness": {
      const answer = await announcer.probe(step.ip, step.waitUs);
      return { kind: "witness-asked", isThere: answer.foreign };
    }
    case "add-address":
      await address.add(step.ip, step.validSeconds);
      return done;
    case "refresh-address":
      await address.refresh(step.ip, step.validSeconds);
      return done;
    case "remove-address":
      await address.remove(step.ip);
      return done;
    case "change-routes":
      return { kind: "routes-seen", ...(await deps.drivers.routing.change(step)) };
    case "announce":
      await announcer.announce(step.ip);
      return done;
    case "watch-claims":
      await announcer.watch(step.ips);
      return done;
    case "inspect-carrier":
      return { kind: "carrier-seen", carrier: await carrier.inspect(step.device) };
    case "inspect-file":
      return { kind: "file-seen", state: fileState(await fileOf(step.file, deps.serviceDrivers()).read()) };
    case "write-file":
      await fileOf(step.file, deps.serviceDrivers()).write({ term: step.term, node: step.node });
      return done;
    case "remove-file":
      await fileOf(step.file, deps.serviceDrivers()).remove();
      return done;
    case "relocate":
      await deps.relocate(step.term);
      return done;
    case "inspect-service":
    case "start-service":
    case "stop-service":
      return serve(step, deps.serviceDrivers());
    case "ask-power":
      return { kind: "power-seen", isOff: await deps.powerDevice(step.node).isOff(deps.stopping) };
    case "cut-power":
      await deps.powerDevice(step.node).switchOff(deps.stopping);
      return done;
    case "check-readiness": {
      const answer = await readiness.check(step.targets, step.timeoutUs);
      if (answer.ready) return { kind: "readiness-seen", ready: true, message: "" };
      const where = `${answer.target.address} port ${answer.target.port}`;
      return { kind: "readiness-seen", ready: false, message: `${where}: ${answer.message}` };
    }
    default:
      return assertNever(step);
  }
}

async function serve(
  step: Step & { kind: "inspect-service" | "start-service" | "stop-service" },
  { service }: ServiceDrivers,
): Promise<StepOutcome> {
  if (service === null) return { kind: "service-seen", state: "stopped", message: "" };
  switch (step.kind) {
    case "start-service":
      await service.start();
      return done;
    case "stop-service":
      await service.stop(step.graceUs);
      return done;
    case "inspect-service": {
      const state = await service.inspect();
      return {
        kind: "service-seen",
        state: state.kind,
        message: state.kind === "failed" ? state.message : "",
      };
    }
    default:
      return assertNever(step);
  }
}

function fileOf(file: FileName, serviceDrivers: ServiceDrivers): LockFile {
  return file === "lock" ? serviceDrivers.lock : serviceDrivers.marker;
}

function fileState(state: LockFileState): FileState {
  switch (state.kind) {
    case "absent":
    // Any user can create a file in /tmp, so an untrusted file counts as absent and is replaced.
    case "untrusted":
      return { kind: "absent" };
    case "foreign":
      return { kind: "foreign" };
    case "ours":
      return { kind: "ours", ...state.content };
    default:
      return assertNever(state);
  }
}
