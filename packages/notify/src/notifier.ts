/** Connects the notification core to the bus, the queries, the disk and the receivers. The journal runs it. */
import { lstatSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import {
  type Decision,
  decisionWeight,
  type NodeId,
  notifySubject,
  QuorateError,
  type Reason,
} from "@quorate/contracts";
import {
  EVENT_MS,
  type Incidents,
  initialState,
  isUnsettled,
  type NotifyEffect,
  type NotifyInput,
  type NotifyState,
  step,
} from "@quorate/core-notify";
import { hostVersions, locateNode } from "@quorate/queries";
import {
  Bus,
  loadStateFile,
  notifyFilePath,
  QUORATE_VERSION,
  type ServiceContext,
  storeNotifiedShutdown,
  storeNotifyProblems,
  writeStateFileSync,
} from "@quorate/runtime";
import { BlackoutWatch } from "./blackout-watch.ts";
import { notificationOf } from "./notification.ts";
import { type Receiver, readNotifyFile } from "./notify-file.ts";
import { observationOf } from "./observation.ts";
import { blackoutSources, causeOf, viewOf, type Where } from "./observe.ts";
import { isNotified } from "./planned-work.ts";
import { problemsOf } from "./problems.ts";
import { receiversById } from "./receiver-ids.ts";
import { AnnouncementSchema, StoredSchema } from "./schemas.ts";
import { limitMsOf, send } from "./send.ts";

const TICK_MS = 1000;
/** The host is observed at the long interval until a decision or a pending message calls for the short one. */
const OBSERVE_MS = { short: 2000, long: 15_000 };
/** A member that is not heard for so long has no notify file. */
const MISSING_AFTER_MS = 30_000;

export class Notifier {
  readonly #context: ServiceContext;
  readonly #record: (reason: Reason) => void;
  readonly #where: Where;
  readonly #bus: Bus;
  readonly #storedPath: string;
  readonly #sinceMs: number;
  readonly #blackouts: BlackoutWatch;
  readonly #timer: NodeJS.Timeout;
  #state: NotifyState;
  #file: { stamp: string; receivers: ReadonlyMap<string, Receiver>; refusal: QuorateError | null } | null =
    null;
  #hostName: string;
  #observedAtMs = Number.NEGATIVE_INFINITY;
  #isObserving = false;
  #isStirred = false;
  #wasMember = false;
  #unheardSince = new Map<NodeId, number>();
  #silent: NodeId[] = [];
  #unstored: Incidents | null = null;
  #isClosed = false;
  /** The shutdown in progress. */
  #shutdown: string | null = null;

  constructor(context: ServiceContext, record: (reason: Reason) => void) {
    const { nodeId, credentials, logger, stateDir } = context;
    this.#context = context;
    this.#record = record;
    this.#where = locateNode(context);
    this.#blackouts = new BlackoutWatch(blackoutSources(this.#where));
    this.#hostName = `node ${nodeId}`;
    this.#storedPath = join(stateDir, "notify.state");
    const stored = loadStateFile(this.#storedPath, StoredSchema).state;
    this.#sinceMs = Math.min(stored?.sinceMs ?? Number.POSITIVE_INFINITY, Date.now());
    this.#state = initialState(nodeId, stored?.incidents);
    if (stored === null) this.#unstored = this.#state.incidents;
    const { clusterName } = this.#where;
    this.#bus = new Bus({ credentials, clusterName, nodeId, name: "notifier", logger });
    this.#bus.subscribe(notifySubject(clusterName, "*"), AnnouncementSchema, (announcement) =>
      this.#take({ kind: "heard", announcement }),
    );
    this.#timer = setInterval(() => this.#tick(), TICK_MS);
  }

  onDecision({ service, code, event }: Decision): void {
    if (service !== "journal" && decisionWeight(service, code, event) !== "detail") this.#isStirred = true;
  }

  /** With `isSwitchedOff` the incidents are forgotten, so that a later notify file does not bring them back. */
  async close(isSwitchedOff: boolean): Promise<void> {
    this.#isClosed = true;
    clearInterval(this.#timer);
    this.#store();
    this.#unstored = null;
    if (isSwitchedOff) rmSync(this.#storedPath, { force: true });
    storeNotifyProblems(this.#where.runDir, []);
    await this.#bus.close();
  }

  #tick(): void {
    this.#readFile();
    const state = this.#state;
    const isUrgent = this.#isStirred || isUnsettled(state) || state.sender?.isCaughtUp === false;
    if (
      !this.#isObserving &&
      performance.now() - this.#observedAtMs >= OBSERVE_MS[isUrgent ? "short" : "long"]
    )
      void this.#observe();
    this.#take({ kind: "tick" });
    this.#store();
    const receivers = [...(this.#file?.receivers.keys() ?? [])];
    if (this.#shutdown !== null && isNotified(this.#shutdown, this.#state.incidents.cluster, receivers))
      storeNotifiedShutdown(this.#where.runDir, { id: this.#shutdown });
    storeNotifyProblems(
      this.#where.runDir,
      problemsOf(this.#state, this.#file?.refusal ?? null, this.#silent),
    );
  }

  #readFile(): void {
    const path = notifyFilePath(this.#context.configFile);
    const stamp = [path, this.#context.authkeyFile]
      .map((each) => lstatSync(each, { throwIfNoEntry: false }))
      .map((facts) => `${facts?.ino} ${facts?.ctimeMs}`)
      .join();
    if (stamp === this.#file?.stamp) return;
    try {
      this.#file = {
        stamp,
        receivers: receiversById(readNotifyFile(path).receivers, this.#idKey()),
        refusal: null,
      };
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      this.#file = { stamp, receivers: new Map(), refusal: error };
    }
    this.#take({
      kind: "receivers",
      receivers: [...this.#file.receivers].map(([id, { name }]) => ({ id, name })),
    });
  }

  /** The cluster's key gives a receiver the same id on all hosts. Without it, a repeated message is better than none. */
  #idKey(): Buffer | string {
    try {
      return readFileSync(this.#context.authkeyFile);
    } catch {
      return this.#context.credentials.password;
    }
  }

  async #observe(): Promise<void> {
    this.#isObserving = true;
    this.#isStirred = false;
    const eventsFromMs = Math.max(this.#sinceMs, Date.now() - EVENT_MS);
    const isSender = this.#state.sender !== null;
    const view = await viewOf(this.#bus, this.#where, { eventsFromMs, isSender });
    const { view: members, leader, witness, maintenance } = view.status;
    this.#shutdown = maintenance?.kind === "shutdown" ? maintenance.id : null;
    const others = (members?.members ?? []).filter(
      (node) => node !== this.#where.nodeId && node !== witness?.id,
    );
    // A host that has not looked yet may be the sender by the next tick.
    const blackout = isSender
      ? await this.#blackouts.look(
          { others, master: leader, witness: witness?.id ?? null },
          eventsFromMs,
          Date.now(),
        )
      : "pending";
    const observation = observationOf({ ...view, blackout, wasMember: this.#wasMember });
    this.#wasMember ||= observation.isMember;
    // Without a quorum, or with a service that does not answer, the next change may come without a decision.
    this.#isStirred ||= isSender && blackout === "pending";
    this.#isStirred ||= !observation.isMember || observation.local.some(({ event }) => event === undefined);
    this.#hostName = view.hosts.of(this.#where.nodeId);
    this.#take({ kind: "observed", observation });
    await this.#findSilent(observation.members);
    this.#observedAtMs = performance.now();
    this.#isObserving = false;
  }

  async #findSilent(members: readonly NodeId[]): Promise<void> {
    const nowMs = performance.now();
    const unheard = members.filter((node) => node !== this.#where.nodeId && !this.#state.peers.has(node));
    this.#unheardSince = new Map(unheard.map((node) => [node, this.#unheardSince.get(node) ?? nowMs]));
    const overdue = [...this.#unheardSince].flatMap(([node, sinceMs]) =>
      nowMs - sinceMs >= MISSING_AFTER_MS ? node : [],
    );
    // A host with another version is being upgraded, and a new problem would stop that.
    const versions = await hostVersions(this.#bus, overdue);
    this.#silent = versions.flatMap(({ node, version }) => (version === QUORATE_VERSION ? node : []));
  }

  #take(input: NotifyInput): void {
    if (this.#isClosed) return;
    const { state, effects, reasons } = step(this.#state, input, {
      nowMs: performance.now(),
      wallMs: Date.now(),
    });
    this.#state = state;
    for (const reason of reasons) this.#record(reason);
    for (const effect of effects) void this.#perform(effect);
  }

  async #perform(effect: NotifyEffect): Promise<void> {
    const { clusterName, nodeId } = this.#where;
    switch (effect.kind) {
      case "persist":
        this.#unstored = effect.incidents;
        // The announcement leaves first. A slow disk must not keep the others from learning of a delivery.
        setImmediate(() => this.#store());
        return;
      case "announce":
        this.#bus.publish(notifySubject(clusterName, nodeId), AnnouncementSchema, effect.announcement);
        return;
      case "explain": {
        const cause = await causeOf(this.#where, effect.why, effect.sinceMs);
        return this.#take({ kind: "explained", question: effect.question, cause });
      }
      case "send": {
        const { receiver, incident, phase, scope, isRetry } = effect;
        const target = this.#file?.receivers.get(receiver);
        if (target === undefined) return;
        this.#store();
        const notification = notificationOf(incident, phase, scope, {
          cluster: clusterName,
          host: this.#hostName,
        });
        const outcome = await send(target, notification, limitMsOf(target, isRetry));
        return this.#take({ kind: "sent", receiver, outcome });
      }
    }
  }

  /** A full disk is itself worth a message, so a failed write holds nothing up. Each tick tries it again. */
  #store(): void {
    if (this.#unstored === null) return;
    try {
      writeStateFileSync(this.#storedPath, { sinceMs: this.#sinceMs, incidents: this.#unstored });
      this.#unstored = null;
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
    }
  }
}
