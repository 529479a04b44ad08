/**
 * Runs scripts on hosts through the user's own ssh, with their configuration, agent, known hosts and passwords. All
 * commands to a host share one connection.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { lookup } from "node:dns/promises";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { setTimeout } from "node:timers/promises";
import { quotedForShell } from "@quorate/queries";
import { ISSUER_VARIABLE, QuorateError } from "@quorate/contracts";
import { hostAddresses, issuer } from "@quorate/runtime";

export interface ShellResult {
  code: number;
  stdout: string;
  stderr: string;
}

/** A root shell on one host. */
export interface HostShell {
  readonly name: string;
  /** Runs a shell script as root. It reads `input`, if there is one, as its standard input. */
  run(script: string, input?: Readable): Promise<ShellResult>;
}

const CONNECT_LIMIT_S = 10;
/**
 * A host that loses power sends nothing, and ssh would wait forever. With these keep-alives it gives up after 15 s, one
 * interval after the last probe that may be missed. sshd answers them even while a command produces no output.
 */
const ALIVE_EVERY_S = 3;
const ALIVE_MISSED_MAX = 4;
/** A shared connection closes after this idle time, in case this process is killed before it can close it. */
const IDLE_LIMIT_S = 60;
/** With its defaults, a jump host's sshd drops some connections once ten have not authenticated yet (`MaxStartups`). */
const OPENING_MAX = 8;
const RETRY_PAUSES_MS = [300, 1000, 2000];
const DROPPED = /kex_exchange_identification|Exceeded MaxStartups/;
/** A jump host that cannot reach the target also closes the connection. A retry would only fail as slowly again. */
const UNANSWERED =
  /open failed|timed out|No route to host|resolve hostname|verification failed|Permission denied/i;
const KEY_REFUSED = /verification failed/i;
const KEY_CHANGED = /IDENTIFICATION HAS CHANGED|REVOKED HOST KEY/;
const QUIET = ["-o", "BatchMode=yes"];
/**
 * These override settings meant for interactive logins. With `RemoteCommand` ssh refuses a command, and a terminal
 * would corrupt keys and packages.
 */
const NO_SESSION_SETTINGS = ["-o", "RemoteCommand=none", "-o", "RequestTTY=no"];
/**
 * Every command gets these options, because any of them may have to open the connection: at first, after a break, or
 * after idling.
 */
const SHARED = Object.entries({
  ControlMaster: "auto",
  ControlPersist: IDLE_LIMIT_S,
  ConnectTimeout: CONNECT_LIMIT_S,
  ServerAliveInterval: ALIVE_EVERY_S,
  ServerAliveCountMax: ALIVE_MISSED_MAX,
})
  .flatMap(([key, value]) => ["-o", `${key}=${value}`])
  .concat(NO_SESSION_SETTINGS);

/** The exit code when ssh itself fails, as opposed to the remote command. */
export const SSH_FAILED = 255;

const IDENTIFY_SCRIPT = "echo uid=$(id -u); sudo -n true 2>/dev/null && echo sudo=yes";

interface SshTarget {
  name: string;
  /** The control socket of the shared connection. Null for the local host. */
  socket: string | null;
  /** Extra options for every ssh call to this host. */
  options: readonly string[];
}

interface Login {
  target: SshTarget;
  result: ShellResult;
}

/** A pool of ssh connections, which stay open until `close`. */
export class Connections {
  readonly #directory = mkdtempSync(join(tmpdir(), "quorate-"));
  readonly #targets: SshTarget[] = [];
  /** The open shells by ssh name. They are reused so that the user is not asked for a password twice. */
  readonly #shells = new Map<string, HostShell>();
  readonly #logins = new Map<string, Promise<Login>>();
  readonly #options = new Map<string, readonly string[]>();
  readonly #waiting: (() => void)[] = [];
  #opening = 0;
  #files = 0;

  /** Adds the shell of a host that connected by invitation and not over ssh. */
  adopt(shell: HostShell): void {
    this.#shells.set(shell.name, shell);
  }

  /** Like `reach`, but throws one QuorateError (HOST_UNREACHABLE or NOT_ROOT) that covers all hosts that failed. */
  async connect(names: readonly string[], mayAsk: boolean): Promise<HostShell[]> {
    const ends = await this.reach(names, mayAsk);
    const failures = ends.filter((end) => end instanceof QuorateError);
    const [failure] = failures;
    if (failure === undefined) return ends.filter((end): end is HostShell => !(end instanceof QuorateError));
    const lines = (part: "message" | "hint") => [...new Set(failures.map((each) => each[part]))].join("\n");
    throw new QuorateError(failure.code, lines("message"), lines("hint"));
  }

  /**
   * Connects to all hosts concurrently without prompts. If `mayAsk`, it then retries the hosts that need input one at a
   * time, with ssh's own prompts. Returns a shell or an error for each host.
   */
  async reach(names: readonly string[], mayAsk: boolean): Promise<(HostShell | QuorateError)[]> {
    const quiet = await Promise.all(
      names.map(async (name) => this.#shells.get(name) ?? (await this.#loginQuietly(name))),
    );
    const ends: (HostShell | QuorateError)[] = [];
    for (const first of quiet) {
      const end = "run" in first ? first : await this.#finish(first, mayAsk);
      if (!(end instanceof QuorateError)) this.#shells.set(end.name, end);
      ends.push(end);
    }
    return ends;
  }

  /** The hosts whose ssh key is unknown here, or has changed. */
  async withRefusedKey(names: readonly string[]): Promise<string[]> {
    const remote = [...new Set(names)].filter((name) => !this.#shells.has(name));
    const logins = await Promise.all(remote.map((name) => this.#loginQuietly(name)));
    return logins.flatMap(({ target, result }) => (KEY_REFUSED.test(result.stderr) ? [target.name] : []));
  }

  /** Exchanges keys with the host, and offers it no credentials. */
  async handshake(name: string, options: readonly string[]): Promise<void> {
    const anonymous = ["-o", "PreferredAuthentications=none", "-o", `ConnectTimeout=${CONNECT_LIMIT_S}`];
    const target = { name, socket: null, options };
    await this.#open(() => ssh(target, [...QUIET, ...NO_SESSION_SETTINGS, ...anonymous], "true"));
  }

  /** Uses these options, which tell ssh the host's key, for all later connections to the host. */
  trust(name: string, options: readonly string[]): void {
    this.#options.set(name, options);
    this.#logins.delete(name);
  }

  /**
   * Returns a path that is deleted by `close`. It is short because a socket path has at most 104 characters, of which
   * the temporary directory of macOS takes half.
   */
  temporaryFile(): string {
    this.#files += 1;
    return join(this.#directory, String(this.#files));
  }

  async #finish({ target, result }: Login, mayAsk: boolean): Promise<HostShell | QuorateError> {
    if (result.code !== SSH_FAILED || !mayAsk || !needsUserInput(result.stderr))
      return shellOf(target, result);
    return shellOf(target, await logIn(target, []));
  }

  /** Tries a login without prompts. The result is cached, because a dead host takes the whole timeout each time. */
  #loginQuietly(name: string): Promise<Login> {
    return this.#logins.getOrInsertComputed(name, () => this.#loginAnew(name));
  }

  async #loginAnew(name: string): Promise<Login> {
    const socket = (await isThisHost(name)) ? null : this.temporaryFile();
    const target = { name, socket, options: this.#options.get(name) ?? [] };
    this.#targets.push(target);
    return { target, result: await this.#open(() => logIn(target, QUIET)) };
  }

  /** Opens a connection when fewer than `OPENING_MAX` are being opened, and again if an sshd drops it before the key exchange. */
  async #open(attempt: () => Promise<ShellResult>): Promise<ShellResult> {
    if (this.#opening < OPENING_MAX) this.#opening += 1;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    let result = await attempt();
    for (const pauseMs of RETRY_PAUSES_MS) {
      if (result.code !== SSH_FAILED || !DROPPED.test(result.stderr) || UNANSWERED.test(result.stderr)) break;
      await setTimeout(pauseMs);
      result = await attempt();
    }
    const next = this.#waiting.shift();
    if (next === undefined) this.#opening -= 1;
    else next();
    return result;
  }

  /** Cleans up without waiting. The connections close themselves after their idle time. */
  abandon(): void {
    rmSync(this.#directory, { recursive: true, force: true });
  }

  async close(): Promise<void> {
    const remote = this.#targets.filter(({ socket }) => socket !== null);
    await Promise.all(remote.map((target) => ssh(target, ["-O", "exit"])));
    this.abandon();
  }
}

function ssh(
  { name, socket, options: own }: SshTarget,
  options: readonly string[],
  command?: string,
): Promise<ShellResult> {
  const args = ["-S", socket ?? "none", ...own, ...options, "--", name];
  return outputOf(spawn("ssh", command === undefined ? args : [...args, command]));
}

async function logIn(target: SshTarget, options: readonly string[]): Promise<ShellResult> {
  if (target.socket === null) return await outputOf(spawn("sh", ["-c", IDENTIFY_SCRIPT]));
  return await ssh(target, [...SHARED, ...options], `sh -c '${IDENTIFY_SCRIPT}'`);
}

/**
 * Whether ssh failed for lack of something that the user can supply: a password, a passphrase, or trust in a new host
 * key.
 */
function needsUserInput(stderr: string): boolean {
  return /Permission denied|verification failed/i.test(stderr) && !KEY_CHANGED.test(stderr);
}

function shellOf(target: SshTarget, result: ShellResult): HostShell | QuorateError {
  const { name } = target;
  const uid = /^uid=(\d+)$/m.exec(result.stdout)?.[1];
  if (uid === undefined) return unreachable(name, result);
  if (uid !== "0" && !/^sudo=yes$/m.test(result.stdout)) {
    return new QuorateError(
      "NOT_ROOT",
      `${name}: this user is not root there, and sudo is missing or asks for a password.`,
      `Name root: root@${name.replace(/^.*@/, "")}. Or allow sudo without a password; run there as root: ` +
        `echo "USER ALL=(ALL) NOPASSWD: ALL" > /etc/sudoers.d/quorate`,
    );
  }
  const root = uid === "0" ? [] : ["sudo", "-n"];
  return { name, run: (script, input) => runAs(root, target, script, input) };
}

/**
 * Runs a script as root. The script is sent first on standard input and read by its exact length, so that `input` can
 * follow it.
 */
function runAs(root: string[], target: SshTarget, script: string, input?: Readable): Promise<ShellResult> {
  const bytes = Buffer.from(
    `export ${ISSUER_VARIABLE}=${quotedForShell(JSON.stringify(issuer()))}\n${script}`,
  );
  const read = `eval "$(head -c ${bytes.length})"`;
  const [file = "", ...args] =
    target.socket === null
      ? [...root, "sh", "-c", read]
      : [
          "ssh",
          "-S",
          target.socket,
          ...target.options,
          ...SHARED,
          "--",
          target.name,
          [...root, "sh", "-c", `'${read}'`].join(" "),
        ];
  const child = spawn(file, args);
  // The script may exit before it has read all of its input.
  child.stdin.on("error", () => undefined);
  child.stdin.write(bytes);
  if (input === undefined) child.stdin.end();
  else input.pipe(child.stdin);
  return outputOf(child);
}

function unreachable(name: string, { code, stderr }: ShellResult): QuorateError {
  const lastLine = stderr.trim().split("\n").at(-1) ?? "";
  const remedies: [RegExp, string][] = [
    [
      KEY_CHANGED,
      "Its ssh key has changed. If the host was reinstalled, this prints the command that removes the old key: ssh",
    ],
    [KEY_REFUSED, "Its ssh key is unknown here. To check and accept it: ssh"],
    [/Permission denied/i, "It accepts none of your ssh keys. To copy one there: ssh-copy-id"],
    [/resolve hostname/i, "Check the name: ssh"],
  ];
  const remedy = remedies.find(([pattern]) => pattern.test(stderr))?.[1] ?? "Try the connection alone: ssh";
  return new QuorateError(
    "HOST_UNREACHABLE",
    `${name}: ${lastLine === "" ? `ssh ended with ${code} and without a message` : lastLine}`,
    `${remedy} ${name}`,
  );
}

/** Returns the user's effective ssh configuration for this host, by keyword in lower case. */
export async function sshSettings(name: string): Promise<Map<string, string>> {
  const { stdout } = await outputOf(spawn("ssh", ["-G", "--", name]));
  return new Map([...stdout.matchAll(/^(\S+) (.*)$/gm)].map(([, key = "", value = ""]) => [key, value]));
}

/** Whether the name refers to the local host, where scripts run without ssh so that the user needs no key for it. */
async function isThisHost(name: string): Promise<boolean> {
  const settings = await sshSettings(name);
  const value = (key: string) => settings.get(key);
  // Without an ssh client there are no settings.
  const port = settings.size === 0 ? "22" : value("port");
  if (port !== "22" || value("proxyjump") !== undefined || value("proxycommand") !== undefined) return false;
  const own = hostAddresses();
  const found = await lookup(value("hostname") ?? name, { all: true }).catch(() => []);
  return found.some(({ address }) => own.includes(address) || /^127\.|^::1$/.test(address));
}

/** Collects a child's output and exit code. It never rejects: a child that cannot be spawned gets the code 127. */
export async function outputOf(child: ChildProcess): Promise<ShellResult> {
  const result = { code: 127, stdout: "", stderr: "" };
  for (const name of ["stdout", "stderr"] as const) {
    child[name]?.setEncoding("utf8").on("data", (text: string) => {
      result[name] += text;
    });
  }
  return await new Promise((resolve) => {
    child.once("error", (error) => resolve({ ...result, stderr: error.message }));
    child.once("close", (code) => resolve({ ...result, code: code ?? 1 }));
  });
}
