import { type Command, Help } from "commander";

/** Every top-level command that is not hidden, in the order of `quorate --help`. */
export const HELP_GROUPS: Readonly<Record<string, readonly string[]>> = {
  "Daily work:": ["status", "vm", "why", "top", "console"],
  "Maintain hosts:": ["node", "shutdown", "upgrade", "master", "disarm", "arm"],
  "Place VMs:": ["plan", "rebalance", "group"],
  "Check that failover will work:": ["check", "drill", "storage", "self-test"],
  "Monitor and investigate:": ["incident", "log", "events", "links", "metrics"],
  "Set up a cluster:": ["up", "invite", "join", "witness", "init"],
  "Configure:": ["config", "notify", "keys", "token"],
  "Back up and recover:": ["backup", "restore", "recover"],
  "In place of corosync's tools:": ["nodes", "quorum"],
  "Report bugs:": ["record", "replay"],
  "Help:": ["completion", "help"],
};

/** The subcommands that are not hidden from the help. */
export function listedCommands(command: Command): Command[] {
  return new Help().visibleCommands(command).filter((each) => command.commands.includes(each));
}

/** Call this after the last command is added, because later ones would inherit this order for their subcommands. */
export function groupCommands(program: Command): void {
  const standard = new Help();
  const order = Object.values(HELP_GROUPS).flat();
  const commands = standard
    .visibleCommands(program)
    .toSorted((left, right) => order.indexOf(left.name()) - order.indexOf(right.name()));
  for (const [heading, names] of Object.entries(HELP_GROUPS)) {
    for (const command of commands) if (names.includes(command.name())) command.helpGroup(heading);
  }
  program.configureHelp({
    ...program.configureHelp(),
    visibleCommands: () => commands,
    // Commander would list the groups in the order in which their commands were registered.
    groupItems: (_registered, visible, groupOf) => standard.groupItems(visible, visible, groupOf),
  });
}
