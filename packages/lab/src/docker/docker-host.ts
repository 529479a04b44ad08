/** A host with its own Docker daemon, on which tests run commands. */
import { type ChildProcess, spawn } from "node:child_process";
import { QuorateError } from "@quorate/contracts";
import { ShellHost } from "../test-bed.ts";
import { type CommandOptions, type CommandResult, tryCommand } from "../command.ts";
import {
  allPids,
  identifyProcess,
  type ProcessId,
  readNamespace,
  signalProcess,
  waitUntil,
} from "../processes.ts";

/** The timeout only catches hangs. It must allow for building an image on a busy computer. */
const LIMIT_MS = 400_000;

/** The environment of a root login. The test bed's command wrappers come first in PATH. */
const LOGIN = [
  ...["env", "-i", "HOME=/root", "USER=root", "LANG=C.UTF-8", "TERM=dumb", "SHELL=/bin/sh"],
  "PATH=/run/typed:/usr/sbin:/usr/bin:/sbin:/bin",
  // Several nodes with real-time priority would starve the computer that they share.
  "QUORATE_REAL_TIME=no",
];

export class DockerHost extends ShellHost {
  readonly name: string;
  readonly #holder: ProcessId;
  readonly #directory: string;

  /** `directory` is the working directory for commands. */
  constructor(name: string, holder: ProcessId, directory: string) {
    super();
    this.name = name;
    this.#holder = holder;
    this.#directory = directory;
  }

  try(script: string, options: CommandOptions = {}): Promise<CommandResult> {
    return this.#enter(["sh", "-c", script], options);
  }

  /** Like `run`, but on a terminal, where Docker behaves differently. Returns the terminal's output. */
  async type(script: string): Promise<string> {
    const argv = ["script", "--quiet", "--flush", "--return", "--command", `set -e\n${script}`, "/dev/null"];
    return this.outputOf(script, await this.#enter(argv)).replaceAll("\r\n", "\n");
  }

  /** Starts a program on the host, outside its containers. */
  spawn(argv: readonly string[]): ChildProcess {
    const [file = "", ...rest] = this.#inHost(argv);
    return spawn(file, rest, { detached: true, stdio: ["ignore", "pipe", "pipe"] });
  }

  /**
   * Kills every process in the host's network namespace, including its containers and VMs. Throws if the host shares
   * the computer's network.
   */
  async kill(): Promise<void> {
    const network = readNamespace(this.#holder.pid, "net");
    if (network === null || network === readNamespace(process.pid, "net"))
      throw new QuorateError("TOOL_FAILED", `${this.name} has no network of its own`, "Is it on?");
    const isEmpty = () => {
      const left = allPids()
        .filter((pid) => pid !== this.#holder.pid && readNamespace(pid, "net") === network)
        .flatMap((pid) => identifyProcess(pid) ?? []);
      // All are stopped first, so that none sees another exit and records it.
      for (const signal of ["SIGSTOP", "SIGKILL"] as const)
        for (const each of left) signalProcess(each, signal);
      return left.length === 0;
    };
    if (!(await waitUntil(isEmpty, LIMIT_MS)))
      throw new QuorateError("TOOL_FAILED", `processes of ${this.name} do not end`, "Try again.");
    // The holder dies last, because the kernel cannot reuse the namespace's id while it lives.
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
