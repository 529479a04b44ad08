import { receivedCode, WITNESS_RING } from "@quorate/contracts";
import { INCARNATION_MAX, evaluateEnvelope, nextIncarnation } from "@quorate/core-membership";
import { amnesicState } from "@quorate/core-quorum";
import { type WitnessDeps, WitnessLoop } from "@quorate/core-witness";
import { carryUnencoded, readCarried, readCarriedShort } from "./voter-state-codec.ts";
import type { Checker } from "../checkers/checker.ts";
import { configOf, refOf } from "../world/config.ts";
import type { Host } from "../host/host.ts";
import { type Datagram, heartbeatFor, type Network } from "../world/network.ts";
import { LoopProcess } from "./loop-process.ts";

/** Runs the loop of the witness on simulated sockets and disk. */
export class WitnessProcess extends LoopProcess {
  private readonly checker: Checker;
  private readonly network: Network;
  private loop: WitnessLoop | null = null;
  private counter = 0;

  constructor(host: Host, checker: Checker, network: Network) {
    super("evaluator", host);
    this.checker = checker;
    this.network = network;
  }

  protected onStart(): void {
    const { host } = this;
    const { revision, evaluator } = host.disk;
    const config = configOf(revision.text);
    const incarnation = Math.min(INCARNATION_MAX, nextIncarnation(host.disk.incarnation, host.wallClockMs()));
    if (!host.disk.isFull) host.disk.incarnation = incarnation;
    this.counter = 0;
    this.loop = new WitnessLoop(
      {
        self: host.id,
        bootId: host.bootId,
        incarnation,
        seed: host.random("evaluator").between(1, 2 ** 31),
        durable: evaluator ?? amnesicState(config, refOf(0, revision.text), host.id),
        config,
      },
      this.witnessDeps(),
    );
    this.loop.start();
  }

  protected override onEnd(): void {
    this.loop = null;
  }

  datagram(datagram: Datagram): void {
    const { envelope } = datagram;
    const heartbeat = heartbeatFor(datagram, this.host.id);
    this.deliver(() => {
      const { loop } = this;
      if (loop === null || heartbeat === null || evaluateEnvelope(loop.membership, envelope) !== null) return;
      loop.heartbeat(envelope, heartbeat, this.host.localUs());
    });
  }

  private witnessDeps(): WitnessDeps {
    const { host, checker, network } = this;
    const { recorderOf } = host.world;
    const throwIfDiskFull = () => {
      if (host.disk.isFull) throw new Error("No space is left.");
    };
    return {
      ...this.loopWorld(),
      membershipRecorder: recorderOf("membership", host.id),
      quorumRecorder: recorderOf("quorum-evaluator", host.id),
      whenRead: (answer) => {
        const untilUs = host.localUs();
        this.afterInbox(() => answer(untilUs));
      },
      persistIncarnation: (next) =>
        this.act("persist", () => {
          host.disk.incarnation = next;
          this.counter = 0;
        }),
      retryIncarnation: () => {},
      send: (heartbeat) =>
        this.act("send", () => {
          this.counter += 1;
          const envelope = {
            node: host.id,
            incarnation: heartbeat.incarnation,
            ring: WITNESS_RING,
            counter: this.counter,
          };
          const hosts = configOf(host.disk.revision.text).nodes.map(({ id }) => id);
          network.sendTo(host.id, { envelope, heartbeat }, hosts);
        }),
      persist: (state) => {
        throwIfDiskFull();
        const write = () => {
          host.disk.evaluator = state;
          checker.noteEvaluatorSaved(host, state);
        };
        this.act("persist", write, () => host.writeCostUs());
      },
      persistNote: ({ ref, text }) => {
        throwIfDiskFull();
        const write = () => {
          const reason = { code: receivedCode("TOLD"), message: "The witness was notified of it." };
          host.disk.revision = { ref, text, from: null, reason, stickinessDue: false };
        };
        this.act("persist", write, () => host.writeCostUs());
      },
      readNote: ({ text }) => configOf(text),
      // As on a host, a voter state is checked once when it is produced, not for every heartbeat that repeats it.
      carryVoterState: (voterState) => {
        this.act("ballot", () => checker.noteVoterState(host, voterState));
        return carryUnencoded(voterState);
      },
      readVoterState: readCarried,
      readShortVoterState: readCarriedShort,
      onDiskError: () => {},
      logDecision: (reasons) => this.logReasons(reasons),
    };
  }
}
