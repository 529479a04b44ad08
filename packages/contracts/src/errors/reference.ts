/** Renders docs/reference/errors.md from the error table. generate.ts writes the file, and a test checks it. */
import { ERROR_TABLE, type ErrorCode, EXIT_CODES } from "./errors.ts";

const EXIT_MEANINGS: Record<keyof typeof EXIT_CODES, string> = {
  ok: "Done, or nothing to do.",
  error: "It failed; the message says why and what to do.",
  notQuorate: "This node has no quorum (as `corosync-quorumtool`).",
  usage: "The command line is wrong. Nothing was done.",
  unreachable: "The node, or another service that was asked, does not answer.",
  configuration: "The configuration, a key or the state directory cannot be used.",
  noSuchThing: "The node, VM, journal or scenario that was named does not exist.",
  unsafeWithoutForce: "It would be unsafe, so nothing was done.",
};

/** The usual remedy for each code. An error's own hint is more specific and takes precedence. */
const REMEDIES: Record<ErrorCode, string> = {
  CONFIG_SYNTAX: "Correct the line and column named; `quorate config check FILE` names all of them at once.",
  CONFIG_INVALID:
    "Correct the file and check it with `quorate config check FILE`. The running configuration stays in force.",
  CONFIG_UNREADABLE: "Name the file with `--config`, or check its path and mode.",
  CONFIG_STALE:
    "Somebody else changed it meanwhile. Make the change again in the output of `quorate config show`, then apply it.",
  KEY_INVALID:
    "Copy the keys directory from another node and keep the files' modes. Only the first node of a cluster creates keys, with `quorate init`.",
  KEY_MODE: "Run `chmod go=` on the file named. If others may have read it: `quorate keys rotate`.",
  NODE_UNKNOWN: "Name a node by its id, name or address, as `quorate nodes` lists them.",
  STATE_MISSING: "For a new node: `quorate init`. For a node that lost its disk: recover.md, “A lost disk”.",
  STATE_CORRUPT: "Check the disk. Never copy another node's file: recover.md, “A lost vote”.",
  STATE_TORN: "As for `STATE_CORRUPT`: the disk lost data that it had confirmed.",
  STATE_FOREIGN: "Install the newer version again; an older one cannot read its state.",
  RECORDING_INVALID: "Record again, or replay with the version that the message names.",
  BUNDLE_INVALID:
    "Write the file again with `quorate incident --bundle FILE`, or read it with the version that the message names.",
  BACKUP_INVALID: "Use another copy of the backup, or make a new one: `quorate backup FILE`.",
  NOT_ROOT: "Run it as root.",
  NEEDS_PACKAGE: "deploy/compose/README.md says how it is done with containers.",
  TOOL_MISSING: "Install the package that the message names.",
  TOOL_FAILED: "The message contains the tool's own error; correct that.",
  INTERFACE_MISSING: "Create the interface, or correct `CloudIpDev`.",
  ADDRESS_MISSING:
    "Set the address on the host, or start with the right `--node-id`. If the cluster has a new `ring0_addr` for the node, write that into its `cluster.conf` too.",
  ADDRESS_IN_USE: "Find the computer by the MAC address in the message and take the address away from it.",
  PORT_TAKEN: "Find the program: `ss -lntup`. Stop it, or move the port.",
  SYMLINK_REFUSED: "Remove the link, or choose a path in a directory that only root may write.",
  SERVICE_FAILED: "Read the service's own log: `managed-service.log` in the log directory, or its journal.",
  DISK_FULL: "Free space on the file system of the state directory. It is tried again automatically.",
  HOST_UNREACHABLE: "Run `ssh HOST` as the same user to see the full error.",
  BUS_UNREACHABLE:
    "Check that the node runs: `quorate status`. If it does, look at `nats-server.log` in the log directory.",
  REQUEST_TIMEOUT:
    "`quorate status` shows which process or node does not answer. `quorate config log` shows whether a change was made.",
  MESSAGE_INVALID:
    "Check that all nodes run the same version. A file in the run directory is written again at the next start.",
  NOT_MASTER:
    "Wait for the election (about two token timeouts), then try again. If there is still no master: `quorate status`.",
  NOT_QUORATE: "Bring back enough nodes; `quorate status` lists those that are missing.",
  UNSAFE: "First do what the message says. Use `--force`, where it exists, only if you are sure.",
  MACHINES_OFF: "Add the section, with `libvirt_tools: follow` in it, by `quorate config apply FILE`.",
  MACHINE_UNKNOWN: "`quorate vm list` shows all VMs and their hosts.",
  MACHINE_EXISTS:
    "Give it its own name, UUID and disks, or remove the other VM: `quorate vm list`. A disk that guests share is `<shareable/>` in both.",
  MACHINE_NOT_RUNNING: "`quorate vm show NAME` shows its state, and what it waits for.",
  MACHINE_BUSY: "Wait until `quorate vm show NAME` says that it runs or is stopped.",
  DEFINITION_BROKEN:
    "Correct the XML at the place named; `virsh dumpxml NAME` gives what libvirt itself has.",
  FIRMWARE_STATE_UNAVAILABLE: "Check the file or the node that the message names.",
  DEFINITION_MISSING: "Bring back a node that has it, or define it again: `quorate vm define FILE`.",
  HYPERVISOR_DOWN: "Check libvirt with `virsh list` on the host. It is tried again automatically.",
  STORAGE_UNREACHABLE:
    "Check the storage and the network to it. `quorate vm show NAME` says whether Quorate lets the VM reach it.",
  NO_MEMORY: "Free memory, or move a VM away. Another host is tried automatically.",
  MIGRATION_REFUSED:
    "The message contains libvirt's own error. Try again, or stop the VM and start it on the other host.",
  NODE_MAY_BE_ON:
    "Switch the host off and try again when `quorate status` shows it as fenced; a host that runs comes back automatically.",
  SECRETS_INVALID:
    "Write `key=value` lines into the file that `secrets_file` names, on every host: `install -m 600 -o root FILE PATH`.",
  NOTIFY_INVALID: "Correct what the message names, then run `quorate notify test`.",
  WATCHDOG_MISSING: "Load the driver of the board's watchdog, or correct the section `fencing.watchdog`.",
  WATCHDOG_UNUSABLE: "The message says what is wrong; `wdctl` shows the watchdog's properties.",
  POWER_STILL_ON: "Switch the host off by hand, then `quorate node confirm-off N`.",
  GATE_OPEN: "Close it first.",
  REPLICA_OFF: "Ask a node with `replication: on`.",
  JOURNAL_MISSING: "Start the node once, or name its state directory with `--state-dir`.",
  JOURNAL_UNREADABLE: "Run the command as root. The message contains SQLite's own error.",
  NOTHING_KNOWN:
    "Check the name or the time. `quorate incident` lists what the reachable hosts have recorded.",
  SCENARIO_UNKNOWN: "The message lists similar names.",
  SCENARIO_INVALID: "Correct the file at the place named.",
  LOGIN_REFUSED: "Run `quorate console` on the host, and open the link that it prints.",
  USAGE: "`quorate COMMAND --help`.",
  PARTLY_DONE: "Remove the cause, and repeat the command. It continues from there.",
  ALREADY_RUNNING: "Wait until it is done, or end the process that the message names.",
};

/** Renders every exit code and every error code, in the order of their tables. */
export function errorsMarkdown(): string {
  const exits = Object.entries(EXIT_CODES).map(([name, code]) => {
    const meaning = EXIT_MEANINGS[name as keyof typeof EXIT_CODES];
    return `| ${code} | ${meaning} |`;
  });
  const errors = Object.entries(ERROR_TABLE).map(([code, { exit, meaning }]) => {
    const remedy = REMEDIES[code as ErrorCode];
    return `| \`${code}\` | ${exit} | ${meaning} | ${remedy} |`;
  });
  return `${[
    "# Errors and exit codes",
    "",
    "<!-- Generated from packages/contracts/src/errors/errors.ts and reference.ts by `node deploy/checks/generated.ts --write`. Do not edit. -->",
    "",
    "Every known failure has a code, a sentence that says what happened, and one that says what to do:",
    "",
    "```",
    "quorate: No node 77 is in the node list.",
    "  what to do: The list has: 2 (172.31.223.46), 4 (172.31.223.47), 8 (172.31.223.48). Name a node by its id, name or address.",
    "```",
    "",
    'With `--json`, the error is printed on stdout as `{"error":{"code","message","hint"}}`. Logs carry `code` and `hint`. Scripts',
    "should test the exit code or `code`, because the sentences may change.",
    "",
    "The codes that `quorate status` prints for a degraded cluster are listed under [problems](problems.md).",
    "",
    "## Exit codes",
    "",
    "| code | meaning |",
    "|---:|---|",
    ...exits,
    "",
    "## Error codes",
    "",
    "| code | exit | meaning | what helps in most cases |",
    "|---|---:|---|---|",
    ...errors,
  ].join("\n")}\n`;
}
