/**
 * Looks at the cluster address from outside: a client that probes it every 5 ms by ICMP and TCP (with an HTTP
 * GET), an ARP and ICMP question to every host by itself on its own port, and a capture at the switch that says
 * by the port at which a frame came in who sent it, with the kernel's timestamps. The probes measure nothing and
 * the capture asks nothing, so their own lateness cannot look like a gap: it is measured beside it.
 */
import { inNamespaces } from "../command.ts";
import { bridgeOf, readLinks } from "../switch.ts";
import { startCapture } from "./capture.ts";
import { captureFilter, type Frame, FrameReader, spelling } from "./frames.ts";
import { LabProcess } from "./lab-process.ts";
import type { ObservedNetwork } from "./observed-network.ts";
import { ASKER_V6, startProbe, type Tick } from "./probe.ts";
import { type ReachKind, Tally, type TallyReport } from "./tally.ts";
import { Watch } from "./watch.ts";
import { startWitness } from "./witness.ts";

export type ObserverOptions = {
  /** Between two probes of one kind. */
  intervalMs: number;
  httpIntervalMs: number;
  /** Answers of a host this far apart are one holding of the address: four probes, so that three may be lost. */
  holdMs: number;
};

const DEFAULT_OBSERVER: ObserverOptions = { intervalMs: 5, httpIntervalMs: 5, holdMs: 20 };

/** One answer for a cluster address, as it left a host. */
export type Answer = { host: number; vip: string; kind: Frame["kind"]; atMs: number };

export type Observation = {
  /** The window's figures until the newest frame seen; at most 50 ms behind, however silent it is. */
  report: () => TallyReport;
  close: () => void;
};

/** As what the client of the first cluster address takes a frame. */
const REACHED: Partial<Record<Frame["kind"], ReachKind[]>> = {
  "icmp-reply": ["icmp"],
  "tcp-open": ["tcp"],
  "tcp-reset": ["tcp"],
  http: ["http", "tcp"],
};

export class Observer extends Watch<Answer> {
  /** The newest answer of any kind, and the newest HTTP one. */
  last: Answer | null = null;
  lastHttp: Answer | null = null;
  readonly #options: ObserverOptions;
  readonly #lab: ObservedNetwork;
  readonly #vip: string;
  readonly #clients: ReadonlySet<string>;
  readonly #observerAddress: string;
  readonly #switchPid: number;
  readonly #probes: LabProcess[] = [];
  readonly #tallies = new Set<Tally>();
  /** Interface index of a switch port to the host behind it. */
  #hosts = new Map<number, number>();
  #bridge = 0;
  #refreshing: Promise<void> = Promise.resolve();
  #portsProbe: LabProcess | null = null;
  #newestMs = 0;
  #witness: LabProcess | null = null;
  #failure: string | null = null;
  #stopping = false;

  private constructor(lab: ObservedNetwork, options: ObserverOptions) {
    super();
    const record = lab.record();
    this.#lab = lab;
    this.#options = options;
    this.#vip = record.vips[0] ?? "";
    this.#clients = new Set(record.clientAddresses.map((address) => spelling(address.split("/")[0] ?? "")));
    this.#observerAddress = record.observerAddress;
    this.#switchPid = lab.switchPid();
  }

  /** Starts looking; resolves when the capture runs and the ports are known. */
  static async start(lab: ObservedNetwork, options: Partial<ObserverOptions> = {}): Promise<Observer> {
    const observer = new Observer(lab, { ...DEFAULT_OBSERVER, ...options });
    return await observer.begun(observer.#begin());
  }

  /** Opens a window of time that begins now. Several may be open. */
  observe(): Observation {
    const fromMs = Date.now();
    const tally = new Tally({ fromMs, holdMs: this.#options.holdMs });
    this.#tallies.add(tally);
    if (this.#witness?.failure === null) tally.watched();
    return {
      report: () => tally.report(Math.max(fromMs, this.#newestMs)),
      close: () => this.#tallies.delete(tally),
    };
  }

  override get failure(): string | null {
    return this.#failure ?? super.failure;
  }

  /** Stops asking; the windows that are open see silence until the returned function is called. */
  pause(): () => void {
    const resume = this.#probes.map((probe) => probe.pause());
    return () => {
      for (const goOn of resume) goOn();
    };
  }

  override async stop(): Promise<void> {
    this.#stopping = true;
    await this.#refreshing;
    await Promise.all([super.stop(), this.#witness?.stop()]);
  }

  async #begin(): Promise<void> {
    const lab = this.#lab;
    const record = lab.record();
    const links = await readLinks(this.#switchPid);
    const bridge = links.find((link) => link.ifname === bridgeOf(0));
    this.#bridge = bridge?.ifindex ?? 0;

    const frames = new FrameReader(record.vips, record.observerAddress);
    const onData = (chunk: Buffer) => {
      for (const frame of frames.read(chunk)) this.#take(frame);
    };
    const filter = captureFilter(record.vips, record.observerAddress);
    this.keep(await startCapture(lab, { port: "any", direction: "in", filter }, { onData }));
    this.#witness = await startWitness(lab, ({ fromMs, toMs }) => {
      for (const tally of this.#tallies) tally.stoodStill(fromMs, toMs);
    });
    const onTick = ({ lateMs }: Tick) => {
      for (const tally of this.#tallies) tally.late(lateMs);
    };
    const { intervalMs, httpIntervalMs } = this.#options;
    for (const vip of record.vips) {
      const args = [vip, record.servicePort, intervalMs, httpIntervalMs, record.observerAddress];
      this.#probes.push(this.keep(await startProbe(lab, lab.clientPid(), "probe-client", args, { onTick })));
    }
    const args = [intervalMs, bridge?.address ?? "", record.observerAddress, ASKER_V6, ...record.vips];
    this.#portsProbe = this.keep(await startProbe(lab, this.#switchPid, "probe-ports", args, { onTick }));
    this.#probes.push(this.#portsProbe);
    // Ports come and go with the hosts' power: the kernel says so.
    const monitor = inNamespaces(this.#switchPid, "network", ["ip", "-oneline", "monitor", "link"]);
    this.keep(await LabProcess.start(lab, monitor, { onLine: () => this.#refresh() }));
    this.#refresh();
    await this.#refreshing;
  }

  /** Reads the switch's ports anew; one reading at a time, the last one after the last change. */
  #refresh(): void {
    this.#refreshing = this.#refreshing
      .then(() => this.#readPorts())
      .catch((error: unknown) => {
        this.#failure ??= `the switch's ports cannot be read: ${String(error)}`;
      });
  }

  async #readPorts(): Promise<void> {
    if (this.#stopping) return;
    const ports = new Map(this.#lab.record().hosts.map((host) => [host.ports[0]?.name ?? "", host]));
    const found = new Map<number, number>();
    const commands: string[] = [];
    for (const link of await readLinks(this.#switchPid)) {
      const host = ports.get(link.ifname);
      if (host === undefined) continue;
      found.set(link.ifindex, host.id);
      if (!this.#hosts.has(link.ifindex)) commands.push(`add ${link.ifindex} ${host.ports[0]?.mac}`);
    }
    for (const index of this.#hosts.keys()) if (!found.has(index)) commands.push(`remove ${index}`);
    this.#hosts = found;
    if (commands.length > 0) this.#portsProbe?.write(`${commands.join("\n")}\n`);
  }

  #take(frame: Frame): void {
    this.#newestMs = Math.max(this.#newestMs, frame.atMs);
    if (frame.kind === "tick") return;
    if (frame.port === this.#bridge) {
      // What the bridge delivered to the observer: a host cut off from the bridge reaches nobody.
      if (frame.kind === "arp-reply" && frame.vip === this.#vip && frame.to === this.#observerAddress) {
        for (const tally of this.#tallies) tally.reached("arp", frame.atMs);
      }
      return;
    }
    const host = this.#hosts.get(frame.port);
    if (host === undefined) return;
    const isForClient = frame.vip === this.#vip && this.#clients.has(frame.to);
    const reached = isForClient ? (REACHED[frame.kind] ?? []) : [];
    for (const tally of this.#tallies) {
      tally.spoke(host, frame.vip, frame.atMs);
      for (const kind of reached) tally.reached(kind, frame.atMs);
    }
    const answer: Answer = { host, vip: frame.vip, kind: frame.kind, atMs: frame.atMs };
    this.last = answer;
    if (frame.kind === "http") this.lastHttp = answer;
    this.tell(answer);
  }
}
