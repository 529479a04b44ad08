/** What the beds of Debian hosts and of Docker hosts have in common: a lab's network around hosts that are not a lab's. */
import type { ChildProcess } from "node:child_process";
import { join } from "node:path";
import { QuorateError } from "@quorate/contracts";
import type { CommandOptions, CommandResult } from "./command.ts";
import { SERVICE_PORT, VIP } from "./configuration.ts";
import { firstRecord } from "./plan.ts";
import { nameProcess, type ProcessName } from "./processes.ts";
import { LAB_RUN_ROOT, type LabRecord } from "./record.ts";
import type { ObservedNetwork } from "./watch/observed-network.ts";

export type BedNode = { id: number; address: string };

/** A host on which commands are typed. */
export abstract class TypedHost {
  abstract readonly name: string;

  /** Runs a shell script as root types it; resolves whatever its exit code. */
  abstract try(script: string, options?: CommandOptions): Promise<CommandResult>;

  /** The same; a command of it that fails is an error with what it said. Gives what it wrote to stdout. */
  async run(script: string, options: CommandOptions = {}): Promise<string> {
    return this.outputOf(script, await this.try(`set -e\n${script}`, options));
  }

  protected outputOf(script: string, { code, stdout, stderr }: CommandResult): string {
    if (code === 0) return stdout;
    const message = `${this.name}: ${script}\nended with ${code}: ${stderr}${stdout}`;
    throw new QuorateError("TOOL_FAILED", message, "Type it on that host.");
  }
}

export function bedRecord(
  name: string,
  root: string,
  dataDir: string,
  nodes: readonly BedNode[],
  guests: number,
) {
  const program = { configuration: "", prepare: [], run: [] };
  const hosts = nodes.map(({ id, address }) => ({ id, addresses: [address], program }));
  const cluster = {
    tokenMs: 1000,
    vips: [VIP],
    servicePort: SERVICE_PORT,
    keysDir: "",
    quorate: ["quorate"],
  };
  return firstRecord(name, { ...cluster, root, dataDir, guests, hosts });
}

export function networkOf(record: LabRecord, switchPid: number, clientPid: number): ObservedNetwork {
  const place = { name: record.name, runDir: join(LAB_RUN_ROOT, record.name) };
  return { place, record: () => record, switchPid: () => switchPid, clientPid: () => clientPid };
}

/** Holds a network and does nothing else. */
export const IDLE_HOLDER = ["sh", "-c", "echo ready; exec sleep infinity"];

/** Resolves when a program that holds namespaces says "ready", with the process that `pick` finds by its pid. */
export async function whenReady(holder: ChildProcess, pick = nameProcess): Promise<ProcessName> {
  const isReady = await new Promise((resolve) => {
    holder.once("error", () => resolve(false));
    holder.once("exit", () => resolve(false));
    holder.stdout?.once("data", () => resolve(true));
  });
  const picked = isReady ? pick(holder.pid ?? 0) : null;
  if (picked === null) {
    throw new QuorateError("TOOL_FAILED", "no namespaces could be made", "Run as root, not in a sandbox.");
  }
  holder.stdout?.destroy();
  holder.unref();
  return picked;
}
