import { CONSOLE_ROLES, type ConsoleRole, EXIT_CODES, HostNames, QuorateError } from "@quorate/contracts";
import { Argument, type Command } from "commander";
import { choiceOption, tokenLifetime } from "./argument-types.ts";
import { exitOnClosedOutput } from "./closed-output.ts";
import type { CommandAudit } from "./command-audit.ts";
import { showConsole } from "./commands/console/console.ts";
import { showLinks } from "./commands/status/links.ts";
import { createToken, listTokens, revokeToken } from "./commands/console/token.ts";
import { showNodes, showQuorum, showStatus } from "./commands/status/status.ts";
import { showMetrics } from "./commands/status/metrics.ts";
import { showNagiosStatus } from "./commands/status/nagios.ts";
import { addSimulate } from "./commands/sim/simulate.ts";
import { completionScript, SHELLS } from "./completion/scripts.ts";
import { completionPoints } from "./completion/points.ts";
import { NamingOutput } from "./naming-output.ts";
import { type Output, PROCESS_OUTPUT, show } from "./output.ts";
import { addCheck, addInvitation, addKeys, addRecover, addUp, addUpgrade } from "./program/clusters.ts";
import { addBackup } from "./program/backup.ts";
import { addConfig } from "./program/configuration.ts";
import { addEvents, addHistory, addRecording } from "./program/history.ts";
import { addExamples } from "./program/examples.ts";
import { groupCommands } from "./program/help-groups.ts";
import { addVms } from "./program/vms.ts";
import { addMastership } from "./program/mastership.ts";
import { addNotify } from "./program/notify.ts";
import { addNodes } from "./program/nodes.ts";
import { type CommonOptions, withNodeOptions, type SetAction } from "./program/registration.ts";
import { addGroups } from "./program/rules.ts";
import { addRebalance } from "./program/rebalance.ts";
import { addStorage } from "./program/storage.ts";
import { addWitness } from "./program/witness.ts";
import { withCommandLine } from "@quorate/runtime";
import { commandName, refuseInContainer } from "./needs-package.ts";
import { newProgram, runProgram } from "./run-program.ts";
import { showTop } from "./commands/top/top.ts";

/** The legacy tools that this program replaces, and the subcommand that has the same flags and layout as each. */
const LEGACY_NAMES: Record<string, string> = {
  corolistener: "nodes",
  "corosync-quorumtool": "quorum",
};

/** The commands whose text is about this node's cluster. The others name hosts from the data that they collect. */
const NAMING_COMMANDS = [
  /^(?:vm (?!dumpxml|uri)|node (?:prio|drain|undrain|reboot|confirm-off)|shutdown|plan|rebalance|master|drill|links|storage|group)/,
  /^(?:backup|restore|keys(?! make)|config (?:log|apply|restore))/,
];

function namesHosts(command: Command): boolean {
  const { json, via, printConfig } = command.opts<{
    json?: boolean;
    via?: string[];
    printConfig?: boolean;
  }>();
  // With --via the text is about another host's cluster, and a configuration is printed byte for byte.
  if (json === true || via !== undefined || printConfig === true) return false;
  return NAMING_COMMANDS.some((pattern) => pattern.test(commandName(command)));
}

function printsEndlessly(command: Command): boolean {
  const { watch, follow } = command.opts<{ watch?: boolean; follow?: boolean }>();
  return watch === true || follow === true || /^(?:events|top|simulate)\b/.test(commandName(command));
}

/** Runs one command line and returns its exit code. Errors are printed with their remedy. */
export async function runCommand(
  calledAs: string,
  argv: readonly string[],
  destination: Output = PROCESS_OUTPUT,
  audit?: CommandAudit,
): Promise<number> {
  const output = new NamingOutput(destination);
  let exit: number = EXIT_CODES.ok;
  const other = LEGACY_NAMES[calledAs];
  const args = other === undefined ? [...argv] : [other, ...argv];
  const program = buildProgram(output, args, (code) => {
    exit = code;
  });
  program.hook("preAction", (_program, command) => audit?.begin(command, args));
  let errorCode: string | null = null;
  const run = () => runProgram(program, args, output, ({ code }) => (errorCode = code));
  const failed = await withCommandLine(args, run).catch(async (error: unknown) => {
    await audit?.end(EXIT_CODES.error, null);
    throw error;
  });
  await audit?.end(failed === EXIT_CODES.ok ? exit : failed, errorCode);
  // Scripts written for corosync-quorumtool expect 2 without quorum, and 1 if the daemon is unreachable.
  const needsLegacyExitCode = calledAs === "corosync-quorumtool" && failed === EXIT_CODES.unreachable;
  if (needsLegacyExitCode) return EXIT_CODES.error;
  return failed === EXIT_CODES.ok ? exit : failed;
}

export function buildProgram(
  output: NamingOutput,
  args: readonly string[],
  end: (code: number) => void,
): Command {
  const program = newProgram(output, args);
  program.hook("preAction", (_program, command) => {
    refuseInContainer(command);
    if (printsEndlessly(command)) exitOnClosedOutput();
  });
  const setAction: SetAction = (command, run) => {
    command.action(async () => {
      const options: CommonOptions = command.opts();
      const once = async () => {
        if (namesHosts(command)) await output.readNames(options, command.args);
        try {
          return await run(options);
        } catch (error) {
          // These diagnostics cite the user's file, in which a node id may belong to another name.
          if (error instanceof QuorateError && error.code === "CONFIG_INVALID")
            output.useNames(new HostNames([]));
          throw error;
        }
      };
      end(await show(output, options, once));
    });
  };

  const status = withNodeOptions(program.command("status"))
    .summary("show the state of the cluster")
    .description("show the state of the cluster, what is degraded, and what to do about it")
    .option("-v, --verbose", "also show every host, the leases, the networks and the guarantees")
    .option("--nagios", "print one line for Nagios, Icinga or Checkmk, with their exit codes");
  setAction(status, (options) =>
    status.opts<{ nagios?: boolean }>().nagios === true
      ? showNagiosStatus(options)
      : showStatus(options, output, status.opts<{ verbose?: boolean }>().verbose === true),
  );
  setAction(
    withNodeOptions(program.command("metrics"), "act")
      .summary("print metrics in the format of Prometheus")
      .description("print all metrics of this node in the text format of Prometheus"),
    showMetrics,
  );
  const top = withNodeOptions(program.command("top"), "place")
    .summary("show hosts, VMs and events live")
    .description("show hosts, VMs and events live on one screen; q quits");
  top.action(() => showTop(top.opts<CommonOptions>(), output));
  setAction(
    withNodeOptions(
      program
        .command("nodes")
        .summary("list the nodes, like `corolistener -l`")
        .description("list the nodes, in the format of `corolistener -l`"),
    ).option("-l", "list the nodes (the default)"),
    showNodes,
  );
  setAction(
    withNodeOptions(
      program.command("console").description("print the address of this node's web console"),
      "act",
    ),
    showConsole,
  );
  addTokens(program, setAction);
  setAction(
    withNodeOptions(
      program
        .command("links")
        .summary("show which nodes hear each other")
        .description("show which node receives heartbeats from which, on each ring"),
    ),
    (options) => showLinks(options, output.hosts),
  );
  const quorum = withNodeOptions(
    program
      .command("quorum")
      .summary("show the votes, like `corosync-quorumtool`")
      .description("show quorum and votes, in the format of `corosync-quorumtool`"),
  )
    .option("-l", "list the members")
    .option("-s", "status; exit code 2 without quorum")
    .option("-i", "addresses instead of names (the default)");
  setAction(quorum, (options) =>
    showQuorum(
      options,
      quorum.opts<{ l?: boolean; s?: boolean }>().l === true && !quorum.opts<{ s?: boolean }>().s,
    ),
  );
  addUp(program, output, setAction);
  addCheck(program, output, setAction);
  addKeys(program, output, setAction);
  addRecover(program, output, setAction);
  addInvitation(program, output, setAction);
  addWitness(program, output, setAction);
  addUpgrade(program, output, setAction);
  addConfig(program, output, setAction);
  addBackup(program, output, setAction);
  addNodes(program, output, setAction);
  addVms(program, output, setAction);
  addGroups(program, setAction);
  addRebalance(program, output, setAction);
  addStorage(program, output, setAction);
  addMastership(program, output, setAction);
  addNotify(program, output, setAction);
  addEvents(program, output);
  addHistory(program, output, setAction);
  addRecording(program, setAction);
  addSimulate(program, output, end);
  addCompletion(program, output);
  addExamples(program);
  groupCommands(program);
  return program;
}

/** Adds the commands for the tokens that give access to the console over the network. */
function addTokens(program: Command, setAction: SetAction): void {
  const token = program
    .command("token")
    .summary("manage access tokens for the console")
    .description("manage access tokens for the console over the network");
  const creating = withNodeOptions(token.command("create"), "act")
    .description("create a token to log in with; it is shown only once")
    .argument("<name>", "name of its user, for the journal")
    .addOption(
      choiceOption(
        "--role <role>",
        "viewer (default): may only look; vm-operator: may start, stop, restart and move VMs, and use their screens; operator: may change everything, like root",
        CONSOLE_ROLES,
      ),
    )
    .option(
      "--expires <time>",
      "end the token and its logins after this time: 8h, 90d (default: never)",
      tokenLifetime,
    );
  setAction(creating, (options) => {
    const { role = "viewer", expires } = creating.opts<{ role?: ConsoleRole; expires?: number }>();
    return createToken(options, creating.args[0] ?? "", role, expires);
  });
  setAction(withNodeOptions(token.command("list"), "act").description("list the tokens"), listTokens);
  const revoking = withNodeOptions(token.command("revoke"), "act")
    .description("revoke a token, at once and on all nodes")
    .argument("<name>");
  setAction(revoking, (options) => revokeToken(options, revoking.args[0] ?? ""));
}

function addCompletion(program: Command, output: Output): void {
  program
    .command("completion")
    .description("print the completion script for a shell")
    .addArgument(new Argument("<shell>", "which").choices(SHELLS))
    .action((shell: (typeof SHELLS)[number]) => {
      output.write(completionScript(shell, completionPoints(program)));
    });
}
