/** A host with a Docker of its own: commands typed on it. */
import { type ChildProcess, spawn } from "node:child_process";
import { QuorateError } from "@quorate/contracts";
import { TypedHost } from "../bed.ts";
import { type CommandOptions, type CommandResult, tryCommand } from "../command.ts";
import {
  allPids,
  nameProcess,
  type ProcessName,
  readNamespace,
  signalProcess,
  waitUntil,
} from "../processes.ts";

/** Generous: it ends what hangs. An image is built within it on a machine that has other things to do. */
const LIMIT_MS = 400_000;

/** As at root's login; the commands that differ here come first. */
const LOGIN = [
  ...["env", "-i", "HOME=/root", "USER=root", "LANG=C.UTF-8", "TERM=dumb", "SHELL=/bin/sh"],
  "PATH=/run/typed:/usr/sbin:/usr/bin:/sbin:/bin",
];

export class DockerHost extends TypedHost {
  readonly name: string;
  readonly #holder: ProcessName;
  readonly #directory: string;

  /** `folder`: where commands are typed. */
  constructor(name: string, holder: ProcessName, directory: string) {
    super();
    this.name = name;
    this.#holder = holder;
    this.#directory = directory;
  }

  try(script: string, options: CommandOptions = {}): Promise<CommandResult> {
    return this.#enter(["sh", "-c", script], options);
  }

  /** As `run` at a terminal, as a person types it: Docker behaves otherwise there. Gives what the terminal showed. */
  async type(script: string): Promise<string> {
    const argv = ["script", "--quiet", "--flush", "--return", "--command", `set -e\n${script}`, "/dev/null"];
    return this.outputOf(script, await this.#enter(argv)).replaceAll("\r\n", "\n");
  }

  /** A program on the host, outside of its containers. */
  spawn(argv: readonly string[]): ChildProcess {
    const [file = "", ...rest] = this.#inHost(argv);
    return spawn(file, rest, { detached: true, stdio: ["ignore", "pipe", "pipe"] });
  }

  /** Kills all that runs on it, its containers and VMs too: they share its network. Not for a host on the machine's network. */
  async kill(): Promise<void> {
    const network = readNamespace(this.#holder.pid, "net");
    if (network === null || network === readNamespace(process.pid, "net"))
      throw new QuorateError("TOOL_FAILED", `${this.name} has no network of its own`, "Is it on?");
    const isEmpty = () => {
      const left = allPids()
        .filter((pid) => pid !== this.#holder.pid && readNamespace(pid, "net") === network)
        .flatMap((pid) => nameProcess(pid) ?? []);
      // None is to see another one end, and write that down.
      for (const signal of ["SIGSTOP", "SIGKILL"] as const)
        for (const each of left) signalProcess(each, signal);
      return left.length === 0;
    };
    if (!(await waitUntil(isEmpty, LIMIT_MS)))
      throw new QuorateError("TOOL_FAILED", `processes of ${this.name} do not end`, "Try again.");
    // Last: while it lives, the kernel gives the number of its network to no other.
    signalProcess(this.#holder, "SIGKILL");
  }

  #enter(argv: readonly string[], options: CommandOptions = {}): Promise<CommandResult> {
    return tryCommand(this.#inHost(argv), { timeoutMs: LIMIT_MS, ...options });
  }

  #inHost(argv: readonly string[]): string[] {
    const enter = ["nsenter", "--target", String(this.#holder.pid), "--mount", "--uts", "--net", "--pid"];
    return [...enter, `--wdns=${this.#directory}`, "--", ...LOGIN, ...argv];
  }
}
