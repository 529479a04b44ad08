import {
  type ReceivedReason,
  type StepArguments,
  type HeardMessage,
  type HeardShortMessage,
  type PeersMessage,
  type QuorumMessage,
  type ReportMessage,
  type StoredMessage,
} from "@quorate/contracts";
import {
  amnesicState,
  type HostProblem,
  type QuorumInput,
  QuorumLoop,
  type QuorumLoopInput,
  type QuorumState,
  type QuorumDeps,
  startQuorum,
} from "@quorate/core-quorum";
import { carryShortUnencoded, carryUnencoded, readCarried, readCarriedShort } from "./voter-state-codec.ts";
import type { Checker } from "../checkers/checker.ts";
import { configOf, refOf } from "../world/config.ts";
import type { Host } from "../host/host.ts";
import { LoopProcess } from "./loop-process.ts";

const NO_SPACE = "No space is left.";
const HEALTH_POLL_US = 1_000_000;
const UNHEALTHY_POLL_US = 250_000;

const HEALTH_PROBLEMS = {
  DISK_SLOW: { message: "The disk has not completed a write for a second.", refusesWrites: true },
  MEMORY_LOW: { message: "This host has little memory left.", refusesWrites: false },
  CPU_SHORT: { message: "This host has too little CPU time.", refusesWrites: false },
};

/**
 * Returns the host's current health problem. An ailment is detected only after it has lasted for one polling interval.
 */
function healthProblemOf(host: Host): HostProblem | null {
  const { disk, healthProblem } = host;
  if (disk.isFull) return { code: "DISK_REFUSED", message: NO_SPACE, refusesWrites: true };
  if (
    healthProblem === null ||
    host.nowUs() < healthProblem.fromUs + HEALTH_POLL_US ||
    host.nowUs() >= healthProblem.untilUs
  )
    return null;
  return { code: healthProblem.ailment, ...HEALTH_PROBLEMS[healthProblem.ailment] };
}

/** Runs the loop of services/quorum-evaluator on a simulated bus and disk. */
export class EvaluatorProcess extends LoopProcess {
  private readonly checker: Checker;
  /** Receives each quorum message directly, outside the simulated bus. */
  private readonly onQuorum: (message: QuorumMessage) => void;
  private loop: QuorumLoop | null = null;
  /** The role and the master that were last written to the trace. */
  private lastLogged: Pick<QuorumMessage, "role" | "leader"> | null = null;

  constructor(host: Host, checker: Checker, onQuorum: (message: QuorumMessage) => void) {
    super("evaluator", host);
    this.checker = checker;
    this.onQuorum = onQuorum;
  }

  get state(): Readonly<QuorumState> | null {
    return this.loop?.snapshot ?? null;
  }

  protected onStart(): void {
    const { host } = this;
    const { text } = host.disk.revision;
    const config = configOf(text);
    const durable = host.storedState ?? amnesicState(config, refOf(0, text), host.id);
    const seed = host.random("evaluator").between(1, 2 ** 31);
    const state = startQuorum(durable, { nowUs: host.localUs(), bootId: host.bootId, seed });
    this.lastLogged = null;
    this.loop = new QuorumLoop(state, config, this.quorumWorld());
    host.bus.join(this.name);
    this.loop.start();
    this.pollHealth(this.incarnation);
  }

  protected override onEnd(): void {
    this.loop = null;
    this.host.bus.leave(this.name);
  }

  /** Checks the host's health periodically, as the real service probes its disk. */
  private pollHealth(incarnation: number): void {
    const { host } = this;
    const maxUs = this.state?.hostProblem === null ? HEALTH_POLL_US : UNHEALTHY_POLL_US;
    host.world.at(host.nowUs() + host.random("disk watch").between(maxUs / 2, maxUs), () => {
      if (this.incarnation !== incarnation) return;
      this.deliver(() => this.loop?.health(healthProblemOf(host)));
      this.pollHealth(incarnation);
    });
  }

  heard(message: HeardMessage): void {
    this.deliver(() => this.loop?.heard(message));
  }

  heardShort(message: HeardShortMessage): void {
    this.deliver(() => this.loop?.heardShort(message));
  }

  peers(message: PeersMessage): void {
    this.deliver(() => this.loop?.peers(message));
  }

  report(message: ReportMessage): void {
    this.deliver(() => this.loop?.report(message));
  }

  stored(message: StoredMessage): void {
    this.deliver(() => this.loop?.stored(message));
  }

  /**
   * Delivers an operator's request. `answer` receives the reason for a refusal, or null if the request was accepted.
   */
  order(input: QuorumLoopInput, answer: (refusal: ReceivedReason | null) => void): void {
    this.deliver(() => answer(this.loop?.step(input) ?? null));
  }

  /** Whether the drain has completed. The supervisor waits for this. */
  get isDrained(): boolean {
    return this.loop?.isDrained ?? false;
  }

  private quorumWorld(): QuorumDeps {
    const { host, name, checker } = this;
    const { bus } = host;
    const recorder = host.world.recorderOf<QuorumState, StepArguments<QuorumInput>>(
      "quorum-evaluator",
      host.id,
    );
    return {
      ...this.loopWorld(),
      recorder: {
        run: (state, input, step) => {
          const result = recorder.run(state, input, step);
          checker.noteLeaseEnd(host, result.state.wonTerm, result.state.masterLeaseEndUs);
          return result;
        },
      },
      isAhead: (instant) => host.isDisarmed(instant),
      persist: (state) => {
        if (host.disk.isFull) throw new Error(NO_SPACE);
        const write = () => {
          host.disk.evaluator = state;
          checker.noteEvaluatorSaved(host, state);
        };
        this.act("persist", write, () => host.writeCostUs());
      },
      persistForBoot: (state) =>
        this.act("keep", () => {
          host.runDirectory.evaluator = state;
        }),
      onDiskError: () => {},
      send: (effect) =>
        this.act(effect.kind, () => {
          if (effect.kind === "ballot") {
            checker.noteVoterState(host, effect.ballot);
            bus.publish(name, "ballot", {
              stampUs: host.localUs(),
              ballot: carryUnencoded(effect.ballot),
              short: carryShortUnencoded(effect.ballot, effect.shortFor),
            });
          } else {
            checker.noteGrant(host, effect.grant);
            bus.publish(name, "grant", effect.grant);
          }
        }),
      publish: (message) =>
        this.act("quorum", () => {
          checker.noteQuorum(host, message);
          bus.publish(name, "quorum", message);
          this.onQuorum(message);
        }),
      logDecision: (message, reasons) => this.logRole(message, reasons),
      // Effects are queued in order already, so the work can run at once.
      soon: (work) => work(),
      later: (work) => this.later(work),
      barrier: (answer) => bus.barrier(name, this.asInput(answer)),
      readVoterState: readCarried,
      readShortVoterState: readCarriedShort,
      readRevision: ({ text }) => configOf(text),
    };
  }

  /** Logs the reasons, and the events role_changed and master_changed that the real service's shell publishes. */
  private logRole({ role, leader, reason }: QuorumMessage, reasons: readonly ReceivedReason[]): void {
    const { lastLogged, host } = this;
    this.logReasons(reasons);
    this.lastLogged = { role, leader };
    if (lastLogged?.role !== role)
      host.world.log(() => `node ${host.id} evaluator role-${role}: ${reason.message}`);
    if (lastLogged !== null && lastLogged.leader !== null && leader === null)
      host.world.log(() => `node ${host.id} evaluator MASTER_UNKNOWN: No master is known. ${reason.message}`);
  }
}
