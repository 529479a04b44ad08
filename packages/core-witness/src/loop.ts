import {
  type ReceivedReason,
  type VoterState,
  type CarriedVoterState,
  type ClusterConfig,
  compareConfigRefs,
  type EvaluatorState,
  type StepArguments,
  type GrantMessage,
  type LeaseLoopDeps,
  type NodeId,
  type ReportMessage,
  type ShortVoterState,
  type StepRecorder,
} from "@quorate/contracts";
import {
  type Envelope,
  type Heartbeat,
  type MembershipInput,
  MembershipLoop,
  type MembershipState,
  membershipConfigOf,
  type WitnessNote,
} from "@quorate/core-membership";
import { type QuorumInput, QuorumLoop, type QuorumState, startQuorum } from "@quorate/core-quorum";
import { SharedWake } from "./shared-wake.ts";

export interface WitnessDeps extends LeaseLoopDeps {
  readonly membershipRecorder: StepRecorder<MembershipState, StepArguments<MembershipInput>>;
  readonly quorumRecorder: StepRecorder<QuorumState, StepArguments<QuorumInput>>;
  /** See `whenRead` of the membership loop's dependencies. */
  whenRead(answer: (untilUs: number) => void): void;
  persistIncarnation(incarnation: number): void;
  retryIncarnation(): void;
  send(heartbeat: Heartbeat): void;
  /** Stores the state, which must be durable on return. Throws when the disk refuses the write. */
  persist(state: EvaluatorState): void;
  /** Stores the excerpt of the configuration, with the same guarantees as `persist`. */
  persistNote(note: WitnessNote): void;
  /** Parses the excerpt. Null when it is invalid. */
  readNote(note: WitnessNote): ClusterConfig | null;
  carryVoterState(voterState: VoterState): CarriedVoterState;
  readVoterState(carried: CarriedVoterState): VoterState | null;
  readShortVoterState(carried: CarriedVoterState, echo: string): ShortVoterState | null;
  /** Reports that a write has failed. Null reports a successful write of the state. */
  onDiskError(error: Error | null): void;
  logDecision(reasons: readonly ReceivedReason[]): void;
}

export interface WitnessStart {
  readonly self: NodeId;
  /** A new id for every start, even without a reboot, because the stored state may come from an old snapshot. */
  readonly bootId: string;
  readonly incarnation: number;
  readonly seed: number;
  readonly durable: EvaluatorState;
  readonly config: ClusterConfig;
}

const ABLE: ReportMessage["able"] = {
  ok: false,
  code: "WITNESS",
  message: "A witness votes, but never becomes master.",
};

/** The witness asks for short heartbeats, and sends whole ones, which are small in a cluster that needs a witness. */
const NO_RECEIVERS = { text: "", isUrgent: false, echoes: [] };

const DISK_RETRY_US = 250_000;

/**
 * The witness: the membership loop and the quorum loop, connected directly instead of through a bus. A few lines stand
 * in for a host's other services. The witness runs nothing, so it reports its gate as closed, and it stores the excerpt
 * of the configuration that its master sends.
 */
export class WitnessLoop {
  readonly #deps: WitnessDeps;
  readonly #self: NodeId;
  readonly #membership: MembershipLoop;
  readonly #quorum: QuorumLoop;
  readonly #waiting: (() => void)[] = [];
  #isWorking = false;
  readonly #wake: SharedWake;
  /** A retry is scheduled after the disk refused a write. */
  #isDiskWatched = false;

  constructor({ self, bootId, incarnation, seed, durable, config }: WitnessStart, deps: WitnessDeps) {
    this.#deps = deps;
    this.#self = self;
    this.#wake = new SharedWake(deps);
    const nowUs = () => deps.nowUs();
    const wakeAfter = (owner: string) => (delayUs: number, act: () => void) =>
      this.#wake.after(owner, delayUs, () => this.#serially(act));
    this.#membership = new MembershipLoop(
      { self, bootId, incarnation, config: membershipConfigOf(config, self), nowUs: nowUs() },
      {
        recorder: deps.membershipRecorder,
        nowUs,
        wakeAfter: wakeAfter("membership"),
        whenRead: (answer) => deps.whenRead((untilUs) => this.#serially(() => answer(untilUs))),
        persist: (next) => deps.persistIncarnation(next),
        retryPersist: () => deps.retryIncarnation(),
        send: (heartbeat) => deps.send(heartbeat),
        probe: () => {},
        perform: (notice) => {
          if (notice.kind === "publish-heard") this.#serially(() => this.#quorum.heard(notice.message));
          else if (notice.kind === "publish-heard-short")
            this.#serially(() => this.#quorum.heardShort(notice.message));
          else if (notice.kind === "publish-peers") this.#serially(() => this.#quorum.peers(notice.message));
        },
        logDecision: (reason) => deps.logDecision([reason]),
      },
    );
    this.#quorum = new QuorumLoop(startQuorum(durable, { nowUs: nowUs(), bootId, seed }), config, {
      recorder: deps.quorumRecorder,
      nowUs,
      wakeAfter: wakeAfter("quorum"),
      suspendedUs: () => deps.suspendedUs(),
      isAhead: () => false,
      persist: (state) => deps.persist(state),
      // Every start of a witness counts as a new boot, so a boot state would never be read back.
      persistForBoot: (state) => {
        if (state !== null) throw new Error("the disk refuses the state");
      },
      onDiskError: (error) => deps.onDiskError(error),
      send: (effect) => {
        if (effect.kind === "grant") this.#serially(() => this.#quorum.report(this.#reportOn(effect.grant)));
        else {
          const voterState = deps.carryVoterState(effect.ballot);
          this.#serially(() =>
            this.#membership.input({
              kind: "ballot",
              stampUs: nowUs(),
              ballot: voterState,
              short: NO_RECEIVERS,
            }),
          );
        }
      },
      publish: () => {},
      logDecision: (_message, reasons) => deps.logDecision(reasons),
      soon: (work) => this.#serially(work),
      later: (work) => this.#serially(work),
      barrier: (answer) => this.#serially(() => answer(true)),
      readVoterState: (carried) => deps.readVoterState(carried),
      readShortVoterState: (carried, echo) => deps.readShortVoterState(carried, echo),
      readRevision: ({ ref, text }) => deps.readNote({ ref, text }),
    });
  }

  get membership(): MembershipState {
    return this.#membership.state;
  }

  get quorum(): Readonly<QuorumState> {
    return this.#quorum.snapshot;
  }

  start(): void {
    this.#serially(() => {
      this.#membership.start();
      this.#quorum.start();
    });
  }

  /** Takes a heartbeat that has been decrypted and authenticated. */
  heartbeat(envelope: Envelope, heartbeat: Heartbeat, receivedAtUs: number): void {
    this.#serially(() => this.#membership.heartbeat(envelope, heartbeat, receivedAtUs));
    const { note } = heartbeat;
    // The excerpt is handled after the voter state, which may be what makes the witness follow this master.
    if (note !== undefined) this.#serially(() => this.#take(heartbeat.node, note));
  }

  /** Runs work serially. Work that is added meanwhile runs after the current item has finished. */
  #serially(work: () => void): void {
    this.#waiting.push(work);
    if (this.#isWorking) return;
    this.#isWorking = true;
    try {
      for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift()) next();
    } finally {
      this.#isWorking = false;
    }
    if (this.#quorum.snapshot.hostProblem !== null) this.#watchDisk();
  }

  #watchDisk(): void {
    if (this.#isDiskWatched) return;
    this.#isDiskWatched = true;
    this.#wake.after("disk", DISK_RETRY_US, () => {
      this.#isDiskWatched = false;
      this.#serially(() => this.#quorum.health(null));
    });
  }

  #reportOn({ term, generation }: GrantMessage): ReportMessage {
    return {
      stampUs: this.#deps.nowUs(),
      term,
      generation,
      gate: "shut",
      shutConfirmed: null,
      able: ABLE,
      cleanUnderTerm: term,
      address: "absent",
      service: "none",
      problems: [],
      guarantees: [],
    };
  }

  /** Stores an excerpt, but only from the master that the witness follows, and only in the current term. */
  #take(from: NodeId, note: WitnessNote): void {
    const { durable } = this.#quorum.snapshot;
    const isNewer = compareConfigRefs(note.ref, durable.stored) > 0;
    if (!isNewer || note.ref.term !== durable.term || durable.follows !== from) return;
    const config = this.#deps.readNote(note);
    if (config?.witness?.id !== this.#self) return;
    try {
      this.#deps.persistNote(note);
    } catch (error) {
      this.#deps.onDiskError(error as Error);
      return;
    }
    this.#membership.configure(membershipConfigOf(config, this.#self));
    this.#quorum.stored({ stampUs: this.#deps.nowUs(), ref: note.ref, from, text: note.text });
  }
}
