/** The exit codes of every command. The numbers 2, 105 and 107 match those of other cluster tools. */
export const EXIT_CODES = {
  ok: 0,
  error: 1,
  notQuorate: 2,
  usage: 64,
  unreachable: 69,
  configuration: 78,
  noSuchThing: 105,
  unsafeWithoutForce: 107,
} as const;

export type ExitCode = (typeof EXIT_CODES)[keyof typeof EXIT_CODES];

/**
 * Every expected failure, with the exit code of a command that ends with it. docs/reference/errors.md is generated from
 * this table, and a test checks that they agree.
 */
export const ERROR_TABLE = {
  CONFIG_SYNTAX: { exit: EXIT_CODES.configuration, meaning: "The configuration file has a syntax error." },
  CONFIG_INVALID: {
    exit: EXIT_CODES.configuration,
    meaning: "The configuration has values that cannot work.",
  },
  CONFIG_UNREADABLE: { exit: EXIT_CODES.configuration, meaning: "The configuration file cannot be read." },
  CONFIG_STALE: {
    exit: EXIT_CODES.error,
    meaning: "The change is based on an older version of the configuration.",
  },
  KEY_INVALID: {
    exit: EXIT_CODES.configuration,
    meaning: "The cluster key is missing, unreadable or of the wrong size.",
  },
  KEY_MODE: { exit: EXIT_CODES.configuration, meaning: "The cluster key can be read by others." },
  NODE_UNKNOWN: {
    exit: EXIT_CODES.noSuchThing,
    meaning: "The node list has no node with that id, name or address.",
  },
  STATE_MISSING: {
    exit: EXIT_CODES.configuration,
    meaning: "The state directory is empty. The node may have lost its votes, so it does not start.",
  },
  STATE_CORRUPT: { exit: EXIT_CODES.error, meaning: "A state file is damaged: its checksum is wrong." },
  STATE_TORN: { exit: EXIT_CODES.error, meaning: "A state file is incomplete." },
  STATE_FOREIGN: { exit: EXIT_CODES.error, meaning: "Another version of Quorate wrote a state file." },
  RECORDING_INVALID: {
    exit: EXIT_CODES.configuration,
    meaning: "A recording is damaged, or this version cannot replay it.",
  },
  BUNDLE_INVALID: {
    exit: EXIT_CODES.configuration,
    meaning: "The file is not an incident, is damaged, or is from a later version.",
  },
  BACKUP_INVALID: {
    exit: EXIT_CODES.configuration,
    meaning: "The file is not a backup, is damaged, or is from a later version.",
  },
  NOT_ROOT: { exit: EXIT_CODES.error, meaning: "The command needs root." },
  NEEDS_PACKAGE: {
    exit: EXIT_CODES.error,
    meaning: "The command sets up hosts with Quorate's package, and this is a container.",
  },
  TOOL_MISSING: { exit: EXIT_CODES.error, meaning: "A system tool is not installed." },
  TOOL_FAILED: { exit: EXIT_CODES.error, meaning: "A system tool ended with an error." },
  INTERFACE_MISSING: { exit: EXIT_CODES.error, meaning: "The network interface does not exist." },
  ADDRESS_MISSING: {
    exit: EXIT_CODES.error,
    meaning: "This host has none of the addresses that the configuration gives it.",
  },
  ADDRESS_IN_USE: { exit: EXIT_CODES.error, meaning: "Another computer answers for the address." },
  PORT_TAKEN: { exit: EXIT_CODES.error, meaning: "Another program listens on the port." },
  SYMLINK_REFUSED: {
    exit: EXIT_CODES.error,
    meaning: "The path is a symbolic link, which could lead elsewhere.",
  },
  SERVICE_FAILED: {
    exit: EXIT_CODES.error,
    meaning: "The managed service did not start or does not answer.",
  },
  DISK_FULL: { exit: EXIT_CODES.error, meaning: "The state could not be written." },
  HOST_UNREACHABLE: { exit: EXIT_CODES.unreachable, meaning: "A host cannot be reached by ssh." },
  BUS_UNREACHABLE: { exit: EXIT_CODES.unreachable, meaning: "The node's local NATS server does not answer." },
  REQUEST_TIMEOUT: {
    exit: EXIT_CODES.unreachable,
    meaning: "No answer came in time. A change may have been made, unless the message says otherwise.",
  },
  MESSAGE_INVALID: { exit: EXIT_CODES.error, meaning: "A message has an unexpected format." },
  NOT_MASTER: {
    exit: EXIT_CODES.error,
    meaning: "There is no master at present, or this node is not the master.",
  },
  NOT_QUORATE: { exit: EXIT_CODES.notQuorate, meaning: "This node has no quorum." },
  UNSAFE: { exit: EXIT_CODES.unsafeWithoutForce, meaning: "That is unsafe, and was refused." },
  MACHINES_OFF: {
    exit: EXIT_CODES.error,
    meaning: "The configuration has no section `machines`, so Quorate manages no VMs.",
  },
  MACHINE_UNKNOWN: { exit: EXIT_CODES.noSuchThing, meaning: "Quorate manages no VM with that name." },
  MACHINE_EXISTS: { exit: EXIT_CODES.error, meaning: "Another VM has that name, UUID, MAC address or disk." },
  MACHINE_NOT_RUNNING: { exit: EXIT_CODES.error, meaning: "The command needs a running VM." },
  MACHINE_BUSY: {
    exit: EXIT_CODES.error,
    meaning: "The VM is being moved or started and cannot be changed now.",
  },
  DEFINITION_BROKEN: { exit: EXIT_CODES.configuration, meaning: "A VM's definition cannot be used." },
  FIRMWARE_STATE_UNAVAILABLE: {
    exit: EXIT_CODES.error,
    meaning: "A VM's UEFI variables or TPM state cannot be read, written or fetched.",
  },
  DEFINITION_MISSING: {
    exit: EXIT_CODES.error,
    meaning: "None of the reachable nodes has the VM's definition.",
  },
  HYPERVISOR_DOWN: { exit: EXIT_CODES.error, meaning: "Libvirt does not answer on this host." },
  STORAGE_UNREACHABLE: {
    exit: EXIT_CODES.error,
    meaning: "A VM's disk cannot be reached from this host.",
  },
  NO_MEMORY: { exit: EXIT_CODES.error, meaning: "The host does not have enough memory for the VM." },
  MIGRATION_REFUSED: {
    exit: EXIT_CODES.error,
    meaning: "A move failed; the VM stays on its current host.",
  },
  NODE_MAY_BE_ON: {
    exit: EXIT_CODES.error,
    meaning: "The node still runs, or may still run, so it cannot be confirmed as off.",
  },
  SECRETS_INVALID: {
    exit: EXIT_CODES.configuration,
    meaning:
      "The file with a power device's password is missing, can be read by others, or has an invalid line.",
  },
  NOTIFY_INVALID: {
    exit: EXIT_CODES.configuration,
    meaning: "The file notify.conf is missing, is open to other users, or has an invalid line.",
  },
  WATCHDOG_MISSING: {
    exit: EXIT_CODES.error,
    meaning: "The host has no active watchdog, and the VM is not started without one.",
  },
  WATCHDOG_UNUSABLE: {
    exit: EXIT_CODES.error,
    meaning: "The host's watchdog cannot be used: another program has it, or it cannot be set or stopped.",
  },
  POWER_STILL_ON: { exit: EXIT_CODES.error, meaning: "A power device does not report that the host is off." },
  GATE_OPEN: {
    exit: EXIT_CODES.error,
    meaning: "The packet filter (gate) must be closed for this, and is open.",
  },
  REPLICA_OFF: {
    exit: EXIT_CODES.error,
    meaning: "This node does not keep copies of the other nodes' VM lists.",
  },
  JOURNAL_MISSING: { exit: EXIT_CODES.noSuchThing, meaning: "This node has no journal yet." },
  JOURNAL_UNREADABLE: { exit: EXIT_CODES.error, meaning: "The node's journal cannot be read." },
  NOTHING_KNOWN: {
    exit: EXIT_CODES.noSuchThing,
    meaning: "No reachable host has a record of that.",
  },
  SCENARIO_UNKNOWN: { exit: EXIT_CODES.noSuchThing, meaning: "The simulator has no scenario of that name." },
  SCENARIO_INVALID: {
    exit: EXIT_CODES.configuration,
    meaning: "A scenario's files are wrong or incomplete.",
  },
  LOGIN_REFUSED: {
    exit: EXIT_CODES.error,
    meaning: "A login to the console failed, or the user may not change anything.",
  },
  USAGE: { exit: EXIT_CODES.usage, meaning: "The command line is wrong." },
  PARTLY_DONE: {
    exit: EXIT_CODES.error,
    meaning: "A command was refused after it had changed something. The message says what stays.",
  },
  ALREADY_RUNNING: { exit: EXIT_CODES.error, meaning: "Another process does this already." },
} as const;

export type ErrorCode = keyof typeof ERROR_TABLE;

/** An expected failure: what happened (message) and what to do about it (hint). */
export class QuorateError extends Error {
  readonly code: ErrorCode;
  readonly hint: string;

  constructor(code: ErrorCode, message: string, hint: string, options?: ErrorOptions) {
    super(message, options);
    this.name = "QuorateError";
    this.code = code;
    this.hint = hint;
  }

  get exitCode(): ExitCode {
    return ERROR_TABLE[this.code].exit;
  }
}

/** Whether the request may have been carried out, or may yet be. */
export function isOutcomeUnknown(error: unknown): error is QuorateError & { code: "REQUEST_TIMEOUT" } {
  return error instanceof QuorateError && error.code === "REQUEST_TIMEOUT";
}

/**
 * The code with which a command ends if it fails after it has changed something, because two exit codes promise that
 * nothing was done.
 */
export function codeAfterChanges({ code, exitCode }: QuorateError): ErrorCode {
  return exitCode === EXIT_CODES.usage || exitCode === EXIT_CODES.unsafeWithoutForce ? "PARTLY_DONE" : code;
}

/** For `catch`, where an expected failure only means that something is unknown. Any other error is a bug. */
export function nullIfExpected(error: unknown): null {
  if (error instanceof QuorateError) return null;
  throw error;
}

/** Makes a `switch` over a union exhaustive. Reaching it at run time is a bug. */
export function assertNever(value: never): never {
  throw new Error(`unreachable: ${JSON.stringify(value)}`);
}

/** Throws if an invariant is broken, because crashing is safer than continuing in an unforeseen state. */
export function invariant(condition: boolean, message: string): asserts condition {
  if (!condition) throw new Error(`invariant broken: ${message}`);
}
