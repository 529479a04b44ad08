/**
 * Complete Debian hosts on one network, with systemd as PID 1, for behaviour that only a stock system shows. When the
 * process that started them exits for any reason, no process, mount, namespace or disk remains.
 */
import { spawn } from "node:child_process";
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { QuorateError } from "@quorate/contracts";
import { type BedNode, bedRecord, IDLE_HOLDER, networkOf, whenReady } from "../test-bed.ts";
import { tryCommand, DIE_WITH_PARENT } from "../command.ts";
import { LAB_NODES } from "../configuration.ts";
import { startStorage } from "../guest/storage-host.ts";
import { requireRoot } from "../lab.ts";
import { Observer } from "../watch/observer.ts";
import type { ObservedNetwork } from "../watch/observed-network.ts";
import { isAlive, type ProcessId, signalProcess, waitUntil } from "../processes.ts";
import { buildSwitch } from "../switch.ts";
import { forNode, readManual, type Where } from "./manual.ts";
import { type DebianBedResources, DebianHost, HOST_SCRIPT } from "./debian-host.ts";

/**
 * The hosts' and the guests' disks are mounted in two subdirectories. Both look empty outside the test bed's
 * namespaces.
 */
const CACHE = "/var/cache/quorate";
const DISKS = join(CACHE, "disks");

/** Probes are less frequent than in a lab, because nothing is timed here and complete systems need the CPU. */
const PROBES = { intervalMs: 20, httpIntervalMs: 50, holdMs: 80 };

/** The timeout is generous because some commands work through all hosts in sequence. */
const TYPED_LIMIT_MS = 300_000;

export type DebianHostsPlan = {
  /** The checkout, whose set-up has built the Debian trees. The first host sees it at /root/quorate. */
  root: string;
  /** A release of Debian, or Debian 12 with the further packages of a variant (deploy/setup/steps/debian-variants.ts). */
  suite?: "bookworm" | "trixie" | "ubuntu" | "el" | "pacemaker" | "nut";
  /** Hosts in addition to the manual's first cluster. They stay off until a test boots them. */
  later?: readonly BedNode[];
  /** The number of guests that have a disk on the storage host (storage-host.ts). The default is 0. */
  guests?: number;
  /** The size of those disks. The default suits the lab's own guests. */
  diskBytes?: number;
};

export class DebianHosts {
  readonly hosts: readonly DebianHost[];
  /** The network, for observers and watchers. */
  readonly network: ObservedNetwork;
  /** The processes that hold the namespaces: one for the switch and the disks, and one for the client. */
  readonly #holders: readonly ProcessId[];
  #observer: Observer | null = null;

  private constructor(holders: readonly ProcessId[], network: ObservedNetwork, hosts: readonly DebianHost[]) {
    this.#holders = holders;
    this.network = network;
    this.hosts = hosts;
  }

  /** Boots the hosts; resolves when systemd has started everything on each of them. */
  static async start(plan: DebianHostsPlan): Promise<DebianHosts> {
    requireRoot();
    const tree = join(plan.root, ".toolchain", `debian-${plan.suite ?? "bookworm"}`);
    if (!existsSync(join(tree, "etc/debian_version"))) {
      const check =
        plan.suite === "trixie"
          ? "extended"
          : (plan.suite ?? "bookworm") === "bookworm"
            ? "hosts"
            : "distributions";
      throw new QuorateError(
        "TOOL_MISSING",
        `${tree} is not there`,
        `Run as root: npm test -- --only ${check}`,
      );
    }
    const nodes = [...LAB_NODES, ...(plan.later ?? [])];
    const record = bedRecord(`hosts-${process.pid}`, plan.root, CACHE, nodes, plan.guests ?? 0);
    const { holder } = await holdSwitchAndDisks();
    const client = await hold(IDLE_HOLDER);
    const network = networkOf(record, holder.pid, client.pid);
    await buildSwitch(record, holder.pid, client.pid);
    const hosts = record.hosts.flatMap(({ id, name, ports }, index) => {
      const checkout = index === 0 ? plan.root : null;
      return ports.map(
        (port) => new DebianHost({ id, name, port, tree, checkout }, { holder, directory: DISKS }),
      );
    });
    const bed = new DebianHosts([holder, client], network, hosts);
    try {
      if (record.guests > 0)
        record.storage = await startStorage(
          record,
          holder.pid,
          network.place.runDir,
          DIE_WITH_PARENT,
          plan.diskBytes,
        );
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
   * Runs a procedure of the manual (manual.ts) block by block. Each block runs concurrently on the hosts that it names,
   * restricted to those in `on`.
   */
  async follow(procedure: string, on: readonly DebianHost[] = this.hosts): Promise<void> {
    const steps = readManual(this.network.record().root).filter((step) => step.procedure === procedure);
    if (steps.length === 0)
      throw new QuorateError("USAGE", `the manual has no steps "${procedure}"`, "See docs/manual.");
    for (const { where, file, text: typed } of steps) {
      const targetHosts = this.#hostsFor(where).filter((targetHost) => on.includes(targetHost));
      await Promise.all(
        targetHosts.map(async (host) => {
          if (file === null) await host.run(forNode(typed, host.id), { timeoutMs: TYPED_LIMIT_MS });
          else await host.run(`cat > ${file}`, { input: typed });
        }),
      );
    }
  }

  #hostsFor(where: Where): readonly DebianHost[] {
    if (typeof where === "object") return [this.host(where.node)];
    if (where === "every host") return this.hosts;
    return where === "first host" ? this.hosts.slice(0, 1) : this.hosts.slice(1);
  }

  /** Returns the observer of the cluster address, which the first call starts. */
  async observer(): Promise<Observer> {
    this.#observer ??= await Observer.start(this.network, PROBES);
    return this.#observer;
  }

  /** Stops all hosts and removes everything that was created. */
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

/** Makes the switch's network namespace and a directory for the hosts' disks. Both vanish when this process exits. */
export async function holdSwitchAndDisks(): Promise<DebianBedResources> {
  mkdirSync(DISKS, { recursive: true });
  return { holder: await hold(["sh", HOST_SCRIPT, "hold", DISKS]), directory: DISKS };
}

/**
 * Runs a program that holds new network and mount namespaces until this process exits. Resolves when it prints "ready".
 */
export function hold(argv: readonly string[]): Promise<ProcessId> {
  const [file = "", ...rest] = [...DIE_WITH_PARENT, "unshare", "--net", "--mount", "--", ...argv];
  return whenReady(spawn(file, rest, { stdio: ["ignore", "pipe", "inherit"], cwd: "/" }));
}
