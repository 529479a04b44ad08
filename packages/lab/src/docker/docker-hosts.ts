/**
 * Hosts with a Docker of their own on one network, for the product as a container. All of them hang on the process that
 * started them: when it ends, however, no process, mount, namespace, disk or control group is left.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { QuorateError } from "@quorate/contracts";
import { bedRecord, IDLE_HOLDER, whenReady } from "../bed.ts";
import { WITH_US } from "../command.ts";
import { LAB_NODES } from "../configuration.ts";
import { requireRoot } from "../lab.ts";
import { ASSETS } from "../paths.ts";
import { childrenOf, nameProcess, type ProcessName, signalProcess } from "../processes.ts";
import type { HostRecord, LabRecord } from "../record.ts";
import { buildSwitch, plugHost, removeLinks } from "../switch.ts";
import { buildGuestImage } from "../guest/image.ts";
import { writeLibvirtFiles } from "../guest/libvirt-host.ts";
import { startStorage } from "../guest/storage-host.ts";
import { DockerHost } from "./docker-host.ts";

const SCRIPT = join(ASSETS, "docker-host.sh");
/** Where the hosts' disks are mounted; the machine itself sees an empty folder. */
const DISKS = "/var/cache/quorate/docker";

export type DockerHostsOptions = {
  /** The checkout. */
  root: string;
  /** Of it: where commands are typed. */
  folder: string;
  /** Virtual machines, whose disks are in a storage host; with any, each host can start a libvirt. */
  guests?: number;
};

export type DockerHostsPaths = {
  readonly record: LabRecord;
  readonly switchPid: number;
  readonly clientPid: number;
  /** On the machine's network and not on the hosts': there the image is built. */
  readonly builder: DockerHost;
};

export class DockerHosts {
  readonly places: DockerHostsPaths;
  readonly #site: ChildProcess;
  readonly #options: DockerHostsOptions;
  readonly #hosts = new Map<number, DockerHost>();

  private constructor(site: ChildProcess, places: DockerHostsPaths, options: DockerHostsOptions) {
    this.#options = options;
    this.#site = site;
    this.places = places;
  }

  /** Docker runs on each when this resolves. */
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
      await Promise.all(hosts.places.record.hosts.map(({ id }) => hosts.boot(id)));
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

  /** With its disk, a new network and an empty /run; resolves when its Docker runs. The kernel, and so the boot's id, stay. */
  async boot(id: number): Promise<void> {
    const [plan, { switchPid }] = [this.#plan(id), this.places];
    const holder = await holdHost(switchPid, ["--net"], plan.name, addressOf(plan), this.#options.root);
    await plugHost(switchPid, plan, holder.pid);
    this.#hosts.set(id, new DockerHost(plan.name, holder, this.#options.folder));
    await this.host(id).run(`sh ${SCRIPT} dockerd`);
  }

  async startLibvirt(id: number): Promise<void> {
    await this.host(id).run(`sh ${SCRIPT} machines`);
  }

  async powerOff(id: number): Promise<void> {
    const host = this.host(id);
    this.#hosts.delete(id);
    // First, or the kernel would tell the others of each connection that ends.
    const ports = this.#plan(id).ports.map(({ name }) => name);
    await removeLinks(this.places.switchPid, ports);
    await host.kill();
  }

  #plan(id: number): HostRecord {
    const plan = this.places.record.hosts.find((host) => host.id === id);
    if (plan === undefined) throw new QuorateError("NODE_UNKNOWN", `there is no host ${id}`, "See the plan.");
    return plan;
  }

  /** Takes everything away. */
  async stop(): Promise<void> {
    await end(this.#site);
    const { storage } = this.places.record;
    if (storage !== null) signalProcess(storage.holder, "SIGKILL");
  }
}

async function fill(site: ChildProcess, { root, guests = 0 }: DockerHostsOptions): Promise<DockerHostsPaths> {
  // The shell has started `unshare`, and this the first process of the new namespaces.
  const init = await whenReady(site, (pid) => firstChild(firstChild(pid)?.pid ?? -1));
  const client = await hold(init.pid, ["unshare", "--net", ...IDLE_HOLDER]);
  // The storage host has its disks in memory, at a folder of DISKS.
  const record = bedRecord(`docker-${process.pid}`, root, DISKS, LAB_NODES, guests);
  await buildSwitch(record, init.pid, client.pid);
  const disks = `/proc/${init.pid}/root${DISKS}`;
  if (guests > 0) {
    await buildGuestImage(root, join(disks, "guest-image"));
    record.storage = await startStorage(record, init.pid, `/run/quorate-lab/${record.name}`, WITH_US);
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

/** Runs what holds namespaces of its own in the site's; resolves when it says "ready". */
function hold(sitePid: number, argv: readonly string[]): Promise<ProcessName> {
  const enter = ["--target", String(sitePid), "--mount", "--pid", "--"];
  const holder = spawn("nsenter", [...enter, ...argv], { cwd: "/", stdio: ["ignore", "pipe", "inherit"] });
  return whenReady(holder, firstChild);
}

function firstChild(pid: number): ProcessName | null {
  return nameProcess(childrenOf(pid)[0] ?? 0);
}

/** Its stdin is what the site lives on. */
async function end(site: ChildProcess): Promise<void> {
  site.stdin?.destroy();
  if (site.exitCode !== null || site.signalCode !== null) return;
  site.ref();
  await new Promise((resolve) => site.once("exit", resolve));
}
