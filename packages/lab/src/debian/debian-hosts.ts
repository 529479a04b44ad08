/**
 * Whole Debian hosts on one network, with systemd as PID 1: for what only a stock system shows. Everything hangs on
 * the process that started them: when it ends, however, no process, mount, namespace or disk is left.
 */
import { spawn } from "node:child_process";
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { QuorateError } from "@quorate/contracts";
import { type BedNode, bedRecord, IDLE_HOLDER, networkOf, whenReady } from "../bed.ts";
import { tryCommand, WITH_US } from "../command.ts";
import { LAB_NODES } from "../configuration.ts";
import { startStorage } from "../guest/storage-host.ts";
import { requireRoot } from "../lab.ts";
import { Observer } from "../watch/observer.ts";
import type { ObservedNetwork } from "../watch/observed-network.ts";
import { isAlive, type ProcessName, signalProcess, waitUntil } from "../processes.ts";
import { buildSwitch } from "../switch.ts";
import { forNode, readManual, type Where } from "./manual.ts";
import { DebianHost, HOST_SCRIPT } from "./debian-host.ts";

/** The hosts' disks are mounted in a folder of it, and the guests' in another; the machine itself sees both empty. */
const CACHE = "/var/cache/quorate";
const DISKS = join(CACHE, "disks");

/** Rarer than in a lab: here nobody measures, and whole systems want their part of the machine. */
const PROBES = { intervalMs: 20, httpIntervalMs: 50, holdMs: 80 };

/** Generous: some commands work on all hosts, one after the other. */
const TYPED_LIMIT_MS = 300_000;

export type DebianHostsPlan = {
  /** The checkout. Its set-up has made the Debian trees, and the first host sees it at /root/quorate. */
  root: string;
  suite?: "bookworm" | "trixie";
  /** Hosts beside those of the manual's first cluster, without power until a test boots them. */
  later?: readonly BedNode[];
  /** How many guests have a disk on the network (storage-host.ts); none by default. */
  guests?: number;
};

export class DebianHosts {
  readonly hosts: readonly DebianHost[];
  /** For who looks at it from outside. */
  readonly network: ObservedNetwork;
  /** Of the switch and the disks, and of the client. */
  readonly #holders: readonly ProcessName[];
  #observer: Observer | null = null;

  private constructor(
    holders: readonly ProcessName[],
    network: ObservedNetwork,
    hosts: readonly DebianHost[],
  ) {
    this.#holders = holders;
    this.network = network;
    this.hosts = hosts;
  }

  /** Boots the hosts; resolves when systemd has started everything on each of them. */
  static async start(plan: DebianHostsPlan): Promise<DebianHosts> {
    requireRoot();
    const tree = join(plan.root, ".toolchain", `debian-${plan.suite ?? "bookworm"}`);
    if (!existsSync(join(tree, "etc/debian_version"))) {
      throw new QuorateError("TOOL_MISSING", `${tree} is not there`, "Run as root: npm run test:hosts");
    }
    const nodes = [...LAB_NODES, ...(plan.later ?? [])];
    const record = bedRecord(`hosts-${process.pid}`, plan.root, CACHE, nodes, plan.guests ?? 0);
    mkdirSync(DISKS, { recursive: true });
    const holder = await hold(["sh", HOST_SCRIPT, "hold", DISKS]);
    const client = await hold(IDLE_HOLDER);
    const network = networkOf(record, holder.pid, client.pid);
    await buildSwitch(record, holder.pid, client.pid);
    const hosts = record.hosts.flatMap(({ id, name, ports }, index) => {
      const checkout = index === 0 ? plan.root : null;
      return ports.map(
        (port) => new DebianHost({ id, name, port, tree, checkout }, { holder, folder: DISKS }),
      );
    });
    const bed = new DebianHosts([holder, client], network, hosts);
    try {
      if (record.guests > 0)
        record.storage = await startStorage(record, holder.pid, network.place.runDir, WITH_US);
      await Promise.all(hosts.slice(0, LAB_NODES.length).map((host) => host.boot()));
    } catch (error) {
      await bed.stop();
      throw error;
    }
    return bed;
  }

  host(id: number): DebianHost {
    const host = this.hosts.find((candidate) => candidate.id === id);
    if (host === undefined) throw new QuorateError("NODE_UNKNOWN", `there is no host ${id}`, "See its plan.");
    return host;
  }

  /**
   * Types a procedure of the manual (manual.ts), block by block on the hosts that it names, on all of them at once. `on`
   * leaves the others out.
   */
  async follow(procedure: string, on: readonly DebianHost[] = this.hosts): Promise<void> {
    const steps = readManual(this.network.record().root).filter((step) => step.procedure === procedure);
    if (steps.length === 0)
      throw new QuorateError("USAGE", `the manual has no steps "${procedure}"`, "See docs/manual.");
    for (const { where, file, text: typed } of steps) {
      const typists = this.#typists(where).filter((typist) => on.includes(typist));
      await Promise.all(
        typists.map(async (host) => {
          if (file === null) await host.run(forNode(typed, host.id), { timeoutMs: TYPED_LIMIT_MS });
          else await host.run(`cat > ${file}`, { input: typed });
        }),
      );
    }
  }

  #typists(where: Where): readonly DebianHost[] {
    if (typeof where === "object") return [this.host(where.node)];
    if (where === "every host") return this.hosts;
    return where === "first host" ? this.hosts.slice(0, 1) : this.hosts.slice(1);
  }

  /** Looks at the cluster address from outside, from the first call on. */
  async observer(): Promise<Observer> {
    this.#observer ??= await Observer.start(this.network, PROBES);
    return this.#observer;
  }

  /** Takes everything away. */
  async stop(): Promise<void> {
    await this.#observer?.stop();
    await Promise.all(this.hosts.map((host) => host.cutPower()));
    const sweep = ["sh", HOST_SCRIPT, "sweep", DISKS, String(process.pid)];
    await tryCommand(["nsenter", "--target", String(this.network.switchPid()), "--mount", "--", ...sweep]);
    const { storage } = this.network.record();
    const held = [...this.#holders, ...(storage === null ? [] : [storage.holder])];
    for (const process of held) signalProcess(process, "SIGKILL");
    await waitUntil(() => !held.some(isAlive), 10_000);
  }
}

/** Runs a program that holds new network and mount namespaces, until we end; resolves when it says "ready". */
function hold(argv: readonly string[]): Promise<ProcessName> {
  const [file = "", ...rest] = [...WITH_US, "unshare", "--net", "--mount", "--", ...argv];
  return whenReady(spawn(file, rest, { stdio: ["ignore", "pipe", "inherit"], cwd: "/" }));
}
