/** Three nodes as containers, brought up by what their page (deploy/compose/README.md) says to type. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { networkOf } from "../src/bed.ts";
import { forNode, readSteps, type Step, type Where } from "../src/debian/manual.ts";
import { type Converged, convergedOf } from "../src/converged.ts";
import type { DockerHost } from "../src/docker/docker-host.ts";
import { DockerHosts } from "../src/docker/docker-hosts.ts";
import { DEFINITION_DIRECTORY, tinyDomainXml } from "../src/guest/guests.ts";
import { type VmWindow, observeVms } from "../src/guest/watchers.ts";
import {
  domainXml,
  type GuestAnswer,
  guestOf,
  GuestWatch,
  Observer,
  StorageWatch,
  VIP,
} from "../src/index.ts";
import { waitUntil } from "../src/processes.ts";
import { question } from "../src/question.ts";
import { applyRules } from "../src/switch.ts";
import { EVENT_CLIENT, EventLog, type ProductStatus, StatusSchema } from "./product-lab.ts";
import { ROOT } from "./stand-in-plan.ts";
import { SELDOM } from "./seldom.ts";

const DIRECTORY = join(ROOT, "deploy/compose");
const BASES = join(ROOT, ".toolchain/image-bases");
/** Generous: it ends a test that hangs. */
const LIMIT_MS = 90_000;
const POLL_MS = 500;
/** Of the five services. */
const PORTS = [7401, 7402, 7403, 7404, 7405];
/** The shell's name for the node's container on a host. */
export const CONTAINER = "$(docker ps --all --quiet --filter label=com.docker.compose.service=node)";

/** The guests' kernel is Debian's for x86-64. */
export const HAS_GUESTS = process.arch === "x64";
const LOCAL_DISK = `${DEFINITION_DIRECTORY}/local.raw`;

/** Who looks at the cluster from outside. */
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
    this.ids = bed.places.record.hosts.map(({ id }) => id);
  }

  /** Hosts with Docker; nothing else runs there. */
  static async start(): Promise<ContainerCluster> {
    const bed = await DockerHosts.start({ root: ROOT, folder: DIRECTORY, guests: HAS_GUESTS ? 1 : 0 });
    const { record, switchPid, clientPid } = bed.places;
    const network = networkOf(record, switchPid, clientPid);
    // What the page says for a Docker that may not do this.
    const isRefused = "! sh -c 'echo -900 > /proc/self/oom_score_adj' 2> /dev/null";
    try {
      for (const { id } of record.hosts) {
        await bed.host(id).run(`if ${isRefused}; then sed -i /oom_score_adj/d compose.yaml; fi`);
      }
      const [observer, guests, storage] = await Promise.all([
        Observer.start(network, { intervalMs: 20, httpIntervalMs: 20 }),
        GuestWatch.start(network, SELDOM),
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

  /** These hosts and the others hear nothing of each other; all reach the storage and the clients. With none, all is well again. */
  async isolate(ids: readonly number[]): Promise<void> {
    const pairs = this.ids.flatMap((from) => this.ids.map((to) => ({ kind: "oneway" as const, from, to })));
    const cut = pairs.filter(({ from, to }) => ids.includes(from) || ids.includes(to));
    await applyRules(this.bed.places.record, this.bed.places.switchPid, cut);
  }

  /** Builds the image and brings it to the hosts. Gives what the terminal showed. */
  async build(): Promise<string> {
    const { builder } = this.bed.places;
    const certificates = "/etc/ssl/certs/ca-certificates.crt";
    // Where this machine trusts more than others do, npm has to as well.
    const trust = `ENV NODE_EXTRA_CA_CERTS=${certificates} SSL_CERT_FILE=${certificates}`;
    await builder.run(`docker import ${BASES}/debian.tar ${this.#base("BASE")}
docker import --change '${trust}' ${BASES}/node.tar ${this.#base("NODE")}`);
    const [step] = stepsOf("image");
    return await builder.type(step?.text ?? "");
  }

  /** The image that the Dockerfile starts from, as if it had been pulled. */
  #base(argument: string): string {
    const dockerfile = readFileSync(join(DIRECTORY, "Dockerfile"), "utf8");
    return new RegExp(`^ARG ${argument}=(\\S+)$`, "m").exec(dockerfile)?.[1] ?? "";
  }

  /** Types a procedure of the page, block by block on the hosts that it names. `on` leaves the others out. */
  async follow(procedure: string, on: readonly number[] = this.ids): Promise<void> {
    for (const { where, file, text } of stepsOf(procedure)) {
      const typists = this.#typists(where).filter((id) => on.includes(id));
      await Promise.all(
        typists.map(async (id) => {
          if (file === null) await this.host(id).type(forNode(text, id));
          else await this.host(id).run(`cat > ${file}`, { input: patient(text) });
        }),
      );
    }
  }

  #typists(where: Where): readonly number[] {
    if (typeof where === "object") return [where.node];
    if (where === "every host") return this.ids;
    return where === "first host" ? this.ids.slice(0, 1) : this.ids.slice(1);
  }

  /** A command in the node's container. */
  async inNode(id: number, command: string): Promise<string> {
    return await this.host(id).run(`docker exec ${CONTAINER} ${command}`);
  }

  /** Adds to the configuration; resolves when all have it. */
  async configure(section: string): Promise<void> {
    const { master } = await this.whole();
    const file = "/etc/quorate/new.conf";
    const running = await this.inNode(master, "quorate config show");
    await this.host(master).run(`cat > ${file}`, { input: running + section });
    await this.inNode(master, `quorate config apply ${file}`);
    await this.whole();
  }

  /** vm1, by libvirt alone; resolves when it answers. */
  async startVm(id: number): Promise<void> {
    await this.host(id).run("cat > /root/vm1.xml; virsh create /root/vm1.xml", {
      input: domainXml(guestOf(1)),
    });
    await this.answer();
  }

  /** A VM that no other host can run, taken under care. */
  async defineLocalVm(id: number): Promise<void> {
    const disk = `mkdir -p ${DEFINITION_DIRECTORY}; truncate -s 1M ${LOCAL_DISK}; chmod 666 ${LOCAL_DISK}`;
    await this.host(id).run(`${disk}; cat > /etc/quorate/local.xml`, { input: tinyDomainXml("local", 1) });
    await this.inNode(id, "quorate vm define /etc/quorate/local.xml");
  }

  /** Its process, wherever it runs. */
  async localProcess(): Promise<string> {
    const found = this.ids.map((id) => this.host(id).try("cat /run/libvirt/qemu/local.pid"));
    return (await Promise.all(found)).map(({ stdout }) => stdout.trim()).join(" ");
  }

  /** What libvirt runs on a host. */
  async machines(id: number): Promise<string[]> {
    if (!HAS_GUESTS) return [];
    return (await this.host(id).run("virsh list --name")).split("\n").filter((name) => name !== "");
  }

  /** The host that has vm1. */
  async owner(): Promise<number> {
    for (const id of this.ids) if ((await this.machines(id)).includes("vm1")) return id;
    throw new Error("no host has vm1");
  }

  /** What vm1 says next to a client outside; `since`: by another run than this one. */
  async answer(since?: string): Promise<GuestAnswer> {
    const answer = await this.#watches.guests.waitFor(({ run }) => run !== since, LIMIT_MS);
    if (answer === null) throw new Error(`vm1 does not answer, or is still ${since}`);
    return answer;
  }

  /** From now on: did vm1 run twice, was anything lost that it had answered? */
  watchVms(): VmWindow {
    return observeVms(this.#watches);
  }

  /** A part of what `docker inspect` says about the node's container. */
  async inspect(id: number, part: string): Promise<string> {
    return (await this.host(id).run(`docker inspect --format '{{${part}}}' ${CONTAINER}`)).trim();
  }

  /** What each of the five services answers on the host to the question whether it is ready: 200 is yes. */
  async ready(id: number): Promise<number[]> {
    const ask = `for (const port of ${JSON.stringify(PORTS)}) {
      console.log((await fetch("http://127.0.0.1:" + port + "/readyz")).status);
    }`;
    const said = await this.host(id).run(`${process.execPath} --input-type=module --eval '${ask}'`);
    return said.trim().split("\n").map(Number);
  }

  /** For a test that failed. */
  async describe(): Promise<string> {
    const parts = this.ids.map(async (id) => {
      const why = ["why", "vm list", "log -n 40"]
        .map((words) => `docker exec ${CONTAINER} quorate ${words}`)
        .join("; ");
      const said = await this.host(id).try(
        `docker ps --all; ${why}; docker logs --tail 30 ${CONTAINER} 2>&1`,
      );
      return `== host ${id}\n${said.stdout}${said.stderr}`;
    });
    // A host may be off.
    return (await Promise.all(parts.map((part) => part.catch(String)))).join("\n");
  }

  async status(id: number): Promise<ProductStatus | null> {
    const said = await this.host(id).try(question("status").join(" "));
    return said.code === 0 ? StatusSchema.parse(JSON.parse(said.stdout)) : null;
  }

  /** Waits until all these nodes say the same of one master, who serves. What else a busy machine makes them say is let pass. */
  async whole(ids: readonly number[] = this.ids): Promise<Converged> {
    let found: Converged | null = null;
    let last: (ProductStatus | null)[] = [];
    const look = async () => {
      last = await Promise.all(ids.map((id) => this.status(id)));
      found = convergedOf(last, ids);
      return found !== null;
    };
    await waitUntil(look, LIMIT_MS, POLL_MS);
    if (found === null) throw new Error(`the cluster does not become whole: ${JSON.stringify(last)}`);
    return found;
  }

  /** Waits until a client at the address is answered by the service, on one of these hosts. */
  async serves(among: readonly number[]): Promise<number> {
    const answer = await this.observer.waitFor(
      ({ kind, host, vip }) => kind === "http" && vip === VIP && among.includes(host),
      LIMIT_MS,
    );
    if (this.observer.failure !== null) throw new Error(`the observer failed: ${this.observer.failure}`);
    if (answer === null) throw new Error(`no service at ${VIP} from hosts ${among.join(", ")}`);
    return answer.host;
  }

  /** Events as a stock client hears them on this host, outside of its containers. */
  async events(id: number): Promise<EventLog> {
    const log = await EventLog.of(this.host(id).spawn([process.execPath, EVENT_CLIENT]));
    this.#events.push(log);
    return log;
  }
}

/** What the page has typed for this. */
function stepsOf(procedure: string): Step[] {
  const page = readFileSync(join(DIRECTORY, "README.md"), "utf8");
  const steps = readSteps(page).filter((step) => step.procedure === procedure);
  if (steps.length === 0) throw new Error(`the page has no steps "${procedure}"`);
  return steps;
}

/** Three hosts, each with its Docker, share this machine's processors with whatever else runs. */
function patient(configuration: string): string {
  return configuration.replace("totem {\n", "totem {\n\ttoken: 5000\n");
}
