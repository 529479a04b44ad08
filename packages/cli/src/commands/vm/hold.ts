/** `quorate vm hold`: runs a command on the disks of a stopped VM, fenced like the VM itself. */
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { isOutcomeUnknown, QuorateError, quotedForShell } from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import { fetchNamedVms, linesOf, type NodeDirs } from "@quorate/queries";
import { type Bus, issuer } from "@quorate/runtime";
import type { CommandResult } from "../../output.ts";
import { DEFINE_LIMIT_MS } from "./define.ts";
import { asFailure } from "./outcomes.ts";
import { lineOf, withVms } from "./vms.ts";

const SERVICE = "failover-actuator";
const WAIT = { everyMs: 200, limitMs: 120_000 };
const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

export function runUnderHold(
  paths: NodeDirs,
  name: string,
  command: readonly string[],
): Promise<CommandResult> {
  if (command.length === 0 || process.getuid?.() !== 0) {
    const hint = `For example: quorate vm hold ${quotedForShell(name)} -- qemu-img check IMAGE`;
    throw new QuorateError("USAGE", "This needs root, and a command after --.", hint);
  }
  return withVms(paths, async (bus) => {
    const [{ vm }, id] = [await lineNow(bus, name), randomUUID()];
    // A signal ends the command, and the hold after it.
    const interruption = new AbortController();
    const interrupt = () => interruption.abort();
    for (const signal of SIGNALS) process.on(signal, interrupt);
    try {
      await change(bus, vm, "begin", id).catch((error: unknown) => {
        throw isOutcomeUnknown(error) ? mayStayHeld(vm, error) : error;
      });
      const exitCode = await run(bus, { vm, id, command }, interruption.signal).catch(asFailure);
      const ended = await end(bus, vm, id).catch(asFailure);
      if (ended instanceof QuorateError) {
        const outcome =
          exitCode instanceof QuorateError ? exitCode.message : `The command exited with ${exitCode}.`;
        throw new QuorateError(ended.code, `${outcome} ${ended.message}`, ended.hint);
      }
      if (exitCode instanceof QuorateError) throw exitCode;
      return { json: { vm, exitCode }, text: "", exit: exitCode };
    } finally {
      for (const signal of SIGNALS) process.off(signal, interrupt);
    }
  });
}

export function endHold(paths: NodeDirs, name: string, command: readonly string[]): Promise<CommandResult> {
  if (command.length > 0)
    throw new QuorateError("USAGE", "--end takes no command.", "Leave one of them out.");
  return withVms(paths, async (bus) => {
    const { vm } = await lineNow(bus, name);
    const wasHeld = await end(bus, vm, null);
    return { json: { vm, wasHeld }, text: `The disks of ${vm} are ${wasHeld ? "no longer" : "not"} held.\n` };
  });
}

async function run(
  bus: Bus,
  { vm, id, command }: { vm: string; id: string; command: readonly string[] },
  interruption: AbortSignal,
): Promise<number> {
  const ask = async () =>
    interruption.aborted
      ? []
      : (await bus.request(SERVICE, "machine-hold-launcher", bus.nodeId, { vm, id }, DEFINE_LIMIT_MS))
          .launcher;
  const [file, ...args] = (await poll(ask, WAIT)) ?? [];
  if (file === undefined || interruption.aborted) {
    const why = (await lineNow(bus, vm)).blocked ?? "See: quorate status";
    throw new QuorateError(
      "MACHINE_BUSY",
      `The disks of ${vm} were not ready, so the command was not run.`,
      why,
    );
  }
  const child = spawn(file, [...args, ...command], { stdio: "inherit" });
  interruption.addEventListener("abort", () => child.kill());
  await once(child, "exit");
  if (child.exitCode !== null) return child.exitCode;
  throw new QuorateError(
    "TOOL_FAILED",
    `The command was killed (${child.signalCode}), and may have changed the disks of ${vm} in part.`,
    "Quorate kills it when the hold is ended, or this host is without a lease for too long. Check the disks before a start.",
  );
}

/** Returns whether the disks were held. It waits for a host that answers, so that the next command finds them free. */
async function end(bus: Bus, vm: string, id: string | null): Promise<boolean> {
  const { isChanged } = await change(bus, vm, "end", id).catch((error: unknown) => {
    throw error instanceof QuorateError ? mayStayHeld(vm, error) : error;
  });
  const isOver = async () => {
    const { state, heldOn } = await lineNow(bus, vm);
    return heldOn === undefined || state === "unknown" || state === "down";
  };
  if (isChanged) await poll(isOver, WAIT);
  return isChanged;
}

function change(bus: Bus, vm: string, action: "begin" | "end", id: string | null) {
  return bus.request(SERVICE, "machine-hold", bus.nodeId, { vm, action, id, by: issuer() }, DEFINE_LIMIT_MS);
}

async function lineNow(bus: Bus, name: string) {
  return lineOf(linesOf(await fetchNamedVms(bus, bus.nodeId, [name])), name);
}

function mayStayHeld(vm: string, { code }: QuorateError): QuorateError {
  const hint = `On a host with a quorum: quorate vm hold --end ${quotedForShell(vm)}`;
  return new QuorateError(code, `No quorum has answered, so the disks of ${vm} may stay held.`, hint);
}
