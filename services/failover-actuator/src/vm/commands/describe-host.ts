/** The part of the answer to the request `machines` that is about this host. */
import type { Reason, ReceivedReason } from "@quorate/contracts";
import type { VmsLoop } from "@quorate/core-vm";
import type { ConfiguredWatchdog } from "../fencing/configured-watchdog.ts";
import type { PowerDevices } from "../fencing/power-devices.ts";
import type { GuardWatch } from "../outside/guard-watch.ts";
import type { PortalWatch } from "../watchers/portal-watch.ts";

interface ProblemSource {
  readonly problems: readonly ReceivedReason[];
}

export interface HostDeps {
  readonly vmLoop: Pick<VmsLoop, "host">;
  readonly watchdog: Pick<ConfiguredWatchdog, "timeoutMs" | "problem">;
  readonly devices: Pick<PowerDevices, "configured" | "problemOf">;
  readonly upkeep: ProblemSource;
  readonly monitorLink: ProblemSource;
  readonly guard: Pick<GuardWatch, "gaps">;
  readonly portals: Pick<PortalWatch, "problems">;
  readonly storages: ProblemSource;
  readonly storage: ProblemSource;
  readonly firmware: ProblemSource;
  readonly domains: ProblemSource;
  readonly missingDisks: ProblemSource;
  readonly replicated: { readonly drbdWatch: ProblemSource; readonly encryption: ProblemSource };
  clearReplicationProblems(): Reason[];
}

export function describeHost(deps: HostDeps) {
  return {
    watchdog: watchdogOf(deps),
    ...deps.guard.gaps,
    problems: [
      ...problemsOf(deps),
      ...watchdogProblems(deps),
      ...deps.storages.problems,
      ...deps.firmware.problems,
      ...deps.domains.problems,
      ...deps.missingDisks.problems,
      ...deps.portals.problems(),
      ...deps.upkeep.problems,
      ...deps.monitorLink.problems,
      ...deps.storage.problems,
      ...deps.replicated.drbdWatch.problems,
      ...deps.replicated.encryption.problems,
      ...deps.clearReplicationProblems(),
      ...deviceProblems(deps),
    ],
  };
}

function watchdogOf({ vmLoop: { host }, watchdog }: HostDeps) {
  const { timeoutMs } = watchdog;
  if (host.watchdog === null && timeoutMs !== null && watchdog.problem() !== null)
    return { timeoutMs, state: "missing" as const };
  const timeoutUs = host.watchdog?.timeoutUs ?? host.config.watchdogUs;
  if (timeoutUs === null) return null;
  const state = host.starving ? ("starving" as const) : ("armed" as const);
  return { timeoutMs: timeoutUs / 1000, state: host.watchdog === null ? ("idle" as const) : state };
}

function watchdogProblems({ watchdog, vmLoop: { host } }: HostDeps): Reason[] {
  const problem = watchdog.problem();
  // If arming was attempted, the failed operation already reports the problem.
  const isTried = Object.keys(host.failedSteps).some((name) => name.startsWith("watchdog/"));
  if (problem === null || isTried) return [];
  return [
    { code: problem.code, message: `${problem.message} ${problem.hint}`, facts: { subject: "watchdog" } },
  ];
}

/** The operations that are currently failing, sorted by key. */
function problemsOf(deps: HostDeps): ReceivedReason[] {
  return Object.entries(deps.vmLoop.host.failedSteps)
    .sort(([left], [right]) => (left < right ? -1 : 1))
    .map(([subject, { error, failures }]) => ({
      code: error.code,
      message: `${vmOf(subject)}${error.message} ${error.hint}`,
      facts: { subject, failures },
    }));
}

/** Returns the name of the VM in an operation's key as a message prefix, or an empty string. */
function vmOf(subject: string): string {
  const vm = /^(?:instance|storage|cancel|probe|reboot|clock):([^/]+)\//.exec(subject)?.[1];
  return vm === undefined ? "" : `${vm}: `;
}

/** The power devices that this host could not use as master. They are reported before a host has to be fenced. */
function deviceProblems(deps: HostDeps): Reason[] {
  return deps.devices.configured.flatMap((device) => {
    const error = deps.devices.problemOf(device);
    if (error === null) return [];
    const message = `The power device of node ${device.node} cannot be used from here: ${error.message} ${error.hint}`;
    return [{ code: error.code, message, facts: { subject: `power-device/${device.node}` } }];
  });
}
