/** Registers the commands that move the master role, test a failover, and switch automatic failover off and on. */
import { parseDuration } from "@quorate/queries";
import type { Command } from "commander";
import { arm, disarm, moveMaster } from "../commands/config/change.ts";
import { terminalPrompt } from "../prompt.ts";
import { drill, listDrills } from "../commands/drill/handover.ts";
import { drillHostLoss } from "../commands/drill/host-loss.ts";
import type { Output } from "../output.ts";
import { withNodeOptions, type SetAction } from "./registration.ts";

export function addMastership(program: Command, output: Output, setAction: SetAction): void {
  const move = program.command("master").description("manage the master role");
  const moveTo = withNodeOptions(
    move.command("move").argument("<node>", "id, name or address"),
    "act",
  ).description("make a node master, and wait until it is");
  setAction(moveTo, (options) => moveMaster(options, moveTo.args[0] ?? ""));
  addDrill(program, output, setAction);
  const disarmCommand = withNodeOptions(program.command("disarm"), "act")
    .summary("switch automatic failover off for a while")
    .description("switch automatic failover off on all nodes, for a limited time")
    .requiredOption("--for <time>", "30m, 90s or 2h");
  setAction(disarmCommand, (options) =>
    disarm(options, parseDuration(disarmCommand.opts<{ for: string }>().for)),
  );
  setAction(
    withNodeOptions(program.command("arm").description("switch automatic failover on again"), "act"),
    arm,
  );
}

interface DrillFlags {
  all?: boolean;
  hostLoss?: boolean;
  list?: boolean;
  yes?: boolean;
}

function addDrill(program: Command, output: Output, setAction: SetAction): void {
  const drilling = withNodeOptions(program.command("drill"), "act")
    .summary("test a failover and measure the interruption")
    .description("test a failover: move the master role away and back, and measure the interruption")
    .argument("[node...]", "test these nodes in turn: id, name or address (default: the next master)")
    .option("--all", "test every node that can become master")
    .option(
      "--host-loss",
      "cut a host off the network for some seconds instead: the given node, or the master",
    )
    .option("--list", "show earlier measurements instead")
    .option("--yes", "do not ask for confirmation");
  setAction(drilling, async (options) => {
    const { all = false, list, yes, hostLoss } = drilling.opts<DrillFlags>();
    if (list === true) return listDrills(options);
    const ask = yes === true ? null : terminalPrompt(output);
    if (hostLoss === true) {
      const [wanted] = drilling.args;
      return drillHostLoss(options, { wanted, ask, json: options.json === true }, output);
    }
    return drill(options, {
      wanted: drilling.args,
      all,
      ask,
      progress: (text) => {
        if (options.json !== true) output.write(text);
      },
    });
  });
}
