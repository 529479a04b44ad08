/** Starts the gate monitor, and answers it. The monitor cuts VMs off when their gates end, without nftables (ADR 105). */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdir, readFile, readlink, rename, writeFile } from "node:fs/promises";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";
import { QuorateError } from "@quorate/contracts";
import { VM_USER_FIRST, vmUser } from "../definition/vm-number.ts";
import { GATE_MONITOR_SOURCE } from "../scripts.embedded.ts";
import type { HostContext } from "../tools/host-context.ts";
import { runTool, toolCommand, toolEnvironment } from "../tools/run-tool.ts";

/**
 * - `owned`: no other host can have the VM at present.
 * - `paused`: its instance has no request in flight, so a closed gate is enough.
 * - `running`: its instance may write or send.
 * - `ended`: its instance is gone, but the kernel may still have its writes.
 */
export type MonitoredState = "owned" | "paused" | "running" | "ended";

/** The VM was fenced while the tables were missing. It was `exposed` if the monitor did not run at that time. */
export interface MissingGate {
  readonly number: number;
  readonly outcome: "held" | "exposed";
}

export interface MonitorClient {
  /** The states by VM number, of all VMs of which anything is left here. Null while they are not known. */
  states(): ReadonlyMap<number, MonitoredState> | null;
  onMissingGate(report: MissingGate): void;
}

const RETRY_MS = 50;
const START_ATTEMPTS = 100;
const END_ATTEMPTS = 3;
const END_TIMEOUT_MS = 10_000;

/** The unit outlives the node's, and is not stopped before the VMs at a shutdown. */
const UNIT = [
  "--unit=quorate-gate-monitor",
  "--description=Quorate gate monitor",
  "--collect",
  ...[
    "DefaultDependencies=no",
    "IgnoreOnIsolate=yes",
    "Restart=on-failure",
    "RestartSec=100ms",
    "StartLimitIntervalSec=0",
    "OOMScoreAdjust=-1000",
    "CPUWeight=1000",
  ].map((property) => `--property=${property}`),
];

export class GateMonitor {
  readonly #context: HostContext;
  readonly #directory: string;
  readonly #arguments: readonly string[];
  #connection: { readonly socket: Socket; readonly client: MonitorClient } | null = null;

  /** `unitFile` overrides the path at which systemd masks the node's unit. */
  constructor(context: HostContext, runDir: string, unitFile?: string) {
    this.#context = context;
    this.#directory = join(runDir, "gate-monitor");
    this.#arguments = unitFile === undefined ? [] : [unitFile];
  }

  get isConnected(): boolean {
    return this.#connection !== null;
  }

  /** Connects to the monitor, which is started if it does not run. Throws QuorateError. */
  async connect(client: MonitorClient): Promise<void> {
    const socket = await this.#reach({
      isStartedByOthers: process.env["QUORATE_GATE_MONITOR"] === "container",
    });
    const connection = { socket, client };
    this.#connection = connection;
    createInterface({ input: socket })
      .on("line", (line) => void answer(connection, line))
      .on("error", () => socket.destroy());
    socket.once("close", () => {
      if (this.#connection === connection) this.#connection = null;
    });
  }

  /** Leaves the monitor running. It ends by itself once no VM needs it. */
  disconnect(): void {
    const connection = this.#connection;
    this.#connection = null;
    const states = connection?.client.states() ?? null;
    if (states !== null) connection?.socket.write(answerLine("last", states));
    connection?.socket.destroySoon();
  }

  /** Makes the monitor connect every VM that it has isolated again, and end. Throws QuorateError. */
  async end(): Promise<void> {
    this.disconnect();
    // The socket also closes if the monitor dies. It has then left this file, and its VMs isolated.
    const hasState = () => existsSync(join(this.#directory, "state"));
    for (let attempt = 0; attempt < END_ATTEMPTS; attempt += 1) {
      const socket = hasState() ? await this.#reach({ isStartedByOthers: false }) : await this.#open();
      if (socket === null) return;
      socket.resume().write("end\n");
      const isClosed = new Promise((resolve) => socket.once("close", () => resolve(true)));
      const hasClosed = await Promise.race([isClosed, delay(END_TIMEOUT_MS, false, { ref: false })]);
      socket.destroy();
      if (hasClosed !== true) break;
      if (!hasState()) return;
    }
    throw new QuorateError(
      "TOOL_FAILED",
      "The gate monitor does not end.",
      "See: journalctl --unit quorate-gate-monitor",
    );
  }

  /** compose.yaml has a container that runs the program as soon as it is written. */
  async #reach({ isStartedByOthers }: { isStartedByOthers: boolean }): Promise<Socket> {
    const program = await this.#writeProgram();
    for (let attempt = 0; attempt < START_ATTEMPTS; attempt += 1) {
      const socket = await this.#open();
      if (socket !== null) return socket;
      if (attempt === 0 && !isStartedByOthers) await this.#start(["perl", program, ...this.#arguments]);
      await delay(RETRY_MS);
    }
    const command = isStartedByOthers ? "docker compose up gate-monitor" : `perl ${program}`;
    throw notRunning(`it does not answer. \`${command}\` shows why.`);
  }

  async #writeProgram(): Promise<string> {
    const program = join(this.#directory, "monitor.pl");
    try {
      await mkdir(this.#directory, { recursive: true, mode: 0o700 });
      await writeFile(`${program}.new`, GATE_MONITOR_SOURCE, { mode: 0o600 });
      await rename(`${program}.new`, program);
    } catch (error) {
      throw notRunning(`${program} cannot be written (${String(error)}).`);
    }
    return program;
  }

  async #open(): Promise<Socket | null> {
    const socket = connect(join(this.#directory, "socket")).on("error", () => socket.destroy());
    return await once(socket, "connect").then(
      () => socket,
      () => null,
    );
  }

  async #start(command: readonly string[]): Promise<void> {
    if (await sharesNetworkWithSystemd(this.#context)) {
      const result = await runTool(this.#context, ["systemd-run", ...UNIT, ...command]).catch(() => null);
      if (result?.exitCode === 0) return;
    }
    const options = { detached: true, stdio: "ignore", env: toolEnvironment() } as const;
    spawn(...toolCommand(this.#context, command), options)
      // The monitor then does not answer, which is reported.
      .on("error", () => undefined)
      .unref();
  }
}

/** The question stays open until the states are known, and the monitor acts without an answer meanwhile. */
async function answer({ socket, client }: { socket: Socket; client: MonitorClient }, line: string) {
  const [, time = "", ...reports] = line.split(" ");
  let states = client.states();
  while (states === null && !socket.destroyed) {
    await delay(RETRY_MS);
    states = client.states();
  }
  if (states === null || !socket.writable) return;
  for (const [user, outcome] of reports.map((report) => report.split(":")))
    client.onMissingGate({
      number: Number(user) - VM_USER_FIRST,
      outcome: outcome === "held" ? "held" : "exposed",
    });
  socket.write(answerLine(time, states));
}

function answerLine(time: string, states: ReadonlyMap<number, MonitoredState>): string {
  const pairs = [...states].map(([number, state]) => `${vmUser(number)}:${state}`);
  return `${["answer", time, ...pairs].join(" ")}\n`;
}

/** systemd starts a unit in its own network namespace, which must be the one of the VMs. */
async function sharesNetworkWithSystemd({ commandPrefix = [] }: HostContext): Promise<boolean> {
  try {
    if (commandPrefix.length > 0 || (await readFile("/proc/1/comm", "utf8")) !== "systemd\n") return false;
    return (await readlink("/proc/1/ns/net")) === (await readlink("/proc/self/ns/net"));
  } catch {
    return false;
  }
}

function notRunning(cause: string): QuorateError {
  return new QuorateError(
    "TOOL_FAILED",
    `The gate monitor does not run: ${cause}`,
    "It is tried again automatically.",
  );
}
