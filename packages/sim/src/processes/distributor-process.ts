import type { ConfigRef, NodeId, PeersMessage, QuorumMessage, RecordsRef } from "@quorate/contracts";
import {
  type FetchResult,
  type ProposalRequest,
  type ProposalResult,
  ConfigStoreLoop,
  type ConfigStoreState,
  type ConfigStoreDeps,
  type StoredRevision,
  type WriteResult,
} from "@quorate/core-config";
import type { Checker } from "../checkers/checker.ts";
import { configOf, documentTools } from "../world/config.ts";
import type { Host } from "../host/host.ts";
import { type RecordsDeps, RecordsService } from "../records/service.ts";
import { LoopProcess } from "./loop-process.ts";

/** A revision, with the state of the records that the asking host must have before it stores it. */
type Fetched = FetchResult & { records?: RecordsRef | null };

const BEFORE_STORING_LIMIT_MS = 1000;

/** Runs the loop of services/config-distributor on a simulated bus and disk. */
export class DistributorProcess extends LoopProcess {
  private readonly checker: Checker;
  /** The distributor of another host. */
  private readonly peer: (node: NodeId) => DistributorProcess | undefined;
  /** Null in a run without VMs. */
  private readonly recordsDeps: RecordsDeps | null;
  /** Null in a run without VMs, and while the process is down. */
  records: RecordsService | null = null;
  private loop: ConfigStoreLoop | null = null;
  /** The revision that is being written to disk. */
  private writingRevision: StoredRevision | null = null;

  constructor(
    host: Host,
    checker: Checker,
    peer: (node: NodeId) => DistributorProcess | undefined,
    recordsDeps: RecordsDeps | null,
  ) {
    super("distributor", host);
    this.checker = checker;
    this.peer = peer;
    this.recordsDeps = recordsDeps;
  }

  get state(): ConfigStoreState | null {
    return this.loop?.state ?? null;
  }

  protected onStart(): void {
    const { host } = this;
    const { revision } = host.disk;
    this.loop = new ConfigStoreLoop(host.id, revision, configOf(revision.text), this.configStoreWorld());
    if (this.recordsDeps !== null) this.records = new RecordsService(this, this.loop, this.recordsDeps);
    host.bus.join(this.name);
    this.loop.start();
  }

  protected override onEnd(): void {
    if (this.writingRevision !== null && this.host.disk.chance(0.5)) this.store(this.writingRevision);
    this.writingRevision = null;
    this.loop = null;
    this.records = null;
    this.host.bus.leave(this.name);
  }

  quorum(message: QuorumMessage): void {
    this.deliver(() => this.loop?.quorum(message));
  }

  peers(message: PeersMessage): void {
    this.deliver(() => this.loop?.peers(message));
  }

  /** Announces the stored revision again after the bus has reconnected. */
  repeatAnnouncement(): void {
    this.deliver(() => this.loop?.announce());
  }

  /** Proposes a change on this node. `answer` is never called if the process dies first. */
  propose(request: ProposalRequest, answer: (result: ProposalResult) => void): void {
    this.deliver(() => this.loop?.propose(request, (result) => this.act("answer", () => answer(result))));
  }

  /** Serves another node's request for the stored revision. */
  get(term: number, ref: ConfigRef, answer: (result: Fetched) => void): void {
    this.deliver(() => {
      const { loop } = this;
      if (loop === null) return;
      const refusal = loop.refusalToGet(term, ref);
      const { stored } = loop.state;
      const records = this.records?.ref ?? null;
      if (refusal === null)
        answer({ ok: true, ref: stored.ref, text: stored.text, reason: stored.reason, records });
      else answer({ ok: false, reason: { code: refusal, message: "What it has may be old." } });
    });
  }

  private configStoreWorld(): ConfigStoreDeps {
    const { host, name } = this;
    return {
      ...this.loopWorld(),
      recorder: host.world.recorderOf("config-distributor", host.id),
      tools: documentTools,
      write: (revision, answer) => this.persist(revision, answer),
      announce: ({ ref, text, from }) =>
        this.act("announce", () => {
          this.checker.noteAnnounced(host, ref);
          const stampUs = host.localUs();
          host.bus.publish(name, "stored", { stampUs, ref, from, text });
          host.bus.publish(name, "config", { stampUs, ref, text });
        }),
      fetch: ({ from, term, ref }, limitMs, answer) => this.fetch(from, { term, ref }, limitMs, answer),
      forward: (to, request, limitMs, answer) =>
        this.act("forward", () =>
          this.request<ProposalResult>(to, limitMs, (target, then) => target.propose(request, then), answer, {
            ok: false,
            code: "REQUEST_TIMEOUT",
            message: "It is not known whether the change was made.",
            hint: "Look.",
          }),
        ),
      publishEvent: (_event, reason) => this.act("event", () => host.logReason(name, reason)),
      stepped: () => this.records?.followConfig(),
    };
  }

  /** Fetches a revision, and catches up with the records of its source before it answers. */
  private fetch(
    from: NodeId,
    { term, ref }: { term: number; ref: ConfigRef },
    limitMs: number,
    answer: (result: FetchResult) => void,
  ): void {
    const tooLate: Fetched = {
      ok: false,
      reason: { code: "REQUEST_TIMEOUT", message: `Node ${from} did not answer.` },
    };
    const take = (result: Fetched) => {
      if (!result.ok || this.records === null) return answer(result);
      this.records.catchUp(from, result.records ?? null, (has) => answer(has ? result : tooLate));
    };
    this.act("fetch", () =>
      this.request<Fetched>(from, limitMs, (target, then) => target.get(term, ref, then), take, tooLate),
    );
  }

  private persist(revision: StoredRevision, answer: (result: WriteResult) => void): void {
    const write = () => this.act("persist", () => this.write(revision, answer));
    const { ref } = revision;
    const from = this.records?.sourceBeforeStoring(revision) ?? null;
    if (from === null) return write();
    this.fetch(from, { term: ref.term, ref }, BEFORE_STORING_LIMIT_MS, (result) =>
      result.ok ? write() : answer({ ok: false, surelyAbsent: true, reason: result.reason }),
    );
  }

  /** Writes asynchronously while the loop continues. A write that a crash interrupts may or may not reach the disk. */
  private write(revision: StoredRevision, answer: (result: WriteResult) => void): void {
    const { host, incarnation } = this;
    const take = this.asInput(answer);
    this.writingRevision = revision;
    host.world.after(host.writeCostUs(), () => {
      if (this.incarnation !== incarnation) return;
      this.writingRevision = null;
      if (!host.disk.isFull) {
        this.store(revision);
        return take({ ok: true });
      }
      const surelyAbsent = host.disk.chance(0.5);
      if (!surelyAbsent && host.disk.chance(0.5)) this.store(revision);
      take({ ok: false, surelyAbsent, reason: { code: "DISK_FULL", message: "No space is left." } });
    });
  }

  private store(revision: StoredRevision): void {
    this.host.disk.revision = revision;
    this.checker.noteRevision(this.host, revision);
  }

  /**
   * Sends a request to another node over the bus. `take` is called once, with the reply or with `tooLate` after the
   * timeout.
   */
  private request<Answer>(
    to: NodeId,
    limitMs: number,
    ask: (target: DistributorProcess, answer: (value: Answer) => void) => void,
    take: (value: Answer) => void,
    tooLate: Answer,
  ): void {
    const { host } = this;
    const taken = this.asInput(take);
    let isOpen = true;
    const close = (value: Answer) => {
      if (isOpen) taken(value);
      isOpen = false;
    };
    host.world.after(host.clock.realDurationUs(limitMs * 1000), () => close(tooLate));
    host.world.routes.carry(host.id, to, () => {
      const target = this.peer(to);
      if (target === undefined) return;
      let hasAnswered = false;
      ask(target, (value) => {
        if (hasAnswered) return;
        hasAnswered = true;
        host.world.routes.carry(to, host.id, () => close(value));
      });
    });
  }
}
