import { setTimeout as delay } from "node:timers/promises";
import {
  type ReceivedReason,
  type StepArguments,
  type ClusterConfig,
  type NodeId,
  heartbeatSendersOf,
  WITNESS_RING,
  withRing0Address,
} from "@quorate/contracts";
import {
  type Heartbeat,
  MembershipLoop,
  type MembershipInput,
  type MembershipNotice,
  type MembershipState,
  membershipConfigOf,
  peersMessage,
  type ShortHeartbeats,
} from "@quorate/core-membership";
import { InputRecorder, type Logger, LoopClock, monotonicUs } from "@quorate/runtime";
import { DatagramReceiver } from "./datagram-receiver.ts";
import type { IncarnationFile } from "./incarnation-file.ts";
import { RingSet } from "./net/ring-set.ts";
import { QUEUE_DATAGRAMS_MAX, READ_BATCH } from "./net/ring-socket.ts";
import { WitnessLink } from "./net/witness-link.ts";
import type { KeyTable } from "./wire/key-table.ts";
import { Sealer } from "./wire/sealer.ts";

export interface HeartbeatsOptions {
  readonly config: ClusterConfig;
  readonly self: NodeId;
  readonly bootId: string;
  /** The host's address on ring 0, which `config` may not know yet. */
  readonly newAddress?: string | undefined;
  readonly keys: KeyTable;
  readonly incarnations: IncarnationFile;
  readonly logger: Logger;
  /** Carries out the effects that concern the bus, events and the TCP routes of the bus. */
  perform(notice: MembershipNotice): void;
  /** Called with each reason of the core, before the step's effects are carried out. */
  onReason?(reason: ReceivedReason): void;
}

/** The number of event loop iterations in which even a full socket queue is read completely. */
const ITERATIONS_MAX = Math.ceil(QUEUE_DATAGRAMS_MAX / READ_BATCH);

/** Runs the membership loop on real sockets, and seals each heartbeat with the key for its receiver. */
export class Heartbeats {
  readonly #options: HeartbeatsOptions;
  readonly #loop: MembershipLoop;
  readonly #rings: RingSet;
  readonly #witness: WitnessLink;
  readonly #receiver: DatagramReceiver;
  readonly #clock = new LoopClock();
  /** The core's recent inputs and decisions. It contains no keys. */
  readonly recorder: InputRecorder<MembershipState, StepArguments<MembershipInput>>;
  #sealer: Sealer;
  #awaitedAddress: string | undefined;
  #closed = false;
  #oversized = 0;

  constructor(options: HeartbeatsOptions) {
    const { config, self, keys, incarnations, logger } = options;
    this.#options = options;
    this.recorder = new InputRecorder({ service: "membership", node: self });
    const incarnation = incarnations.next();
    const start = { self, bootId: options.bootId, incarnation, nowUs: monotonicUs() };
    this.#loop = new MembershipLoop(
      { ...start, config: membershipConfigOf(config, self) },
      {
        recorder: this.recorder,
        nowUs: monotonicUs,
        wakeAfter: (delayUs, wake) => this.#clock.wakeAfter(delayUs, wake),
        whenRead: (answer) => this.#whenRead(answer, monotonicUs(), 1),
        persist: (next) => {
          incarnations.write(next);
          this.#sealer = this.#newSealer(next);
        },
        retryPersist: () => incarnations.retry(),
        send: (heartbeat, short) => this.#send(heartbeat, short),
        probe: (device, addresses) => this.#probe(device, addresses),
        perform: options.perform,
        logDecision: (reason) => {
          logger.info({ code: reason.code, facts: reason.facts }, reason.message);
          options.onReason?.(reason);
        },
      },
    );
    this.#sealer = this.#newSealer(incarnation);
    this.#receiver = new DatagramReceiver({
      clusterName: config.clusterName,
      self,
      keys,
      state: () => this.#loop.state,
      onHeartbeat: (envelope, heartbeat, receivedAtUs) =>
        this.#loop.heartbeat(envelope, heartbeat, receivedAtUs),
      onProbe: (envelope, device, receivedAtUs) =>
        this.#loop.input({ kind: "probe", envelope, device, receivedAtUs }),
      onRefusedPeer: (node, code) => this.#loop.input({ kind: "refused", node, code }),
    });
    this.#witness = new WitnessLink(config.witness, (datagram, receivedAtUs) =>
      this.#receiver.take(datagram, WITNESS_RING, receivedAtUs),
    );
    this.#awaitedAddress = options.newAddress;
    this.#rings = new RingSet(this.#forRings(config), {
      self,
      logger,
      onDatagram: (datagram, ring, receivedAtUs) => this.#receiver.take(datagram, ring, receivedAtUs),
      onProbe: (datagram, device, receivedAtUs) => this.#receiver.takeProbe(datagram, device, receivedAtUs),
      onChange: () => this.#reportRings(),
    });
  }

  /** Opens the sockets, sends the first heartbeat and starts the timer. */
  async start(): Promise<void> {
    await this.#rings.start();
    this.#loop.start();
  }

  get state(): MembershipState {
    return this.#loop.state;
  }

  get rings(): RingSet {
    return this.#rings;
  }

  /**
   * The host's new address while the configuration does not list it. Meanwhile this node sends nothing, and so casts no
   * vote: the host may be a copy of one that still runs at the listed address.
   */
  get awaitedAddress(): string | undefined {
    return this.#awaitedAddress;
  }

  get refused(): number {
    return this.#receiver.refused;
  }

  /** Whether the newest incarnation is on the disk. */
  get durable(): boolean {
    return this.#options.incarnations.durable;
  }

  /** All counters by name. Refusals by the core and by the receiver are added up under the same name. */
  get counters(): Record<string, number> {
    const counters: Record<string, number> = { ...this.state.counters, ...this.#rings.counters };
    for (const [name, count] of Object.entries(this.#receiver.counters)) {
      counters[name] = (counters[name] ?? 0) + count;
    }
    return { ...counters, heartbeats_oversized: this.#oversized };
  }

  peers(): ReturnType<typeof peersMessage> {
    return peersMessage(this.state, monotonicUs());
  }

  input(input: Parameters<MembershipLoop["input"]>[0]): void {
    this.#loop.input(input);
  }

  /** Applies a new configuration of the same cluster, and the list of bridges that its VMs use. */
  configure(config: ClusterConfig, bridges: readonly string[]): void {
    const heartbeatSenders = heartbeatSendersOf(config);
    this.#options.keys.configure(heartbeatSenders);
    this.#receiver.retain(new Set(heartbeatSenders.map(({ id }) => id)));
    this.#witness.configure(config.witness);
    this.#loop.configure(membershipConfigOf(config, this.#options.self, bridges));
    this.#rings.configure(this.#forRings(config), bridges);
  }

  /** Lets ring 0 listen on the new address, until a configuration lists it. */
  #forRings(config: ClusterConfig): ClusterConfig {
    const { self } = this.#options;
    if (config.nodes.find(({ id }) => id === self)?.addresses[0] === this.#awaitedAddress)
      this.#awaitedAddress = undefined;
    return this.#awaitedAddress === undefined ? config : withRing0Address(config, self, this.#awaitedAddress);
  }

  /** Sends several goodbyes if the core decides that the node is leaving, and then closes the sockets. */
  async leave(): Promise<void> {
    this.#clock.stop();
    for (let count = 0; count < 3; count += 1) {
      this.#loop.leave();
      await delay(10);
    }
    this.#closed = true;
    this.#rings.close();
    this.#witness.close();
  }

  /**
   * Calls back after an event loop iteration that emptied every socket. In a flood it calls back after enough
   * iterations to have read everything that was waiting at the start.
   */
  #whenRead(answer: (untilUs: number) => void, beganUs: number, iteration: number): void {
    const iterationUs = monotonicUs();
    const before = this.#receiver.received;
    setImmediate(() => {
      if (this.#closed) return;
      if (this.#receiver.received - before < READ_BATCH) answer(iterationUs);
      else if (iteration >= ITERATIONS_MAX) answer(beganUs);
      else this.#whenRead(answer, beganUs, iteration + 1);
    });
  }

  #newSealer(incarnation: number): Sealer {
    const { config, self } = this.#options;
    return new Sealer({ clusterName: config.clusterName, node: self, incarnation });
  }

  #send(heartbeat: Heartbeat, short: ShortHeartbeats | null): void {
    if (this.#awaitedAddress !== undefined) return;
    const { keys } = this.#options;
    const { rings } = this.#rings;
    const { witness } = this.#witness;
    const { isMulticast } = this.state.config;
    const all = witness === undefined ? rings : [...rings, WITNESS_RING];
    const seal = this.#sealer.seal({ heartbeat, keys: keys.note, short, isMulticast }, all);
    let isOversized = false;
    const datagramFor = (ring: number, node: NodeId) => {
      const datagram = seal(ring, keys.keyFor(node), node);
      isOversized ||= datagram === null;
      return datagram;
    };
    for (const ring of rings) this.#rings.send(ring, (node) => datagramFor(ring, node));
    const forWitness = witness === undefined ? null : datagramFor(WITNESS_RING, witness.id);
    if (forWitness !== null) this.#witness.send(forWitness);
    if (isOversized) this.#oversized += 1;
  }

  #probe(device: string, addresses: readonly string[]): void {
    if (this.#awaitedAddress !== undefined) return;
    const seal = this.#sealer.sealProbe(device);
    for (const { node, observes } of this.#loop.state.peers) {
      const own = observes.flatMap((each) =>
        "address" in each && each.device === device ? [each.address] : [],
      );
      const theirs = own.filter((address) => addresses.includes(address));
      if (theirs.length > 0) this.#rings.probe(device, seal(this.#options.keys.keyFor(node)), theirs);
    }
  }

  /**
   * Reports the state of the sockets to the core. A ring's fault appears in the peers' reasons only when no ring is
   * open. Otherwise the log and the metrics show it.
   */
  #reportRings(): void {
    this.input({ kind: "observes", observes: this.#rings.observes });
    const [worst] = this.#rings.problems;
    const deaf = this.#rings.rings.length === 0 && worst !== undefined;
    this.input({
      kind: "own-problem",
      problem: deaf ? { code: worst.code, message: worst.message, facts: { ring: worst.ring } } : null,
    });
  }
}
