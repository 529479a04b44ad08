import type {
  VoterStateMessage,
  ConfigMessage,
  GrantMessage,
  HeardMessage,
  HeardShortMessage,
  PeersMessage,
  QuorumMessage,
  ReportMessage,
  StoredMessage,
} from "@quorate/contracts";
import type { ProcessName } from "../schedule.ts";
import type { Time } from "../world/timeline.ts";

/** The message type of each local topic. */
type LocalMessages = {
  ballot: VoterStateMessage;
  heard: HeardMessage;
  "heard-short": HeardShortMessage;
  peers: PeersMessage;
  grant: GrantMessage;
  quorum: QuorumMessage;
  report: ReportMessage;
  stored: StoredMessage;
  config: ConfigMessage;
};
type Topic = keyof LocalMessages;

/** For each topic, the subscribing processes and their handlers. */
export type Subscribers = {
  [Name in Topic]: [to: ProcessName, take: (message: LocalMessages[Name]) => void][];
};

export type BusDeps = {
  /** The latency of one message between two processes. */
  delayUs(): number;
  /** The time that a client needs to connect once the server is up. */
  reconnectUs(): number;
  subscribers(): Subscribers;
  reconnected(process: ProcessName): void;
  /** Called for every message when it is sent. */
  sent(message: object): void;
  /** Called when the server stops or starts. */
  changed(): void;
};

/**
 * One host's nats-server. Messages from one process to another may be delayed or lost, but are never reordered.
 * Receivers share the message object, so none may modify it.
 */
export class LocalBus {
  private up = true;
  /** Counts the server's restarts. */
  private incarnation = 0;
  private readonly joined = new Set<ProcessName>();
  private readonly connected = new Map<ProcessName, number>();
  /** The arrival time of the newest message, by receiver and sender. */
  private readonly lastUs = new Map<ProcessName, Map<ProcessName, number>>();
  private readonly time: Time;
  private readonly deps: BusDeps;

  constructor(time: Time, deps: BusDeps) {
    this.time = time;
    this.deps = deps;
  }

  get isUp(): boolean {
    return this.up;
  }

  /** Registers a process that has started. It connects as soon as the server is up. */
  join(process: ProcessName): void {
    this.joined.add(process);
    this.connected.delete(process);
    if (this.up) this.connectLater(process);
  }

  leave(process: ProcessName): void {
    this.joined.delete(process);
    this.connected.delete(process);
  }

  isConnected(process: ProcessName): boolean {
    return this.up && (this.connected.get(process) ?? Number.POSITIVE_INFINITY) <= this.time.nowUs;
  }

  publish<Name extends Topic>(from: ProcessName, topic: Name, message: LocalMessages[Name]): void {
    if (!this.isConnected(from)) return;
    this.deps.sent(message);
    const { incarnation } = this;
    for (const [to, take] of this.deps.subscribers()[topic]) {
      this.time.at(this.arrivalUs(from, to), () => {
        if (this.incarnation === incarnation && this.isConnected(to)) take(message);
      });
    }
  }

  /**
   * Calls `answer(true)` once all messages in flight to `to` have been delivered, or `answer(false)` if the connection
   * is down.
   */
  barrier(to: ProcessName, answer: (reached: boolean) => void): void {
    const nowUs = this.time.nowUs;
    if (!this.isConnected(to)) return this.time.at(nowUs, () => answer(false));
    let reachedUs = nowUs + this.deps.delayUs();
    for (const lastUs of this.lastUs.get(to)?.values() ?? []) reachedUs = Math.max(reachedUs, lastUs);
    const { incarnation } = this;
    this.time.at(reachedUs, () => answer(this.incarnation === incarnation && this.isConnected(to)));
  }

  /** Kills the server and restarts it after `downUs`. */
  lose(downUs: number): void {
    this.incarnation += 1;
    this.up = false;
    this.connected.clear();
    this.lastUs.clear();
    this.deps.changed();
    const { incarnation } = this;
    this.time.after(downUs, () => {
      if (this.incarnation !== incarnation) return;
      this.up = true;
      this.deps.changed();
      for (const process of this.joined) this.connectLater(process);
    });
  }

  private connectLater(process: ProcessName): void {
    const atUs = this.time.nowUs + this.deps.reconnectUs();
    this.connected.set(process, atUs);
    const { incarnation } = this;
    this.time.at(atUs, () => {
      if (this.incarnation === incarnation && this.connected.get(process) === atUs)
        this.deps.reconnected(process);
    });
  }

  private arrivalUs(from: ProcessName, to: ProcessName): number {
    let bySender = this.lastUs.get(to);
    if (bySender === undefined) {
      bySender = new Map();
      this.lastUs.set(to, bySender);
    }
    const atUs = Math.max(this.time.nowUs + this.deps.delayUs(), (bySender.get(from) ?? 0) + 1);
    bySender.set(from, atUs);
    return atUs;
  }
}
