/** Starts the process that encrypts one live migration. This process renews the gates, so it must not do that itself. */
import { spawn } from "node:child_process";
import { randomBytes, randomInt } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { MIGRATION_PORTS, type MigrationRelay, QuorateError } from "@quorate/contracts";
import { dropPriority, libvirtAccount, toolEnvironment, VM_USER_FIRST, VM_USER_LAST } from "@quorate/host";
import { type Account, NO_NEW_PRIVILEGES } from "@quorate/runtime";

type Range = { readonly first: number; readonly last: number };

export interface RelayOrder extends MigrationRelay {
  readonly role: "source" | "target";
  readonly ports: Range;
  /** The users that may be at the other end on loopback. */
  readonly users: readonly Range[];
  /** The user that the relay becomes before it opens a socket. */
  readonly account: Account | undefined;
  /** The number of the VM whose taps must forward before the target takes its memory. */
  readonly vmNumber?: number | undefined;
  readonly disks?: DisksOrder | undefined;
}

/** Makes a relay carry the disks instead of the memory. The limit is for all connections together. */
export interface DisksOrder {
  readonly connections: number;
  /** This process's tools are at both ends, instead of QEMU. The target's is started after its relay, so it may not listen yet. */
  readonly isFileCopy?: true;
  /** The target's tool may run as this user. */
  readonly vmUser?: number;
  readonly bandwidthMibPerS?: number | undefined;
}

/** What a relay prints when it gives up. */
export interface RelayFailure {
  readonly message: string;
  /** It could not make its connection. */
  readonly isUnreachable: boolean;
}

export interface Relay {
  readonly port: number;
  /** The owner of its sockets. */
  readonly user: number;
  /** Why the relay has ended by itself. The message is empty if it has not. */
  failure(): RelayFailure;
  /** How much the source's relay for the disks has sent, as of a moment ago. */
  sentBytes(): number;
  close(): void;
}

const only = (value: number): Range => ({ first: value, last: value });
const ownUser = () => only(process.getuid?.() ?? 0);
const qemuUsers = () => [
  ownUser(),
  only(libvirtAccount().user),
  { first: VM_USER_FIRST, last: VM_USER_LAST },
];

/** The loopback address is random, because two targets may choose the same port. */
export function newMigrationRelay(address: string): MigrationRelay {
  const loopback = [127, randomInt(1, 255), randomInt(1, 255), randomInt(1, 255)].join(".");
  return { key: randomBytes(32).toString("hex"), address, loopback };
}

export function startTargetRelay(
  relay: MigrationRelay,
  account?: Account,
  vmNumber?: number,
  disks?: DisksOrder,
): Promise<Relay> {
  const toolUsers = [ownUser(), ...(disks?.vmUser === undefined ? [] : [only(disks.vmUser)])];
  return start({
    ...relay,
    role: "target",
    ports: MIGRATION_PORTS,
    users: disks?.isFileCopy === true ? toolUsers : qemuUsers(),
    account,
    vmNumber,
    disks,
  });
}

/** libvirt's daemon opens the connection for the memory, and hands it to QEMU. QEMU opens those for the disks. */
export function startSourceRelay(
  relay: MigrationRelay,
  port: number,
  account?: Account,
  disks?: DisksOrder,
): Promise<Relay> {
  const users = disks === undefined || disks.isFileCopy === true ? [ownUser()] : qemuUsers();
  return start({ ...relay, role: "source", ports: only(port), users, account, disks });
}

/** A client only sees that its connection on loopback has broken, not that the relay could not make its own. */
export function withRelayFailure(error: unknown, failure: RelayFailure | undefined, what: string): unknown {
  if (!(error instanceof QuorateError) || failure?.isUnreachable !== true) return error;
  const hint = `Open TCP ${MIGRATION_PORTS.first} to ${MIGRATION_PORTS.last} between the hosts. See: quorate check`;
  return new QuorateError(error.code, `The guest's ${what} could not be sent: ${failure.message}.`, hint, {
    cause: error,
  });
}

function readFailure(printed: string): RelayFailure {
  try {
    return JSON.parse(printed) as RelayFailure;
  } catch {
    // Node prints a crash as plain text.
    return { message: printed.trim(), isUnreachable: false };
  }
}

function start(order: RelayOrder): Promise<Relay> {
  const source = join(import.meta.dirname, "relay-main.ts");
  const file = existsSync(source) ? source : join(import.meta.dirname, "migration-relay.js");
  // All relays have one user, and SIGUSR1 would open Node's debugger to another of them.
  const flags = ["--no-warnings", "--disable-sigusr1"];
  const [command, ...args] = [...NO_NEW_PRIVILEGES, process.execPath, ...flags, file];
  const child = spawn(command, args, { env: toolEnvironment() });
  dropPriority(child.pid);
  let said = "";
  child.stderr.setEncoding("utf8").on("data", (text: string) => (said += text));
  child.stdin.on("error", () => {}).write(`${JSON.stringify(order)}\n`);
  const failure = () => readFailure(said);
  const user = order.account?.uid ?? ownUser().first;
  return new Promise((resolve, reject) => {
    const refuse = (cause: string) => {
      const message = `The encryption could not be started on the migration's ${order.role}: ${cause}.`;
      reject(new QuorateError("MIGRATION_REFUSED", message, "The VM stays on its current host. Try again."));
    };
    child.on("error", ({ message }) => refuse(message)).on("close", () => refuse(failure().message));
    const lines = createInterface({ input: child.stdout });
    lines.once("line", (port) => {
      let sent = 0;
      lines.on("line", (bytes) => (sent = Number(bytes)));
      resolve({
        port: Number(port),
        user,
        failure,
        sentBytes: () => sent,
        close: () => child.kill("SIGKILL"),
      });
    });
  });
}
