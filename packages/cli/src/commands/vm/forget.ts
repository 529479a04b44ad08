import { QuorateError, quotedForShell } from "@quorate/contracts";
import { vmsWithSection } from "@quorate/corosync-conf";
import { fetchNamedVms, isActive, linesOf, type NodeDirs, vmNamed } from "@quorate/queries";
import { type Bus, repeatIfUnanswered } from "@quorate/runtime";
import type { CommandResult } from "../../output.ts";
import { configurationInForce } from "../config/change.ts";
import { linesText } from "../replication/dialogue.ts";
import { pendingJson, pendingText } from "./pending.ts";
import { outcomeText, sendCommand } from "./send-command.ts";
import { reachWanted } from "./start-stop.ts";
import { withVms } from "./vms.ts";
import type { WaitOptions } from "./wait.ts";

type Stop = { forced?: true };

/** `quorate vm forget`. `confirm` is called with the plan before a shutdown, and throws to prevent it. */
export async function forgetVm(
  paths: NodeDirs,
  name: string,
  wait: WaitOptions,
  confirm: (plan: string, declined: string) => Promise<void>,
): Promise<CommandResult> {
  return withVms(paths, async (bus, { nodeId }) => {
    const lines = linesOf(await fetchNamedVms(bus, nodeId, [name]));
    // The configuration may have rules for a VM that does not exist. The command removes those too.
    const configured = vmsWithSection((await configurationInForce(bus, nodeId)).document);
    const vm = vmNamed([...lines.map((each) => each.vm), ...configured], name);
    const line = lines.find((each) => each.vm === vm);
    let stop: Stop | null = null;
    if (line !== undefined && line.state !== "stopped") {
      const { effects } = await sendCommand(
        bus,
        { kind: "forget", vm, force: wait.force },
        { isDryRun: true },
      );
      await confirm(linesText(effects), `Nothing was done to ${vm}.`);
      stop = await stopFirst(bus, vm, wait);
    }
    const { replication } =
      linesOf(await fetchNamedVms(bus, nodeId, [], [vm])).find((each) => each.vm === vm) ?? {};
    const answer = await sendForget(bus, vm).catch((error: unknown) => {
      if (stop === null || !(error instanceof QuorateError)) throw error;
      throw new QuorateError(error.code, `${error.message}\nThe stop of ${vm} stays in effect.`, error.hint);
    });
    const [recorded] = answer?.machines ?? [];
    return {
      json: {
        vm,
        node: recorded?.node ?? line?.keeper ?? null,
        wanted: "undefined",
        ...(replication !== undefined && { replication }),
        ...pendingJson(recorded),
        ...stop,
        ...(configured.includes(vm) && { rulesRemoved: true }),
      },
      text:
        answer === null
          ? `Quorate has forgotten ${vm}. Its disks are kept.\n`
          : outcomeText(answer, pendingText(recorded)),
    };
  });
}

/** Returns null if a request whose answer was lost has forgotten the VM. */
function sendForget(bus: Bus, vm: string) {
  return repeatIfUnanswered((isRepeated) =>
    sendCommand(bus, { kind: "forget", vm }).catch((error: unknown) => {
      if (isRepeated && error instanceof QuorateError && error.code === "MACHINE_UNKNOWN") return null;
      throw error;
    }),
  );
}

/**
 * A guest that does not shut down stays managed, so that its stop can be withdrawn or forced. Returns null if no stop
 * was needed.
 */
async function stopFirst(bus: Bus, vm: string, wait: WaitOptions): Promise<Stop | null> {
  const known = await fetchNamedVms(bus, bus.nodeId, [vm]);
  const lines = linesOf(known).filter((line) => line.vm === vm);
  if (known.master === null || !lines.some((line) => isActive(line) || line.state === "starting"))
    return null;
  try {
    const { machines } = await reachWanted(bus, { known, lines }, "stopped", {
      ...wait,
      skipsLostHosts: true,
    });
    return machines[0]?.forced === true ? { forced: true } : {};
  } catch (error) {
    if (!(error instanceof QuorateError) || error.code !== "REQUEST_TIMEOUT") throw error;
    throw new QuorateError(
      error.code,
      `${vm} is not forgotten. ${error.message}`,
      `Repeat the command when it is off. To withdraw the stop: quorate vm start ${quotedForShell(vm)}`,
    );
  }
}
