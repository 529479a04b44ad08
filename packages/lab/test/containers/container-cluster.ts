/** Three nodes in containers, set up with the commands in deploy/compose/README.md. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { networkOf } from "../../src/test-bed.ts";
import { forNode, readSteps, type Step, type Where } from "../../src/debian/manual.ts";
import { type Converged, convergedOf } from "../../src/cluster/converged.ts";
import type { DockerHost } from "../../src/docker/docker-host.ts";
import { DockerHosts } from "../../src/docker/docker-hosts.ts";
import { DEFINITION_DIRECTORY, tinyDomainXml } from "../../src/guest/guests.ts";
import { type VmWindow, observeVms } from "../../src/guest/watchers.ts";
import {
  domainXml,
  type GuestAnswer,
  guestOf,
  GuestWatch,
  Observer,
  StorageWatch,
  VIP,
} from "../../src/index.ts";
import { waitUntil } from "../../src/processes.ts";
import { question } from "../../src/cluster/query.ts";
import { applyRules } from "../../src/switch.ts";
import { EVENT_CLIENT, EventLog, type ProductStatus, StatusSchema } from "../product-lab.ts";
import { ROOT } from "../stand-in-plan.ts";
import { LOW_PROBE_RATE } from "../support/probe-rate.ts";

const DIRECTORY = join(ROOT, "deploy/compose");
const BASES = join(ROOT, ".toolchain/image-bases");
/** The timeout only catches hangs. */
const LIMIT_MS = 90_000;
const POLL_MS = 500;
/** The health ports of the five services. */
const PORTS = [7401, 7402, 7403, 7404, 7405];
/** A shell expression for the id of the node's container on a host. */
export const CONTAINER = "$(docker ps --all --quiet --filter label=com.docker.compose.service=node)";

/** The guests' kernel is Debian's for x86-64. */
export const HAS_GUESTS = process.arch === "x64";
const LOCAL_DISK = `${DEFINITION_DIRECTORY}/local.raw`;

/** The watchers that observe the cluster from outside. */
type Watches = { readonly observer: Observer; readonly guests: GuestWatch; readonly storage: StorageWatch };

export class ContainerCluster {
  readonly ids: readonly number[];
  readonly observer: Observer;
  readonly #watches: Watches;
  readonly bed: DockerHosts;
  readonly #events: EventLog[] = [];

  private constructor(bed: DockerHosts, watches: Watches) {
    this.bed = bed;
    this.#watches = watches;
    this.observer = watches.observer;
    this.ids = bed.resources.record.hosts.map(({ id }) => id);
  }

  /** Starts hosts that run only Docker. */
  static async start(): Promise<ContainerCluster> {
    const bed = await DockerHosts.start({ root: ROOT, directory: DIRECTORY, guests: HAS_GUESTS ? 1 : 0 });
    const { record, switchPid, clientPid } = bed.resources;
    const network = networkOf(record, switchPid, clientPid);
    // Applies the README's advice for a Docker that may not lower oom_score_adj.
    const isRefused = "! sh -c 'echo -900 > /proc/self/oom_score_adj' 2> /dev/null";
    try {
      for (const { id } of record.hosts) {
        await bed.host(id).run(`if ${isRefused}; then sed -i /oom_score_adj/d compose.yaml; fi`);
      }
      const [observer, guests, storage] = await Promise.all([
        Observer.start(network, { intervalMs: 20, httpIntervalMs: 20 }),
        GuestWatch.start(network, LOW_PROBE_RATE),
        StorageWatch.start(network),
      ]);
      return new ContainerCluster(bed, { observer, guests, storage });
    } catch (error) {
      await bed.stop();
      throw error;
    }
  }

  async stop(): Promise<void> {
    for (const log of this.#events) log.end();
    await Promise.all(Object.values(this.#watches).map((watch) => watch.stop()));
    await this.bed.stop();
  }

  host(id: number): DockerHost {
    return this.bed.host(id);
  }

  /**
   * Cuts each of these hosts off from every other host. All still reach the storage and the client. An empty list heals
   * the network.
   */
  async isolate(ids: readonly number[]): Promise<void> {
    const pairs = this.ids.flatMap((from) => this.ids.map((to) => ({ kind: "oneway" as const, from, to })));
    const cut = pairs.filter(({ from, to }) => ids.includes(from) || ids.includes(to));
    await applyRules(this.bed.resources.record, this.bed.resources.switchPid, cut);
  }

  /** Builds the image and copies it to the hosts. Returns the terminal's output. */
  async build(): Promise<string> {
    const { builder } = this.bed.resources;
    const certificates = "/etc/ssl/certs/ca-certificates.crt";
    // npm must trust the same additional certificate authorities as this computer.
    const trust = `ENV NODE_EXTRA_CA_CERTS=${certificates} SSL_CERT_FILE=${certificates}`;
    await Promise.all([
      builder.run(`docker import ${BASES}/debian.tar ${this.#base("BASE")}`),
      builder.run(`docker import --change '${trust}' ${BASES}/node.tar ${this.#base("NODE")}`),
    ]);
    const [step] = stepsOf("image");
    return await builder.type(step?.text ?? "");
  }

  /** Returns the name of a base image in the Dockerfile. A local import under that name replaces the pull. */
  #base(argument: string): string {
    const dockerfile = readFileSync(join(DIRECTORY, "Dockerfile"), "utf8");
    return new RegExp(`^ARG ${argument}=(\\S+)$`, "m").exec(dockerfile)?.[1] ?? "";
  }

  /** Runs a procedure of the README block by block, on the hosts that each block names, restricted to those in `on`. */
  async follow(procedure: string, on: readonly number[] = this.ids): Promise<void> {
    for (const { where, file, text } of stepsOf(procedure)) {
      const targetHosts = this.#hostsFor(where).filter((id) => on.includes(id));
      await Promise.all(
        targetHosts.map(async (id) => {
          if (file === null) await this.host(id).type(forNode(text, id));
          else await this.host(id).run(`cat > ${file}`, { input: withLongToken(text) });
        }),
      );
    }
  }

  #hostsFor(where: Where): readonly number[] {
    if (typeof where === "object") return [where.node];
    if (where === "every host") return this.ids;
    return where === "first host" ? this.ids.slice(0, 1) : this.ids.slice(1);
  }

  /** Runs a command in the node's container. */
  async inNode(id: number, command: string): Promise<string> {
    return await this.host(id).run(`docker exec ${CONTAINER} ${command}`);
  }

  /** Appends a section to the configuration, and resolves when all nodes have it. */
  async configure(section: string): Promise<void> {
    const { master } = await this.converged();
    const file = "/etc/quorate/new.conf";
    const running = await this.inNode(master, "quorate config show");
    await this.host(master).run(`cat > ${file}`, { input: running + section });
    await this.inNode(master, `quorate config apply ${file}`);
    await this.converged();
  }

  /** Starts vm1 as an unmanaged VM, and resolves when it answers. */
  async startVm(id: number): Promise<void> {
    await this.host(id).run("cat > /root/vm1.xml; virsh create /root/vm1.xml", {
      input: domainXml(guestOf(1)),
    });
    await this.answer();
  }

  /** Defines a managed VM that no other host can run. */
  async defineLocalVm(id: number): Promise<void> {
    const disk = `mkdir -p ${DEFINITION_DIRECTORY}; truncate -s 1M ${LOCAL_DISK}; chmod 666 ${LOCAL_DISK}`;
    await this.host(id).run(`${disk}; cat > /etc/quorate/local.xml`, { input: tinyDomainXml("local", 1) });
    await this.inNode(id, "quorate vm define /etc/quorate/local.xml");
  }

  /** Returns the pid of that local VM, on whichever host it runs. */
  async localProcess(): Promise<string> {
    const found = this.ids.map((id) => this.host(id).try("cat /run/libvirt/qemu/local.pid"));
    return (await Promise.all(found)).map(({ stdout }) => stdout.trim()).join(" ");
  }

  /** Lists the VMs that libvirt runs on a host. */
  async machines(id: number): Promise<string[]> {
    if (!HAS_GUESTS) return [];
    return (await this.host(id).run("virsh list --name")).split("\n").filter((name) => name !== "");
  }

  /** The host that has vm1. */
  async owner(): Promise<number> {
    for (const id of this.ids) if ((await this.machines(id)).includes("vm1")) return id;
    throw new Error("no host has vm1");
  }

  /** Returns vm1's next answer to the client. With `since`, the answer must come from a different run. */
  async answer(since?: string): Promise<GuestAnswer> {
    const answer = await this.#watches.guests.waitFor(({ run }) => run !== since, LIMIT_MS);
    if (answer === null) throw new Error(`vm1 does not answer, or is still ${since}`);
    return answer;
  }

  /** Opens a window that detects double starts and lost writes of vm1. */
  watchVms(): VmWindow {
    return observeVms(this.#watches);
  }

  /** Returns one field of `docker inspect` for the node's container. */
  async inspect(id: number, part: string): Promise<string> {
    return (await this.host(id).run(`docker inspect --format '{{${part}}}' ${CONTAINER}`)).trim();
  }

  /** Returns the HTTP status of each service's /readyz on the host. */
  async ready(id: number): Promise<number[]> {
    const ask = `for (const port of ${JSON.stringify(PORTS)}) {
      console.log((await fetch("http://127.0.0.1:" + port + "/readyz")).status);
    }`;
    const output = await this.host(id).run(`${process.execPath} --input-type=module --eval '${ask}'`);
    return output.trim().split("\n").map(Number);
  }

  /** Collects diagnostics for a failed test. */
  async describe(): Promise<string> {
    const parts = this.ids.map(async (id) => {
      const why = ["why", "vm list", "log -n 40"]
        .map((args) => `docker exec ${CONTAINER} quorate ${args}`)
        .join("; ");
      const output = await this.host(id).try(
        `docker ps --all; ${why}; docker logs --tail 30 ${CONTAINER} 2>&1`,
      );
      return `== host ${id}\n${output.stdout}${output.stderr}`;
    });
    // A host may be off.
    return (await Promise.all(parts.map((part) => part.catch(String)))).join("\n");
  }

  async status(id: number): Promise<ProductStatus | null> {
    const output = await this.host(id).try(question("status").join(" "));
    return output.code === 0 ? StatusSchema.parse(JSON.parse(output.stdout)) : null;
  }

  /** Waits until these nodes have converged. It ignores `degraded` entries, which a busy computer can cause. */
  async converged(ids: readonly number[] = this.ids): Promise<Converged> {
    let found: Converged | null = null;
    let last: (ProductStatus | null)[] = [];
    const check = async () => {
      last = await Promise.all(ids.map((id) => this.status(id)));
      found = convergedOf(last, ids);
      return found !== null;
    };
    await waitUntil(check, LIMIT_MS, POLL_MS);
    if (found === null) throw new Error(`the cluster does not become whole: ${JSON.stringify(last)}`);
    return found;
  }

  /** Waits until the service answers at the cluster address from one of these hosts. */
  async serves(among: readonly number[]): Promise<number> {
    const answer = await this.observer.waitFor(
      ({ kind, host, vip }) => kind === "http" && vip === VIP && among.includes(host),
      LIMIT_MS,
    );
    if (this.observer.failure !== null) throw new Error(`the observer failed: ${this.observer.failure}`);
    if (answer === null) throw new Error(`no service at ${VIP} from hosts ${among.join(", ")}`);
    return answer.host;
  }

  /** Collects the events that a stock NATS client receives on this host, outside its containers. */
  async events(id: number): Promise<EventLog> {
    const log = await EventLog.of(this.host(id).spawn([process.execPath, EVENT_CLIENT]));
    this.#events.push(log);
    return log;
  }
}

/** Returns the README's steps for this procedure. */
function stepsOf(procedure: string): Step[] {
  const page = readFileSync(join(DIRECTORY, "README.md"), "utf8");
  const steps = readSteps(page).filter((step) => step.procedure === procedure);
  if (steps.length === 0) throw new Error(`the page has no steps "${procedure}"`);
  return steps;
}

/** Raises the token, because three Docker hosts share this computer's CPUs with everything else. */
function withLongToken(configuration: string): string {
  return configuration.replace("totem {\n", "totem {\n\ttoken: 3000\n");
}
