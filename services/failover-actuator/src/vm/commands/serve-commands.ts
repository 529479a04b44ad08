/** Serves the commands that the cores decide (ADR 112). Each is one request, which ends even if its sender does not wait. */
import type { Issuer, VmCommand } from "@quorate/contracts";
import { NO_STATUS } from "@quorate/core-vm";
import { fetchVmKnowledge } from "@quorate/queries";
import type { Bus, BusSubscription, RequestBody } from "@quorate/runtime";
import { clusterStatus } from "./cluster-status.ts";
import { readConfiguration } from "./configured-rules.ts";
import { type CommandAnswer, type CommandContext } from "./context.ts";
import { forget } from "./forget.ts";
import { acceptMove, move, type MoveDeps } from "./move.ts";
import { setPolicy } from "./policy.ts";
import { protect } from "./protect.ts";
import { release } from "./release.ts";
import { rename, type RenameDeps } from "./rename.ts";
import { restart, type RestartDeps, restartInstance } from "./restart.ts";
import { start, type StartDeps, stop } from "./start-stop.ts";

const SERVICE = "failover-actuator";
const KINDS = { running: "start", stopped: "stop" } as const;

type Deps = StartDeps & RenameDeps & RestartDeps & MoveDeps;

export function serveCommands(bus: Bus, deps: Deps): BusSubscription[] {
  const carryOut = (context: CommandContext, command: VmCommand): Promise<CommandAnswer> => {
    switch (command.kind) {
      case "start":
        return start(deps, context, command);
      case "stop":
        return stop(deps, context, command);
      case "restart":
        return restart(deps, context, command);
      case "forget":
        return forget(deps, context, command);
      case "protect":
        return protect(context, command);
      case "release":
        return release(context, command);
      case "rename":
        return rename(deps, context, command);
      case "policy":
        return setPolicy(deps, context, command);
      case "move":
        return move(deps, context, command);
    }
  };
  return [
    bus.serve(SERVICE, "machine-command", ({ command, isDryRun, by }) =>
      carryOut(contextOf(bus, by, isDryRun), command),
    ),
    bus.serve(SERVICE, "machine-wish", async (request) => {
      let answer: CommandAnswer | undefined;
      for (const command of commandsIn(request))
        answer = await carryOut(releasedContext(bus, request.by), command);
      return { recorded: answer?.machines[0] };
    }),
    bus.serve(SERVICE, "machine-rename", async ({ vm, to, by }) => {
      const { machines, isRepeated } = await rename(deps, releasedContext(bus, by), {
        kind: "rename",
        vm,
        to,
      });
      return { recorded: machines[0], isRepeated };
    }),
    bus.serve(SERVICE, "machine-restart-instance", (order) => restartInstance(deps, order)),
    bus.serve(SERVICE, "machine-move", (order) => acceptMove(deps, order)),
  ];
}

function contextOf(bus: Bus, by: Issuer | undefined, isDryRun: boolean): CommandContext {
  return {
    bus,
    by: by ?? null,
    isDryRun,
    statusOf: async (vms) =>
      clusterStatus(await fetchVmKnowledge(bus, bus.nodeId, vms === "all" ? undefined : { vms: [...vms] })),
    configuration: () => readConfiguration(bus),
  };
}

/** The command line of 1.1.0 words its own sentences, and changes the configuration itself. */
function releasedContext(bus: Bus, by: Issuer | undefined): CommandContext {
  return { ...contextOf(bus, by, false), statusOf: async () => NO_STATUS, configuration: async () => null };
}

function commandsIn(request: RequestBody<typeof SERVICE, "machine-wish">): VmCommand[] {
  const { vm, wanted, prio, move: policy, relocateAfterMs } = request;
  const policies = {
    kind: "policy",
    vm,
    prio: prio ?? undefined,
    move: policy ?? undefined,
    relocateAfterMs,
  } as const;
  if (wanted === null) return [policies];
  const ofState: VmCommand =
    wanted === "undefined" ? { kind: "forget", vm } : { kind: KINDS[wanted], vms: [vm] };
  return prio === null && policy === null && relocateAfterMs === undefined ? [ofState] : [policies, ofState];
}
