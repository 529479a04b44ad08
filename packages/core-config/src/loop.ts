import {
  assertNever,
  type ClusterConfig,
  compareConfigRefs,
  type ConfigRef,
  isSameJson,
  type LoopDeps,
  type NodeId,
  type PeersMessage,
  type QuorumMessage,
  type ReceivedReason,
  type StepArguments,
  type StepRecorder,
} from "@quorate/contracts";
import type { RevisionTools, StoredRevision } from "./revisions.ts";
import { configStoreProblems } from "./problems.ts";
import { RecordedTools, type ToolAnswer } from "./recorded-tools.ts";
import { unreadRecords } from "./records/leading.ts";
import type { RecordsState } from "./records/state.ts";
import {
  createConfigStore,
  type ProposalResult,
  type ConfigStoreEffect,
  type ConfigStoreEvent,
  type ConfigStoreInput,
  type ConfigStoreState,
} from "./state.ts";
import { stepConfigStore } from "./step.ts";

export type WriteResult =
  | { readonly ok: true }
  /** `surelyAbsent` means that the revision is certainly not on disk, so that no restart will find it. */
  | { readonly ok: false; readonly surelyAbsent: boolean; readonly reason: ReceivedReason };

export type FetchResult =
  | { readonly ok: true; readonly ref: ConfigRef; readonly text: string; readonly reason: ReceivedReason }
  | { readonly ok: false; readonly reason: ReceivedReason };

export interface ProposalRequest {
  readonly base: ConfigRef;
  readonly text: string;
  readonly reason: ReceivedReason;
  /** The request was forwarded by another node's config-distributor, and must not be forwarded again. */
  readonly forwarded: boolean;
  /** Creates a new version even if the text is unchanged. */
  readonly renews?: boolean;
}

/** The input of a step together with the results of its tool calls, which a replay needs. */
export interface ConfigStoreGiven extends StepArguments<ConfigStoreInput> {
  readonly answers: readonly ToolAnswer[];
}

export interface ConfigStoreDeps extends LoopDeps {
  readonly recorder: StepRecorder<ConfigStoreState, ConfigStoreGiven>;
  readonly tools: RevisionTools;
  /** Makes the revision durable in the background, without blocking the loop. */
  write(revision: StoredRevision, answer: (result: WriteResult) => void): void;
  /** Publishes the stored revision to the node's other services. */
  announce(revision: StoredRevision): void;
  /** Fetches the revision from another node, and calls back within the time limit. */
  fetch(
    effect: Extract<ConfigStoreEffect, { kind: "fetch" }>,
    limitMs: number,
    answer: (result: FetchResult) => void,
  ): void;
  /** Forwards a proposal to the master, and calls back within the time limit. */
  forward(
    to: NodeId,
    request: ProposalRequest,
    limitMs: number,
    answer: (result: ProposalResult) => void,
  ): void;
  publishEvent(event: ConfigStoreEvent, reason: ReceivedReason, revision: StoredRevision): void;
  /** Called after each batch of steps. */
  stepped(): void;
}

const FETCH_LIMIT_MS = 1000;
/** This is longer than the master takes to answer a proposal, whether or not it commits it. */
const FORWARD_LIMIT_MS = 6500;

/** Drives the config store's core, and carries out its effects on the disk and the bus. */
export class ConfigStoreLoop {
  readonly #deps: ConfigStoreDeps;
  readonly #tools: RecordedTools;
  readonly #waiting = new Map<number, (result: ProposalResult) => void>();
  #state: ConfigStoreState;
  #nextProposal = 1;
  readonly #queue: StepArguments<ConfigStoreInput>[] = [];
  #isStepping = false;
  readonly #tick = () => this.#input({ kind: "tick" });

  constructor(self: NodeId, revision: StoredRevision, config: ClusterConfig, deps: ConfigStoreDeps) {
    this.#deps = deps;
    this.#tools = new RecordedTools(deps.tools);
    this.#state = createConfigStore(self, revision, config);
  }

  get state(): ConfigStoreState {
    return this.#state;
  }

  problems(): ReceivedReason[] {
    return configStoreProblems(this.#state, this.#deps.nowUs());
  }

  start(): void {
    this.#tick();
  }

  quorum(message: QuorumMessage): void {
    this.#input({ kind: "quorum", message });
  }

  peers(message: PeersMessage): void {
    this.#input({ kind: "peers", message });
  }

  /** Must be called after every step of the VM records, because a change of votes waits until they are read. */
  records(records: RecordsState): void {
    const unread = unreadRecords(records);
    if (!isSameJson(unread, this.#state.unreadRecords)) this.#input({ kind: "records", unread });
  }

  /** Publishes the stored revision again, for use after the bus has reconnected. */
  announce(): void {
    this.#deps.announce(this.#state.stored);
  }

  /** Proposes a change, which succeeds only if `request.base` is still the current revision (compare-and-swap). */
  propose(request: ProposalRequest, answer: (result: ProposalResult) => void): void {
    const id = this.#nextProposal++;
    this.#waiting.set(id, answer);
    this.#input({ kind: "propose", id, ...request });
  }

  /**
   * Why a node in `term` that asks for `ref` or newer must not be given the stored revision. Null when it may have it.
   */
  refusalToGet(term: number, ref: ConfigRef): "NOT_MASTER" | "CONFIG_STALE" | null {
    const { stored, quorum } = this.#state;
    if (quorum !== null && quorum.term < term) return "NOT_MASTER";
    return compareConfigRefs(stored.ref, ref) < 0 ? "CONFIG_STALE" : null;
  }

  #input(input: ConfigStoreInput): void {
    this.#queue.push({ input, nowUs: this.#deps.nowUs() });
    // An effect may call back while its step is still running, so inputs are queued and processed in order.
    if (this.#isStepping) return;
    this.#isStepping = true;
    let wakeAtUs = 0;
    try {
      for (let next = this.#queue.shift(); next !== undefined; next = this.#queue.shift()) {
        const { input, nowUs } = next;
        const given = { input, nowUs, answers: this.#tools.begin() };
        const result = this.#deps.recorder.run(this.#state, given, () =>
          stepConfigStore(this.#state, input, nowUs, this.#tools),
        );
        this.#state = result.state;
        wakeAtUs = result.wakeAtUs;
        for (const effect of result.effects) this.#perform(effect);
      }
    } finally {
      this.#isStepping = false;
    }
    this.#deps.wakeAfter(wakeAtUs - this.#deps.nowUs(), this.#tick);
    this.#deps.stepped();
  }

  #perform(effect: ConfigStoreEffect): void {
    const deps = this.#deps;
    switch (effect.kind) {
      case "persist": {
        const { ref } = effect.revision;
        return deps.write(effect.revision, (result) => {
          if (result.ok) return this.#input({ kind: "persisted", ref });
          const { surelyAbsent, reason } = result;
          this.#input({ kind: "persist-failed", ref, surelyAbsent, reason });
        });
      }
      case "announce":
        return deps.announce(effect.revision);
      case "fetch": {
        const { attempt } = effect;
        return deps.fetch(effect, FETCH_LIMIT_MS, (result) => {
          if (!result.ok) return this.#input({ kind: "fetch-failed", attempt, reason: result.reason });
          const { ref, text, reason } = result;
          this.#input({ kind: "fetched", attempt, ref, text, reason });
        });
      }
      case "forward": {
        const { id, to } = effect;
        const { base, text, reason } = effect.proposal;
        const request = { base, text, reason, forwarded: true };
        return deps.forward(to, request, FORWARD_LIMIT_MS, (result) => this.#answer(id, result));
      }
      case "answer":
        return this.#answer(effect.id, effect.result);
      case "event":
        return deps.publishEvent(effect.event, effect.reason, this.#state.stored);
      default:
        assertNever(effect);
    }
  }

  #answer(id: number, result: ProposalResult): void {
    const answer = this.#waiting.get(id);
    this.#waiting.delete(id);
    answer?.(result);
  }
}
