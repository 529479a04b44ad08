import { randomBytes, randomInt } from "node:crypto";
import type { RemoteInfo } from "node:dgram";
import {
  type ClusterConfig,
  carryVoterState,
  type NodeId,
  readShortVoterState,
  readVoterState,
  heartbeatSendersOf,
  WITNESS_RING,
} from "@quorate/contracts";
import { WitnessLoop } from "@quorate/core-witness";
import { BoottimeJumpDetector, type Logger, LoopClock, monotonicUs, readHostKeys } from "@quorate/runtime";
import { DatagramReceiver } from "../datagram-receiver.ts";
import { IncarnationFile } from "../incarnation-file.ts";
import { clusterKeyOf, KEY_BYTES_MIN } from "../wire/key-file.ts";
import { KeyTable } from "../wire/key-table.ts";
import { Sealer } from "../wire/sealer.ts";
import { readNote, type WitnessStore } from "./store.ts";

type Send = (datagram: Buffer, port: number, address: string) => void;

interface Known {
  readonly node: NodeId;
  readonly config: ClusterConfig;
  readonly durable: ConstructorParameters<typeof WitnessLoop>[0]["durable"];
}

/** The witness records none of its steps. The hosts record what they heard from it. */
const unrecorded = { run: <Result>(_state: unknown, _input: unknown, step: () => Result): Result => step() };

/** The witness for one cluster. It answers each host at the address from which it last heard that host. */
export class WitnessOfCluster {
  readonly #loop: WitnessLoop;
  readonly #receiver: DatagramReceiver;
  readonly #keys: KeyTable;
  readonly #clock = new LoopClock();
  readonly #hostAddresses = new Map<NodeId, RemoteInfo>();
  #from: RemoteInfo | null = null;
  #config: ClusterConfig;

  constructor(store: WitnessStore, { node, config, durable }: Known, send: Send, logger: Logger) {
    this.#config = config;
    const { clusterName } = config;
    const keys = new KeyTable({
      self: node,
      // The witness never gets the hosts' common key, so a random one takes its place.
      common: clusterKeyOf(randomBytes(KEY_BYTES_MIN)),
      own: readHostKeys(store.directory, node),
      nodes: heartbeatSendersOf(config),
    });
    this.#keys = keys;
    const incarnations = new IncarnationFile(store.directory, logger);
    const incarnation = incarnations.next();
    let sealer = new Sealer({ clusterName, node, incarnation });
    const boottime = new BoottimeJumpDetector();
    let diskError: Error | null = null;
    this.#loop = new WitnessLoop(
      {
        self: node,
        bootId: randomBytes(8).toString("hex"),
        incarnation,
        seed: randomInt(1, 2 ** 31),
        durable,
        config,
      },
      {
        membershipRecorder: unrecorded,
        quorumRecorder: unrecorded,
        nowUs: monotonicUs,
        wakeAfter: (delayUs, wake) => this.#clock.wakeAfter(delayUs, wake),
        suspendedUs: () => boottime.check(),
        whenRead: (answer) => {
          const untilUs = monotonicUs();
          setImmediate(() => answer(untilUs));
        },
        persistIncarnation: (next) => {
          incarnations.write(next);
          sealer = new Sealer({ clusterName, node, incarnation: next });
        },
        retryIncarnation: () => incarnations.retry(),
        send: (heartbeat) => {
          const seal = sealer.seal({ heartbeat, keys: keys.note }, [WITNESS_RING]);
          for (const [host, { port, address }] of this.#hostAddresses) {
            const datagram = seal(WITNESS_RING, keys.keyFor(host), host);
            if (datagram !== null) send(datagram, port, address);
          }
        },
        persist: (state) => store.persist(state),
        persistNote: (note) => {
          store.persistNote(node, note);
          const next = readNote(note);
          if (next !== null) this.#configure(next);
        },
        readNote,
        carryVoterState,
        readVoterState,
        readShortVoterState,
        onDiskError: (error) => {
          if (error !== null && diskError === null)
            logger.error(
              { error: error.message },
              "The disk refuses writes: this witness does not vote until it accepts them again.",
            );
          diskError = error;
        },
        logDecision: (reasons) => {
          for (const { code, facts, message } of reasons) logger.info({ code, ...facts }, message);
        },
      },
    );
    this.#receiver = new DatagramReceiver({
      clusterName,
      self: node,
      keys,
      state: () => this.#loop.membership,
      onHeartbeat: (envelope, heartbeat, receivedAtUs) => {
        if (this.#from !== null) this.#hostAddresses.set(envelope.node, this.#from);
        this.#loop.heartbeat(envelope, heartbeat, receivedAtUs);
      },
      onProbe: () => {},
      onRefusedPeer: () => {},
    });
  }

  start(): void {
    this.#loop.start();
  }

  take(datagram: Buffer, from: RemoteInfo): void {
    // Anybody on the path can send a copy of a heartbeat from port 0, and an answer to that port would throw.
    if (from.port === 0) return;
    this.#from = from;
    this.#receiver.take(datagram, WITNESS_RING, monotonicUs());
    this.#from = null;
  }

  /** Stops without a goodbye. The witness either returns, or the hosts notice its silence. */
  stop(): void {
    this.#clock.stop();
  }

  #configure(config: ClusterConfig): void {
    this.#config = config;
    const heartbeatSenders = heartbeatSendersOf(config);
    this.#keys.configure(heartbeatSenders);
    this.#receiver.retain(new Set(heartbeatSenders.map(({ id }) => id)));
    for (const host of this.#hostAddresses.keys())
      if (!this.#config.nodes.some(({ id }) => id === host)) this.#hostAddresses.delete(host);
  }
}
