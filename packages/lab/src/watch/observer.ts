/**
 * Observes the cluster address from outside. A client probes it every 5 ms by ICMP and by TCP with an HTTP GET. Each
 * host is also probed by ARP and ICMP directly on its own port. A capture at the switch attributes each frame to a host
 * by its ingress port, with kernel timestamps.
 *
 * The probes only send and the capture only measures. The probes' own lateness is reported separately, so that it is
 * not mistaken for an outage.
 */
import { inNamespaces } from "../command.ts";
import { bridgeOf, readLinks } from "../switch.ts";
import { startCapture } from "./capture.ts";
import { captureFilter, type Frame, FrameReader, canonicalAddress } from "./frames.ts";
import { LabProcess } from "./lab-process.ts";
import type { ObservedNetwork } from "./observed-network.ts";
import { PROBE_SOURCE_V6, startProbe, type Tick } from "./probe.ts";
import { SendTimes } from "./send-times.ts";
import { type ReachKind, Tally, type TallyReport } from "./tally.ts";
import { Watch } from "./watch.ts";
import { startStallDetector } from "./stall-detector.ts";

export type ObserverOptions = {
  /** The interval between two probes of one kind. */
  intervalMs: number;
  httpIntervalMs: number;
  /**
   * Answers of a host at most this far apart count as holding the address continuously. The default is four probe
   * intervals, so three probes may be lost.
   */
  holdMs: number;
};

const DEFAULT_OBSERVER: ObserverOptions = { intervalMs: 5, httpIntervalMs: 5, holdMs: 20 };

/** One answer for a cluster address, as it left a host. */
export type Answer = { host: number; vip: string; kind: Frame["kind"]; atMs: number };

export type Observation = {
  /**
   * Returns the window's figures up to the newest captured frame, which is at most 50 ms old even while no host
   * answers.
   */
  report: () => TallyReport;
  close: () => void;
};

/** The kinds of reachability that each kind of frame proves to the client of the first cluster address. */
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
  readonly #sendTimes = new SendTimes();
  /** Maps the interface index of a switch port to the id of the host behind it. */
  #hosts = new Map<number, number>();
  #bridge = 0;
  #refreshing: Promise<void> = Promise.resolve();
  #portsProbe: LabProcess | null = null;
  #newestMs = 0;
  #stallDetector: LabProcess | null = null;
  #failure: string | null = null;
  #stopping = false;

  private constructor(lab: ObservedNetwork, options: ObserverOptions) {
    super();
    const record = lab.record();
    this.#lab = lab;
    this.#options = options;
    this.#vip = record.vips[0] ?? "";
    this.#clients = new Set(
      record.clientAddresses.map((address) => canonicalAddress(address.split("/")[0] ?? "")),
    );
    this.#observerAddress = record.observerAddress;
    this.#switchPid = lab.switchPid();
  }

  /** Starts observing, and resolves when the capture runs and the ports are known. */
  static async start(lab: ObservedNetwork, options: Partial<ObserverOptions> = {}): Promise<Observer> {
    const observer = new Observer(lab, { ...DEFAULT_OBSERVER, ...options });
    return await observer.awaitStartup(observer.#begin());
  }

  /** Opens a window of time that begins now. Several may be open. */
  observe(): Observation {
    const fromMs = Date.now();
    const tally = new Tally({ fromMs, holdMs: this.#options.holdMs });
    this.#tallies.add(tally);
    if (this.#stallDetector?.failure === null) tally.markStallDetectorRunning();
    return {
      report: () => tally.report(Math.max(fromMs, this.#newestMs)),
      close: () => this.#tallies.delete(tally),
    };
  }

  override get failure(): string | null {
    return this.#failure ?? super.failure;
  }

  /** Pauses the probes until the returned function is called. Open windows record silence meanwhile. */
  pause(): () => void {
    const resume = this.#probes.map((probe) => probe.pause());
    return () => {
      for (const resumeProbe of resume) resumeProbe();
    };
  }

  override async stop(): Promise<void> {
    this.#stopping = true;
    await this.#refreshing;
    await Promise.all([super.stop(), this.#stallDetector?.stop()]);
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
    this.track(await startCapture(lab, { port: "any", direction: "in", filter }, { onData }));
    this.#stallDetector = await startStallDetector(lab, ({ fromMs, toMs }) => {
      for (const tally of this.#tallies) tally.recordStall(fromMs, toMs);
    });
    const onTick = ({ lateMs }: Tick) => {
      for (const tally of this.#tallies) tally.late(lateMs);
    };
    const { intervalMs, httpIntervalMs } = this.#options;
    for (const vip of record.vips) {
      const args = [vip, record.servicePort, intervalMs, httpIntervalMs, record.observerAddress];
      this.#probes.push(this.track(await startProbe(lab, lab.clientPid(), "probe-client", args, { onTick })));
    }
    const args = [intervalMs, bridge?.address ?? "", record.observerAddress, PROBE_SOURCE_V6, ...record.vips];
    this.#portsProbe = this.track(await startProbe(lab, this.#switchPid, "probe-ports", args, { onTick }));
    this.#probes.push(this.#portsProbe);
    // Ports appear and vanish as hosts are powered on and off, so follow the kernel's link events.
    const monitor = inNamespaces(this.#switchPid, "network", ["ip", "-oneline", "monitor", "link"]);
    this.track(await LabProcess.start(lab, monitor, { onLine: () => this.#refresh() }));
    this.#refresh();
    await this.#refreshing;
  }

  /** Rereads the switch's ports. Reads are serialized, so the last one starts after the last change. */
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
      // Only ARP replies that the bridge delivered count, because a host that is cut off from the bridge reaches no
      // client.
      if (frame.kind === "arp-reply" && frame.vip === this.#vip && frame.to === this.#observerAddress) {
        for (const tally of this.#tallies) tally.reached("arp", frame.atMs);
      }
      return;
    }
    const host = this.#hosts.get(frame.port);
    if (host === undefined) return;
    const isForClient = frame.vip === this.#vip && this.#clients.has(frame.to);
    const reached = isForClient ? (REACHED[frame.kind] ?? []) : [];
    const sentAtMs = this.#sendTimes.sentAtMs(frame);
    for (const tally of this.#tallies) {
      tally.recordHolder(host, frame.vip, sentAtMs);
      for (const kind of reached) tally.reached(kind, frame.atMs);
    }
    const answer: Answer = { host, vip: frame.vip, kind: frame.kind, atMs: frame.atMs };
    this.last = answer;
    if (frame.kind === "http") this.lastHttp = answer;
    this.emit(answer);
  }
}
