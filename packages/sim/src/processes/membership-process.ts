import {
  type VoterStateMessage,
  type ClusterConfig,
  type ConfigMessage,
  type PeersMessage,
  WITNESS_RING,
} from "@quorate/contracts";
import {
  type Envelope,
  type Heartbeat,
  INCARNATION_MAX,
  evaluateEnvelope,
  membershipConfigOf,
  MembershipLoop,
  type MembershipNotice,
  nextIncarnation,
  type ShortHeartbeats,
} from "@quorate/core-membership";
import { CLUSTER_IP, configOf } from "../world/config.ts";
import type { Host } from "../host/host.ts";
import { type Datagram, heartbeatFor, type Network } from "../world/network.ts";
import { LoopProcess } from "./loop-process.ts";

const GOODBYES = 3;

/** The prefix of the link-local addresses on which nodes listen for probes. */
const PROBE_PREFIX = "fe80::";

/** Runs the loop of services/membership on simulated sockets, bus and disk. */
export class MembershipProcess extends LoopProcess {
  private readonly network: Network;
  /** Receives the reachability of each network directly, outside the simulated bus. */
  private readonly onPeers: (message: PeersMessage) => void;
  private loop: MembershipLoop | null = null;
  private config: ClusterConfig;
  private readonly counters = new Map<number, number>();
  private unwritten: number | null = null;

  constructor(host: Host, network: Network, onPeers: (message: PeersMessage) => void) {
    super("membership", host);
    this.network = network;
    this.onPeers = onPeers;
    this.config = configOf(host.disk.revision.text);
  }

  protected onStart(): void {
    const { host } = this;
    this.config = configOf(host.disk.revision.text);
    this.counters.clear();
    const next = nextIncarnation(host.disk.incarnation, host.wallClockMs());
    const incarnation = this.write(next)
      ? next
      : Math.min(INCARNATION_MAX, next + host.random("membership").between(1, 1000));
    const config = membershipConfigOf(this.config, host.id);
    const start = { self: host.id, bootId: host.bootId, incarnation, config, nowUs: host.localUs() };
    this.loop = new MembershipLoop(start, {
      ...this.loopWorld(),
      recorder: host.world.recorderOf("membership", host.id),
      whenRead: (answer) => {
        const untilUs = host.localUs();
        this.afterInbox(() => answer(untilUs));
      },
      persist: (newer) => {
        const write = () => {
          this.write(newer);
          this.counters.clear();
        };
        this.act("persist", write, () => host.writeCostUs());
      },
      retryPersist: () => {
        if (this.unwritten !== null) this.write(this.unwritten);
      },
      send: (heartbeat, short) => this.act("send", () => this.send(heartbeat, short)),
      probe: (_device, addresses) => this.act("probe", () => this.probe(addresses)),
      perform: (notice) => this.notify(notice),
      logDecision: (reason) => this.logReasons([reason]),
    });
    host.bus.join(this.name);
    this.loop.start();
    const { device } = CLUSTER_IP;
    const isApart = host.world.cluster.addressApart === true;
    const observed = isApart ? { device, address: `${PROBE_PREFIX}${host.id}` } : { device, ring: 0 };
    this.loop.input({ kind: "observes", observes: [observed] });
  }

  protected override onEnd(): void {
    this.loop = null;
    this.host.bus.leave(this.name);
  }

  datagram(datagram: Datagram): void {
    const { envelope } = datagram;
    const heartbeat = heartbeatFor(datagram, this.host.id);
    this.deliver(() => {
      const { loop } = this;
      const receivedAtUs = this.host.localUs();
      if (heartbeat === null) {
        loop?.input({ kind: "probe", envelope, device: CLUSTER_IP.device, receivedAtUs });
        return;
      }
      // As in the real service, a datagram whose envelope is rejected is dropped without reading its content.
      if (loop === null || evaluateEnvelope(loop.state, envelope) !== null) return;
      loop.heartbeat(envelope, heartbeat, receivedAtUs);
    });
  }

  onVoterState(message: VoterStateMessage): void {
    this.deliver(() => this.loop?.input({ kind: "ballot", ...message }));
  }

  configure({ ref, text }: ConfigMessage): void {
    this.deliver(() => {
      const config = configOf(text);
      if (config.witness !== undefined) this.loop?.input({ kind: "witness-note", note: { ref, text } });
      if (config === this.config) return;
      this.config = config;
      this.loop?.configure(membershipConfigOf(config, this.host.id));
    });
  }

  withdraw(): void {
    this.deliver(() => this.loop?.input({ kind: "withdraw" }));
  }

  /** Sends the heartbeats that announce a clean stop. */
  goodbye(): void {
    for (let count = 0; count < GOODBYES; count += 1) this.deliver(() => this.loop?.leave());
  }

  private notify(notice: MembershipNotice): void {
    const { host, name } = this;
    switch (notice.kind) {
      case "publish-heard":
        return this.act("heard", () => host.bus.publish(name, "heard", notice.message));
      case "publish-heard-short":
        return this.act("heard", () => host.bus.publish(name, "heard-short", notice.message));
      case "publish-peers":
        return this.act("peers", () => {
          host.bus.publish(name, "peers", notice.message);
          this.onPeers(notice.message);
        });
      case "break-route":
        return this.act("break-route", () => host.world.routes.breakBetween(host.id, notice.node));
      default:
        return this.act("event", () => {});
    }
  }

  /** Sends the heartbeat with one envelope per ring, which all peers on that ring share. */
  private send(heartbeat: Heartbeat, short: ShortHeartbeats | null): void {
    const { config, host } = this;
    for (const { ring } of config.rings) {
      const envelope = this.envelope(heartbeat.incarnation, ring);
      this.network.send(host.id, { envelope, heartbeat, short }, config);
    }
    if (config.witness === undefined) return;
    const envelope = this.envelope(heartbeat.incarnation, WITNESS_RING);
    this.network.sendTo(host.id, { envelope, heartbeat, short }, [config.witness.id]);
  }

  private probe(addresses: readonly string[]): void {
    const incarnation = this.loop?.state.incarnation;
    if (incarnation === undefined) return;
    const probe = { envelope: this.envelope(incarnation, 0), heartbeat: null };
    const nodes = addresses.map((address) => Number(address.slice(PROBE_PREFIX.length)));
    this.network.sendTo(this.host.id, probe, nodes);
  }

  private envelope(incarnation: number, ring: number): Envelope {
    const counter = (this.counters.get(ring) ?? 0) + 1;
    this.counters.set(ring, counter);
    return { node: this.host.id, incarnation, ring, counter };
  }

  private write(incarnation: number): boolean {
    const { disk } = this.host;
    this.unwritten = disk.isFull ? incarnation : null;
    if (!disk.isFull) disk.incarnation = incarnation;
    return !disk.isFull;
  }
}
