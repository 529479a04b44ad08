/**
 * Hosts on one network, each with its own Docker daemon, for testing the product as a container. When the process that
 * started them exits for any reason, no process, mount, namespace, disk or cgroup remains.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { QuorateError } from "@quorate/contracts";
import { bedRecord, IDLE_HOLDER, whenReady } from "../test-bed.ts";
import { DIE_WITH_PARENT } from "../command.ts";
import { LAB_NODES } from "../configuration.ts";
import { requireRoot } from "../lab.ts";
import { ASSETS } from "../paths.ts";
import { childrenOf, identifyProcess, type ProcessId, signalProcess } from "../processes.ts";
import type { HostRecord, LabRecord } from "../record.ts";
import { buildSwitch, plugHost, removeLinks } from "../switch.ts";
import { buildGuestImage } from "../guest/image.ts";
import { writeLibvirtFiles } from "../guest/libvirt-host.ts";
import { startStorage } from "../guest/storage-host.ts";
import { DockerHost } from "./docker-host.ts";

const SCRIPT = join(ASSETS, "docker-host.sh");
/** The mount point of the hosts' disks. It looks empty outside the test bed's namespaces. */
const DISKS = "/var/cache/quorate/docker";

export type DockerHostsOptions = {
  /** The checkout. */
  root: string;
  /** The directory in the checkout in which commands run. */
  directory: string;
  /** The number of VMs, whose disks are on a storage host. If it is above 0, each host can start libvirt. */
  guests?: number;
};

export type DockerBedResources = {
  readonly record: LabRecord;
  readonly switchPid: number;
  readonly clientPid: number;
  /** The host that builds the image. It is on the computer's network, not on the hosts'. */
  readonly builder: DockerHost;
};

export class DockerHosts {
  readonly resources: DockerBedResources;
  readonly #site: ChildProcess;
  readonly #options: DockerHostsOptions;
  readonly #hosts = new Map<number, DockerHost>();

  private constructor(site: ChildProcess, resources: DockerBedResources, options: DockerHostsOptions) {
    this.#options = options;
    this.#site = site;
    this.resources = resources;
  }

  /** Resolves when Docker runs on every host. */
  static async start(options: DockerHostsOptions): Promise<DockerHosts> {
    requireRoot();
    mkdirSync(DISKS, { recursive: true });
    const site = spawn("sh", [SCRIPT, "site", DISKS], {
      detached: true,
      cwd: "/",
      stdio: ["pipe", "pipe", "inherit"],
    });
    try {
      const hosts = new DockerHosts(site, await fill(site, options), options);
      await Promise.all(hosts.resources.record.hosts.map(({ id }) => hosts.boot(id)));
      return hosts;
    } catch (error) {
      await end(site);
      throw error;
    }
  }

  host(id: number): DockerHost {
    const host = this.#hosts.get(id);
    if (host === undefined) throw new QuorateError("NODE_UNKNOWN", `no host ${id} is on`, "Boot it.");
    return host;
  }

  /**
   * Boots a host with its old disk, a new network namespace and an empty /run, and resolves when its Docker runs. The
   * boot id does not change, because the kernel is shared.
   */
  async boot(id: number): Promise<void> {
    const [plan, { switchPid }] = [this.#plan(id), this.resources];
    const holder = await holdHost(switchPid, ["--net"], plan.name, addressOf(plan), this.#options.root);
    await plugHost(switchPid, plan, holder.pid);
    this.#hosts.set(id, new DockerHost(plan.name, holder, this.#options.directory));
    await this.host(id).run(`sh ${SCRIPT} dockerd`);
  }

  async startLibvirt(id: number): Promise<void> {
    await this.host(id).run(`sh ${SCRIPT} machines`);
  }

  async powerOff(id: number): Promise<void> {
    const host = this.host(id);
    this.#hosts.delete(id);
    // The links go first. Otherwise the kernel would notify the other hosts of each closed connection.
    const ports = this.#plan(id).ports.map(({ name }) => name);
    await removeLinks(this.resources.switchPid, ports);
    await host.kill();
  }

  #plan(id: number): HostRecord {
    const plan = this.resources.record.hosts.find((host) => host.id === id);
    if (plan === undefined) throw new QuorateError("NODE_UNKNOWN", `there is no host ${id}`, "See the plan.");
    return plan;
  }

  /** Stops all hosts and removes everything that was created. */
  async stop(): Promise<void> {
    await end(this.#site);
    const { storage } = this.resources.record;
    if (storage !== null) signalProcess(storage.holder, "SIGKILL");
  }
}

async function fill(
  site: ChildProcess,
  { root, guests = 0 }: DockerHostsOptions,
): Promise<DockerBedResources> {
  // The shell's child is `unshare`, whose child is the first process of the new namespaces.
  const init = await whenReady(site, (pid) => firstChild(firstChild(pid)?.pid ?? -1));
  const client = await hold(init.pid, ["unshare", "--net", ...IDLE_HOLDER]);
  // The storage host keeps its disks in memory, mounted under DISKS.
  const record = bedRecord(`docker-${process.pid}`, root, DISKS, LAB_NODES, guests);
  await buildSwitch(record, init.pid, client.pid);
  const disks = `/proc/${init.pid}/root${DISKS}`;
  if (guests > 0) {
    await buildGuestImage(root, join(disks, "guest-image"));
    record.storage = await startStorage(record, init.pid, `/run/quorate-lab/${record.name}`, DIE_WITH_PARENT);
    for (const plan of record.hosts)
      writeLibvirtFiles(join(disks, plan.name), { id: plan.id, address: addressOf(plan) });
  }
  const holder = await holdHost(init.pid, [], "builder", "builder", root);
  const builder = new DockerHost("builder", holder, root);
  await builder.run(`sh ${SCRIPT} dockerd`);
  return { record, switchPid: init.pid, clientPid: client.pid, builder };
}

function addressOf({ ports }: HostRecord): string {
  return ports[0]?.address ?? "";
}

function holdHost(sitePid: number, network: string[], name: string, address: string, checkout: string) {
  const host = ["sh", SCRIPT, "host", DISKS, name, address, checkout];
  return hold(sitePid, ["unshare", "--mount", "--uts", ...network, "--", ...host]);
}

/** Starts a namespace holder inside the site's namespaces, and resolves when it prints "ready". */
function hold(sitePid: number, argv: readonly string[]): Promise<ProcessId> {
  const enter = ["--target", String(sitePid), "--mount", "--pid", "--"];
  const holder = spawn("nsenter", [...enter, ...argv], { cwd: "/", stdio: ["ignore", "pipe", "inherit"] });
  return whenReady(holder, firstChild);
}

function firstChild(pid: number): ProcessId | null {
  return identifyProcess(childrenOf(pid)[0] ?? 0);
}

/** The site process exits when its stdin closes. */
async function end(site: ChildProcess): Promise<void> {
  site.stdin?.destroy();
  if (site.exitCode !== null || site.signalCode !== null) return;
  site.ref();
  await new Promise((resolve) => site.once("exit", resolve));
}
