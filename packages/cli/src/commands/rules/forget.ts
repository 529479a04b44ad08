import { QuorateError, quotedForShell } from "@quorate/contracts";
import { removeVmRules, vmsWithSection } from "@quorate/corosync-conf";
import { fetchNamedVms, type NodeDirs, vmLines, groupLines } from "@quorate/queries";
import type { CommandResult } from "../../output.ts";
import { configurationInForce } from "../config/change.ts";
import { linesText } from "../replication/dialogue.ts";
import { reachWanted } from "../vm/start-stop.ts";
import type { WaitOptions } from "../vm/wait.ts";
import { isActive } from "../vm/wanted-state.ts";
import { forgetRecord, vmNamed, withVms } from "../vm/vms.ts";
import { changeRules } from "./change-rules.ts";
import { someNames } from "./rule-rows.ts";

/**
 * Stops and forgets a VM, and then removes its section, whose probe could get the next VM of that name restarted. Groups and the
 * `after` of other VMs are their rules too, so they stay. Repeating the command finishes an interrupted one.
 * `confirm` is called before a shutdown, and throws to prevent it.
 */
export async function forgetVm(
  paths: NodeDirs,
  name: string,
  wait: WaitOptions,
  confirm: (plan: string, declined: string) => Promise<void>,
): Promise<CommandResult> {
  const { lines, document, config } = await withVms(paths, async (bus, { nodeId }) => {
    const { own, master } = await fetchNamedVms(bus, nodeId, [name]);
    return { lines: vmLines(own, master), ...(await configurationInForce(bus, nodeId)) };
  });
  const vms = lines.map(({ vm }) => vm);
  const declared = vmsWithSection(document);
  const vm = vmNamed([...vms, ...declared], name);
  if (lines.some((line) => line.vm === vm && line.state !== "stopped"))
    await confirm(shutdownPlan(vm), `Nothing was done to ${vm}.`);
  const forced = vms.includes(vm) ? await stopFirst(paths, vm, wait) : {};
  const { json, text } = vms.includes(vm)
    ? await forgetRecord(paths, vm)
    : { json: { vm, node: null, wanted: "undefined" }, text: `Quorate manages no VM ${vm}.\n` };
  const hasRules = declared.includes(vm);
  if (hasRules) await removeRules(paths, vm);
  const waiting = (config.machines?.rules ?? [])
    .filter(({ after }) => after?.includes(vm))
    .map((each) => each.vm);
  const notes = [
    hasRules && "Its rules are removed from the configuration.",
    waiting.length > 0 && `It stays in the start order of ${someNames(waiting)}, but is not waited for.`,
    groupLines(config.machines).some(({ members }) => members.includes(vm)) &&
      "It stays in its groups. See: quorate group list",
  ];
  return {
    json: { ...json, ...forced, ...(hasRules ? { rulesRemoved: true } : {}) },
    text: text + notes.map((note) => (note === false ? "" : `${note}\n`)).join(""),
  };
}

/** A guest that does not shut down stays managed, so that its stop can be withdrawn or forced. */
function stopFirst(paths: NodeDirs, vm: string, wait: WaitOptions): Promise<{ forced?: true }> {
  return withVms(paths, async (bus, { nodeId }) => {
    const known = await fetchNamedVms(bus, nodeId, [vm]);
    const lines = vmLines(known.own, known.master).filter((line) => line.vm === vm);
    if (known.master === null || !lines.some((line) => isActive(line) || line.state === "starting"))
      return {};
    const { machines } = await reachWanted(bus, nodeId, { known, lines }, "stopped", {
      ...wait,
      skipsLostHosts: true,
    }).catch((error: unknown) => {
      if (!(error instanceof QuorateError) || error.code !== "REQUEST_TIMEOUT") throw error;
      throw new QuorateError(
        error.code,
        `${vm} is not forgotten. ${error.message}`,
        `Repeat the command when it is off. To withdraw the stop: quorate vm start ${quotedForShell(vm)}`,
      );
    });
    return machines[0]?.forced === true ? { forced: true } : {};
  });
}

function shutdownPlan(vm: string): string {
  return linesText([
    `${vm} will be shut down, and Quorate will forget its definition. Its disks are kept.`,
    `To leave it running and hand it back to libvirt instead: quorate vm release ${quotedForShell(vm)}`,
  ]);
}

async function removeRules(paths: NodeDirs, vm: string): Promise<void> {
  const reason = {
    code: "operator_rules",
    message: `The operator forgot ${vm}, and with it its rules.`,
  } as const;
  try {
    await changeRules(paths, reason, (document) => removeVmRules(document, vm));
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    throw new QuorateError(
      error.code,
      `${vm} is forgotten, but its rules may still be in the configuration: ${error.message}`,
      `Repeat the command: quorate vm forget ${quotedForShell(vm)}`,
    );
  }
}
