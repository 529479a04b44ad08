import type { ServerResponse } from "node:http";
import { type Decision, type NodeId, QuorateError } from "@quorate/contracts";
import { QUORATE_VERSION } from "@quorate/runtime";
import { History } from "./history.ts";
import { VmFeed } from "./machine-feed.ts";
import type { Told } from "./timeline.ts";
import type { Picture, Watch } from "./watch.ts";

const STREAMS_LIMIT = 32;
/** A reader that is further behind than this is let go; it comes back for the present. */
const BEHIND_LIMIT_BYTES = 8 * 1024 * 1024;
const COME_BACK_MS = 1000;

/** Server-sent events: what is, each second and at each change; and what the hosts decided. */
export class Streams {
  readonly #watch: Watch;
  readonly #history: History;
  readonly #machines = new VmFeed();
  readonly #streams = new Set<ServerResponse>();
  #leave: (() => void) | null = null;

  constructor(watch: Watch, own: { nodeId: NodeId; stateDir: string }) {
    this.#watch = watch;
    this.#history = new History(watch, own, (told) => this.#tellDecisions(told));
    watch.onEmpty(() => this.#history.end());
  }

  /** This node has decided something. */
  hear(decision: Decision): void {
    this.#history.take([decision]);
    this.#watch.nudge();
  }

  /** Throws QuorateError REQUEST_TIMEOUT. */
  refuseTooMany(): void {
    if (this.#streams.size < STREAMS_LIMIT) return;
    throw new QuorateError(
      "REQUEST_TIMEOUT",
      `${STREAMS_LIMIT} pages of this node's console are open already.`,
      "Close one, or open the console of another node.",
    );
  }

  open(stream: ServerResponse, lastEventId: string): void {
    this.#streams.add(stream);
    stream.on("close", () => this.#end(stream));
    stream.write(`retry: ${COME_BACK_MS}\n\n`);
    send(stream, "hello", { version: QUORATE_VERSION });
    send(stream, "machines", this.#machines.all);
    sendDecisions(stream, this.#history.begin().after(lastEventId));
    this.#leave ??= this.#watch.join({
      see: (picture) => this.#tellPicture(picture),
      hear: (node) => this.#history.ask(node),
    });
    this.#watch.nudge();
  }

  close(): void {
    for (const stream of this.#streams) stream.destroy();
  }

  #end(stream: ServerResponse): void {
    this.#streams.delete(stream);
    if (this.#streams.size > 0) return;
    this.#leave?.();
    this.#leave = null;
  }

  #tellPicture({ status, machines }: Picture): void {
    this.#history.askNew(status.nodes.filter(({ isMember }) => isMember).map(({ id }) => id));
    const news = this.#machines.take(machines);
    for (const stream of this.#streams) {
      if (news !== null && "all" in news) send(stream, "machines", news.all);
      else if (news !== null) send(stream, "machines-changed", news.change);
      send(stream, "status", status);
    }
  }

  #tellDecisions(told: Told): void {
    for (const stream of this.#streams) sendDecisions(stream, told);
  }
}

function sendDecisions(stream: ServerResponse, { id, rows }: Told): void {
  send(stream, "decisions", rows, `id: ${id}\n`);
}

/** JSON has no line breaks of its own. */
function send(stream: ServerResponse, event: string, data: unknown, id = ""): void {
  if (stream.writableLength > BEHIND_LIMIT_BYTES) stream.destroy();
  else stream.write(`${id}event: ${event}\ndata: ${JSON.stringify(data)}\n\n`);
}
