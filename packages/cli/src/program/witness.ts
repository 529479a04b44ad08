import type { Command } from "commander";
import { wholeNumber } from "../argument-types.ts";
import {
  joinAsWitness,
  removeWitness,
  runWitness,
  WITNESS_DIR,
  WITNESS_PORT,
} from "../commands/cluster/witness.ts";
import type { Output } from "../output.ts";
import type { SetAction } from "./registration.ts";

export function addWitness(program: Command, output: Output, setAction: SetAction): void {
  const witness = program
    .command("witness")
    .summary("manage the witness, a third vote for two hosts")
    .description("manage the witness: a third vote for two hosts, on any small computer")
    // Otherwise `witness` would consume the options of its subcommands.
    .enablePositionalOptions();
  const withWitnessOptions = (command: Command) =>
    command
      .option("--state-dir <dir>", "directory for the witness's state", WITNESS_DIR)
      .option("--port <port>", "UDP port of the witness", wholeNumber(1, 65_535), WITNESS_PORT);
  const joining = withWitnessOptions(witness.command("join"))
    .summary("make this computer a cluster's witness")
    .description(
      "make this computer a cluster's witness, with the invitation that `quorate invite --witness` printed there",
    )
    .argument("<invitation>", "the invitation, as printed")
    .option("--address <address>", "address at which the hosts reach this computer, if it is behind NAT")
    .option("--json", "print JSON");
  setAction(joining, () => joinAsWitness(joining.args[0] ?? "", joining.opts(), output));
  const running = withWitnessOptions(witness.command("run"))
    .summary("run the witness")
    .description("run the witness, for every cluster that this computer has joined")
    .option("--listen <address>", "listen on this address only");
  running.action(() => runWitness(running.opts()));
  const removing = witness
    .command("remove")
    .summary("remove the witness from the cluster")
    .description("remove the witness from the cluster; run this on a host")
    .option("--json", "print JSON");
  setAction(removing, () => removeWitness());
}
