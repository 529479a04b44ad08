import { EXIT_CODES } from "@quorate/contracts";
import { Argument, type Command } from "commander";
import { choiceOption } from "./argument-types.ts";
import { showConsole } from "./commands/console.ts";
import { showLinks } from "./commands/links.ts";
import { createToken, listTokens, revokeToken } from "./commands/token.ts";
import { lookAtNodes, lookAtQuorum, lookAtStatus } from "./commands/look.ts";
import { showMetrics } from "./commands/metrics.ts";
import { plugInLine } from "./commands/nagios.ts";
import { addSimulate } from "./commands/simulate.ts";
import { completionScript, SHELLS } from "./completion/scripts.ts";
import { spotsOf } from "./completion/spots.ts";
import { type Output, PROCESS_OUTPUT, show } from "./output.ts";
import { addCheck, addInvitation, addKeys, addRecover, addUp, addUpgrade } from "./program/clusters.ts";
import { addBackup } from "./program/backup.ts";
import { addConfig } from "./program/configuration.ts";
import { addEvents, addHistory, addRecording } from "./program/history.ts";
import { addVms } from "./program/machines.ts";
import { addMastership } from "./program/mastership.ts";
import { addNodes } from "./program/nodes.ts";
import { type Common, located, type Shows } from "./program/registration.ts";
import { addWitness } from "./program/witness.ts";
import { asTyped } from "./issuer.ts";
import { refuseInContainer } from "./needs-package.ts";
import { newProgram, runProgram } from "./run-program.ts";
import { showTop } from "./top/top.ts";

/** The legacy tools that this program replaces, and the subcommand that has the same flags and layout as each. */
const OTHER_NAMES: Record<string, string> = {
  corolistener: "nodes",
  "corosync-quorumtool": "quorum",
};

/** Runs one command line and returns its exit code. Errors are printed with their remedy. */
export async function runCommand(
  calledAs: string,
  argv: readonly string[],
  output: Output = PROCESS_OUTPUT,
): Promise<number> {
  let exit: number = EXIT_CODES.ok;
  const other = OTHER_NAMES[calledAs];
  const args = other === undefined ? [...argv] : [other, ...argv];
  const program = buildProgram(output, args, (code) => {
    exit = code;
  });
  const failed = await asTyped(args, () => runProgram(program, args, output));
  // Scripts written for corosync-quorumtool expect 2 without quorum, and 1 if the daemon is unreachable.
  const isTheirs = calledAs === "corosync-quorumtool" && failed === EXIT_CODES.unreachable;
  if (isTheirs) return EXIT_CODES.error;
  return failed === EXIT_CODES.ok ? exit : failed;
}

function buildProgram(output: Output, args: readonly string[], end: (code: number) => void): Command {
  const program = newProgram(output, args);
  program.hook("preAction", (_program, command) => refuseInContainer(command));
  const shows: Shows = (command, look) => {
    command.action(async () => {
      const options: Common = command.opts();
      end(await show(output, options, () => look(options)));
    });
  };

  const status = located(program.command("status"))
    .summary("show the state of the cluster")
    .description("show the state of the cluster and of this node, and what is degraded")
    .option("--nagios", "print one line for Nagios, Icinga or Checkmk, with their exit codes");
  shows(status, (options) =>
    status.opts<{ nagios?: boolean }>().nagios === true ? plugInLine(options) : lookAtStatus(options, output),
  );
  shows(
    located(program.command("metrics"), "act")
      .summary("print metrics in the format of Prometheus")
      .description("print all metrics of this node in the text format of Prometheus"),
    showMetrics,
  );
  const top = located(program.command("top"), "place")
    .summary("show hosts, VMs and events live")
    .description("show hosts, VMs and events live on one screen; q quits");
  top.action(() => showTop(top.opts<Common>(), output));
  shows(
    located(
      program
        .command("nodes")
        .summary("list the nodes, like `corolistener -l`")
        .description("list the nodes, in the format of `corolistener -l`"),
    ).option("-l", "list the nodes (the default)"),
    lookAtNodes,
  );
  shows(
    located(program.command("console").description("print the address of this node's web console"), "act"),
    showConsole,
  );
  addTokens(program, shows);
  shows(
    located(
      program
        .command("links")
        .summary("show which nodes hear each other")
        .description("show which node receives heartbeats from which, on each ring"),
    ),
    showLinks,
  );
  const quorum = located(
    program
      .command("quorum")
      .summary("show the votes, like `corosync-quorumtool`")
      .description("show quorum and votes, in the format of `corosync-quorumtool`"),
  )
    .option("-l", "list the members")
    .option("-s", "status; exit code 2 without quorum")
    .option("-i", "addresses instead of names (the default)");
  shows(quorum, (options) =>
    lookAtQuorum(
      options,
      quorum.opts<{ l?: boolean; s?: boolean }>().l === true && !quorum.opts<{ s?: boolean }>().s,
    ),
  );
  addUp(program, output, shows);
  addCheck(program, output, shows);
  addKeys(program, output, shows);
  addRecover(program, output, shows);
  addInvitation(program, output, shows);
  addWitness(program, output, shows);
  addUpgrade(program, output, shows);
  addConfig(program, shows);
  addBackup(program, shows);
  addNodes(program, output, shows);
  addVms(program, output, shows);
  addMastership(program, output, shows);
  addEvents(program, output);
  addHistory(program, output, shows);
  addRecording(program, shows);
  addSimulate(program, output, end);
  addCompletion(program, output);
  return program;
}

/** Adds the commands for the tokens that give access to the console over the network. */
function addTokens(program: Command, shows: Shows): void {
  const token = program
    .command("token")
    .summary("manage access tokens for the console")
    .description("manage access tokens for the console over the network");
  const creating = located(token.command("create"), "act")
    .description("create a token to log in with; it is shown only once")
    .argument("<name>", "name of its user, for the journal")
    .addOption(
      choiceOption("--role <role>", "viewer: may only look; operator: may also change things", [
        "viewer",
        "operator",
      ]),
    );
  shows(creating, (options) => {
    const { role = "viewer" } = creating.opts<{ role?: "viewer" | "operator" }>();
    return createToken(options, creating.args[0] ?? "", role);
  });
  shows(located(token.command("list"), "act").description("list the tokens"), listTokens);
  const revoking = located(token.command("revoke"), "act")
    .description("revoke a token, at once and on all nodes")
    .argument("<name>");
  shows(revoking, (options) => revokeToken(options, revoking.args[0] ?? ""));
}

function addCompletion(program: Command, output: Output): void {
  program
    .command("completion")
    .description("print the completion script for a shell")
    .addArgument(new Argument("<shell>", "which").choices(SHELLS))
    .action((shell: (typeof SHELLS)[number]) => {
      output.write(completionScript(shell, spotsOf(program)));
    });
}
