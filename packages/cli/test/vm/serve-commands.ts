import type { VmCommand } from "@quorate/contracts";
import { GIVEN } from "@quorate/queries/test/vm-fixture";
import type { Bus, RequestBody } from "@quorate/runtime";

type Request = RequestBody<"failover-actuator", "machine-command">;

/** Answers in place of the actuator, whose own tests cover the plans. `carryOut` gets no dry run, and may throw. */
export function serveCommands(
  bus: Bus,
  carryOut: (command: VmCommand, request: Request) => { outcome?: string[]; node?: number } | void,
): void {
  bus.serve("failover-actuator", "machine-command", (request) => {
    const { command, isDryRun } = request;
    const { outcome = [], node = 4 } = (isDryRun ? null : carryOut(command, request)) ?? {};
    return {
      effects: [`The plan to ${command.kind} it.`],
      obstacles: [],
      outcome,
      notes: [],
      machines: vmsOf(command).map((vm) => ({ vm, node, isDone: true })),
      updated: [],
      restarted: GIVEN,
    };
  });
}

export function vmsOf(command: VmCommand): string[] {
  if (command.kind === "protect") return command.names === "all" ? [] : command.names;
  return "vms" in command ? command.vms : [command.vm];
}
