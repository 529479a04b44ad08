import { REBALANCE_MOVES_MAXIMUM } from "@quorate/contracts";
import type { Command } from "commander";
import { wholeNumber } from "../argument-types.ts";
import { rebalance } from "../commands/balance/rebalance.ts";
import type { Output } from "../output.ts";
import { type SetAction, withNodeOptions } from "./registration.ts";

export function addRebalance(program: Command, output: Output, setAction: SetAction): void {
  const command = withNodeOptions(program.command("rebalance"), "act")
    .summary("even out the hosts by live migrations")
    .description("show the live migrations that satisfy rules and even out the hosts, ask, and make them")
    .option("--limit <number>", "the most live migrations", wholeNumber(1, REBALANCE_MOVES_MAXIMUM), 5)
    .option("--dry-run", "show what would be done, and change nothing")
    .option("--yes", "do not ask for confirmation");
  setAction(command, () => rebalance(command.opts(), output));
}
