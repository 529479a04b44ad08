import { parseDuration } from "@quorate/queries";
import { PRIO_MAXIMUM } from "@quorate/contracts";
import type { Command } from "commander";
import { collectList, wholeNumber } from "../argument-types.ts";
import { changePrio } from "../commands/config/change.ts";
import { confirmOff } from "../commands/node/confirm-off.ts";
import { drain, undrain } from "../commands/node/drain.ts";
import { changeNodes } from "../commands/node/add-remove.ts";
import type { NamingOutput } from "../naming-output.ts";
import { undrainAndBringBack } from "../commands/balance/bring-back.ts";
import { terminalPrompt } from "../prompt.ts";
import { addOwnNode } from "./local-node.ts";
import { addReboot, addShutdown } from "./maintenance.ts";
import { withNodeOptions, type SetAction } from "./registration.ts";

export function addNodes(program: Command, output: NamingOutput, setAction: SetAction): void {
  const node = program.command("node").description("manage the nodes of the cluster");
  const prio = withNodeOptions(node.command("prio"), "act")
    .summary("set a node's priority for the master role")
    .description("set a node's priority: the highest becomes master, 0 never does")
    .argument("<node>", "id, name or address")
    .argument("<prio>", "a whole number", wholeNumber(0, PRIO_MAXIMUM));
  setAction(prio, (options) => changePrio(options, prio.args[0] ?? "", Number(prio.args[1])));
  const drained = withNodeOptions(node.command("drain"), "act")
    .summary("empty a node for maintenance")
    .description("move the master role and all VMs off a node for maintenance, and wait until it is empty")
    .argument("<node>", "id, name or address")
    .requiredOption("--for <time>", "30m, 2h or 7d; then the drain ends automatically", "1d")
    .option("--leave-local", "copy no disks: leave VMs with local disks where they are")
    .option("--no-wait", "do not wait for the VMs; implies --leave-local");
  setAction(drained, (options) => {
    const {
      for: time,
      wait,
      leaveLocal = false,
    } = drained.opts<{ for: string; wait: boolean; leaveLocal?: boolean }>();
    const progress = (text: string) => {
      if (options.json !== true) output.write(text);
    };
    return drain(options, drained.args[0] ?? "", parseDuration(time), { wait, leaveLocal, progress });
  });
  const undrained = withNodeOptions(node.command("undrain"), "act")
    .description("end a node's maintenance: it gets VMs again")
    .argument("<node>", "id, name or address")
    .option("--bring-back", "live-migrate back the VMs that left it in a drain")
    .option("--leave-local", "with --bring-back, copy no disks: leave VMs with local disks where they are");
  setAction(undrained, (options) => {
    const [name = ""] = undrained.args;
    const { bringBack, leaveLocal = false } = undrained.opts<{ bringBack?: boolean; leaveLocal?: boolean }>();
    if (bringBack !== true) return undrain(options, name);
    const progress = (text: string) => {
      if (options.json !== true) output.write(text);
    };
    return undrainAndBringBack(options, name, { leaveLocal, progress });
  });
  addReboot(node, output, setAction);
  addShutdown(program, output, setAction);
  const confirmed = withNodeOptions(node.command("confirm-off"), "act")
    .summary("confirm that a node's host is switched off")
    .description("confirm that a node's host is switched off, so that all its VMs may start elsewhere")
    .argument("<node>", "id, name or address")
    .option("--yes", "do not ask for confirmation");
  setAction(confirmed, (options) => {
    const isSure = confirmed.opts<{ yes?: boolean }>().yes === true;
    const ask = terminalPrompt(output, "Make sure that the host is switched off, then add --yes.");
    return confirmOff(options, confirmed.args[0] ?? "", isSure ? null : ask);
  });
  addChanges(node, output, setAction);
  addOwnNode(program, node, output, setAction);
}

/** Adds the commands that add, remove and replace hosts over ssh. */
function addChanges(node: Command, output: NamingOutput, setAction: SetAction): void {
  const changing = (command: Command) =>
    command
      .option("--via <host...>", "hosts of the cluster, if this computer is not one", collectList)
      .option("--dry-run", "show what would be done, and change nothing")
      .option("--yes", "do not ask for confirmation, nor about a joining host's new ssh key")
      .option("--json", "print JSON");
  const joining = (command: Command) =>
    changing(command)
      .option("--voter", "the node votes but never becomes master")
      .option("--open-ports", "open closed ports in firewalld or ufw, to the hosts' network")
      .option("--package <file...>", "Quorate's .deb or .rpm file, for a host that lacks it", collectList);
  const added = joining(node.command("add"))
    .summary("add a host to the cluster, over ssh")
    .description("add a host to the cluster, over ssh; also one that has lost its disk")
    .argument("<host>", "the host, by its name for ssh");
  setAction(added, () => changeNodes({ join: added.args[0] ?? "", leave: null }, added.opts(), output));
  const removed = changing(node.command("remove"))
    .summary("remove a node from the cluster")
    .description("remove a node from the cluster, and the keys from its host")
    .argument("<node>", "id, name or address");
  setAction(removed, () => changeNodes({ join: null, leave: removed.args[0] ?? "" }, removed.opts(), output));
  const replaced = joining(node.command("replace"))
    .description("replace a node, dead or alive, by another host")
    .argument("<old>", "id, name or address of the node")
    .argument("<new>", "the new host, by its name for ssh");
  setAction(replaced, () => {
    const [leave = "", join = ""] = replaced.args;
    return changeNodes({ join, leave }, replaced.opts(), output);
  });
}
