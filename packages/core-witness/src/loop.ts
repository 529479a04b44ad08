import {
  type VoterState,
  type CarriedVoterState,
  type ClusterConfig,
  compareConfigRefs,
  type EvaluatorState,
  type Given,
  type GrantMessage,
  type LeaseWorld,
  type NodeId,
  type Reason,
  type ReportMessage,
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

export interface WitnessDeps extends LeaseWorld {
  readonly membershipRecorder: StepRecorder<MembershipState, Given<MembershipInput>>;
  readonly quorumRecorder: StepRecorder<QuorumState, Given<QuorumInput>>;
  /** As `MembershipWorld.whenRead`. */
  whenRead(answer: (untilUs: number) => void): void;
  persistIncarnation(incarnation: number): void;
  retryIncarnation(): void;
  send(heartbeat: Heartbeat): void;
  /** Must be durable when it returns. Throws when the disk refuses. */
  persist(state: EvaluatorState): void;
  /** The same, of what is known of the configuration. */
  keep(note: WitnessNote): void;
  /** Null when it cannot be read. */
  readNote(note: WitnessNote): ClusterConfig | null;
  carryVoterState(voterState: VoterState): CarriedVoterState;
  readVoterState(carried: CarriedVoterState): VoterState | null;
  /** Nothing can be kept, so nothing is said; null: that is over. */
  diskTrouble(error: Error | null): void;
  tell(reasons: readonly Reason[]): void;
}

export interface WitnessStart {
  readonly self: NodeId;
  /** Of this start alone, also where the machine has not booted: what it was before may be a snapshot of long ago. */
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

const DISK_LOOK_US = 250_000;

/**
 * A vote without a host: the loops of membership and of the quorum-evaluator, with each other in the place of a bus. What a
 * host's other processes do is said in a line here: it runs nothing, so its gates are shut, and of the configuration it keeps
 * what its master tells it.
 */
export class WitnessLoop {
  readonly #doors: WitnessDeps;
  readonly #self: NodeId;
  readonly #membership: MembershipLoop;
  readonly #quorum: QuorumLoop;
  readonly #waiting: (() => void)[] = [];
  #isWorking = false;
  readonly #wake: SharedWake;
  /** The disk has refused something: it is tried again by and by. */
  #isDiskWatched = false;

  constructor({ self, bootId, incarnation, seed, durable, config }: WitnessStart, doors: WitnessDeps) {
    this.#doors = doors;
    this.#self = self;
    this.#wake = new SharedWake(doors);
    const nowUs = () => doors.nowUs();
    const wakeAfter = (who: string) => (delayUs: number, act: () => void) =>
      this.#wake.after(who, delayUs, () => this.#do(act));
    this.#membership = new MembershipLoop(
      { self, bootId, incarnation, config: membershipConfigOf(config, self), nowUs: nowUs() },
      {
        recorder: doors.membershipRecorder,
        nowUs,
        wakeAfter: wakeAfter("membership"),
        whenRead: (answer) => doors.whenRead((untilUs) => this.#do(() => answer(untilUs))),
        persist: (next) => doors.persistIncarnation(next),
        retryPersist: () => doors.retryIncarnation(),
        send: (heartbeat) => doors.send(heartbeat),
        probe: () => {},
        perform: (notice) => {
          if (notice.kind === "publish-heard") this.#do(() => this.#quorum.heard(notice.message));
          else if (notice.kind === "publish-peers") this.#do(() => this.#quorum.peers(notice.message));
        },
        tell: (reason) => doors.tell([reason]),
      },
    );
    this.#quorum = new QuorumLoop(startQuorum(durable, { nowUs: nowUs(), bootId, seed }), config, {
      recorder: doors.quorumRecorder,
      nowUs,
      wakeAfter: wakeAfter("quorum"),
      suspendedUs: () => doors.suspendedUs(),
      isAhead: () => false,
      persist: (state) => doors.persist(state),
      // A start is a boot here, so there is nothing that would outlive the one and not the other.
      keepForBoot: (state) => {
        if (state !== null) throw new Error("the disk refuses the state");
      },
      diskTrouble: (error) => doors.diskTrouble(error),
      send: (effect) => {
        if (effect.kind === "grant") this.#do(() => this.#quorum.report(this.#reportOn(effect.grant)));
        else {
          const voterState = doors.carryVoterState(effect.ballot);
          this.#do(() => this.#membership.input({ kind: "ballot", stampUs: nowUs(), ballot: voterState }));
        }
      },
      publish: () => {},
      tell: (_message, reasons) => doors.tell(reasons),
      soon: (work) => this.#do(work),
      later: (work) => this.#do(work),
      barrier: (answer) => this.#do(() => answer(true)),
      readVoterState: (carried) => doors.readVoterState(carried),
      readDocument: ({ ref, text }) => doors.readNote({ ref, text }),
    });
  }

  get membership(): MembershipState {
    return this.#membership.state;
  }

  get quorum(): Readonly<QuorumState> {
    return this.#quorum.snapshot;
  }

  start(): void {
    this.#do(() => {
      this.#membership.start();
      this.#quorum.start();
    });
  }

  /** What was opened and is authentic. */
  heartbeat(envelope: Envelope, heartbeat: Heartbeat, receivedAtUs: number): void {
    this.#do(() => this.#membership.heartbeat(envelope, heartbeat, receivedAtUs));
    const { note } = heartbeat;
    // After the ballot that came with it: it may be of a master who is followed only since then.
    if (note !== undefined) this.#do(() => this.#take(heartbeat.node, note));
  }

  /** One after the other: what follows from something is done when that is done. */
  #do(work: () => void): void {
    this.#waiting.push(work);
    if (this.#isWorking) return;
    this.#isWorking = true;
    try {
      for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift()) next();
    } finally {
      this.#isWorking = false;
    }
    if (this.#quorum.snapshot.trouble !== null) this.#watchDisk();
  }

  #watchDisk(): void {
    if (this.#isDiskWatched) return;
    this.#isDiskWatched = true;
    this.#wake.after("disk", DISK_LOOK_US, () => {
      this.#isDiskWatched = false;
      this.#do(() => this.#quorum.health(null));
    });
  }

  #reportOn({ term, generation }: GrantMessage): ReportMessage {
    return {
      stampUs: this.#doors.nowUs(),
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

  /** Only from the master whom it follows, in the term in which it follows him. */
  #take(from: NodeId, note: WitnessNote): void {
    const { durable } = this.#quorum.snapshot;
    const isNewer = compareConfigRefs(note.ref, durable.stored) > 0;
    if (!isNewer || note.ref.term !== durable.term || durable.follows !== from) return;
    const config = this.#doors.readNote(note);
    if (config?.witness?.id !== this.#self) return;
    try {
      this.#doors.keep(note);
    } catch (error) {
      this.#doors.diskTrouble(error as Error);
      return;
    }
    this.#membership.configure(membershipConfigOf(config, this.#self));
    this.#quorum.stored({ stampUs: this.#doors.nowUs(), ref: note.ref, from, text: note.text });
  }
}
