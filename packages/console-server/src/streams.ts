import type { ServerResponse } from "node:http";
import { type ConsoleRole, type Decision, type NodeId, QuorateError } from "@quorate/contracts";
import { QUORATE_VERSION } from "@quorate/runtime";
import { History } from "./history.ts";
import { VmFeed } from "./vm-feed.ts";
import type { TimelineUpdate } from "./timeline.ts";
import type { ClusterSnapshot, ClusterPoller } from "./poller.ts";

/** Each role has this limit, and so has root without a login, so that none can lock the others out. */
const STREAMS_LIMIT = 32;
/** A client that falls further behind is disconnected. It reconnects and receives the current state. */
const BEHIND_LIMIT_BYTES = 8 * 1024 * 1024;
const RECONNECT_MS = 1000;

/** Sends server-sent events: the cluster's state, every second and on every change, and the hosts' decisions. */
export class Streams {
  readonly #poller: ClusterPoller;
  readonly #history: History;
  readonly #vmFeed = new VmFeed();
  readonly #streams = new Map<ServerResponse, ConsoleRole | null>();
  #unsubscribe: (() => void) | null = null;

  constructor(poller: ClusterPoller, own: { nodeId: NodeId; stateDir: string }) {
    this.#poller = poller;
    this.#history = new History(poller, own, (update) => this.#broadcastDecisions(update));
    poller.onIdle(() => this.#history.stop());
  }

  /** Receives each decision that this node records. */
  onDecision(decision: Decision): void {
    this.#history.add([decision]);
    this.#poller.pollSoon();
  }

  /** Throws QuorateError REQUEST_TIMEOUT if too many streams are open. */
  assertBelowLimit(role: ConsoleRole | null): void {
    if ([...this.#streams.values()].filter((each) => each === role).length < STREAMS_LIMIT) return;
    throw new QuorateError(
      "REQUEST_TIMEOUT",
      `${STREAMS_LIMIT} pages of this node's console are open already.`,
      "Close one, or open the console of another node.",
    );
  }

  open(stream: ServerResponse, lastEventId: string, role: ConsoleRole | null): void {
    this.#streams.set(stream, role);
    stream.on("close", () => this.#end(stream));
    stream.write(`retry: ${RECONNECT_MS}\n\n`);
    send(stream, "hello", { version: QUORATE_VERSION });
    send(stream, "machines", this.#vmFeed.all);
    sendDecisions(stream, this.#history.start().after(lastEventId));
    this.#unsubscribe ??= this.#poller.subscribe({
      onSnapshot: (snapshot) => this.#broadcastSnapshot(snapshot),
      onEvent: (node) => this.#history.scheduleFetch(node),
    });
    this.#poller.pollSoon();
  }

  close(): void {
    for (const stream of this.#streams.keys()) stream.destroy();
  }

  #end(stream: ServerResponse): void {
    this.#streams.delete(stream);
    if (this.#streams.size > 0) return;
    this.#unsubscribe?.();
    this.#unsubscribe = null;
  }

  #broadcastSnapshot({ status, machines }: ClusterSnapshot): void {
    this.#history.fetchNew(status.nodes.filter(({ isMember }) => isMember).map(({ id }) => id));
    const vmUpdate = this.#vmFeed.update(machines);
    // Decisions about VMs are not events, so a change of a VM is the only sign that its host or the master made one.
    const changed = vmUpdate !== null && "change" in vmUpdate ? vmUpdate.change.machines : [];
    for (const { node, keeper } of changed) this.#history.scheduleFetch(node ?? keeper);
    if (changed.length > 0 && status.leader !== null) this.#history.scheduleFetch(status.leader);
    for (const stream of this.#streams.keys()) {
      if (vmUpdate !== null && "all" in vmUpdate) send(stream, "machines", vmUpdate.all);
      else if (vmUpdate !== null) send(stream, "machines-changed", vmUpdate.change);
      send(stream, "status", status);
    }
  }

  #broadcastDecisions(update: TimelineUpdate): void {
    for (const stream of this.#streams.keys()) sendDecisions(stream, update);
  }
}

function sendDecisions(stream: ServerResponse, { id, rows }: TimelineUpdate): void {
  send(stream, "decisions", rows, `id: ${id}\n`);
}

/** JSON contains no newlines, so it fits in one `data:` line. */
function send(stream: ServerResponse, event: string, data: unknown, id = ""): void {
  if (stream.writableLength > BEHIND_LIMIT_BYTES) stream.destroy();
  else stream.write(`${id}event: ${event}\ndata: ${JSON.stringify(data)}\n\n`);
}
