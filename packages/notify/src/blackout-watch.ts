/** Finds out whether this host's boot was part of a blackout. That takes the journals of the others, so only the sender asks. */
import type { NodeId } from "@quorate/contracts";
import { EVENT_MS } from "@quorate/core-notify";
import type { JournalRow } from "@quorate/journal-file";
import { asJournal, logsSinceDowntime, type PeerLog, type TimeSpan, withDowntimes } from "@quorate/queries";
import { type Incident, incidentsOf, isJoining, isStart } from "@quorate/queries/incidents";

/** A member whose journal cannot be read delays the opening message for at most this long. */
const PENDING_LIMIT_MS = 20_000;

export interface BlackoutSources {
  /** This host's decisions, oldest first. */
  ownRows(): Promise<readonly JournalRow[]>;
  ask(nodes: readonly NodeId[], span: TimeSpan): Promise<PeerLog[]>;
}

export interface Members {
  readonly others: readonly NodeId[];
  readonly master: NodeId | null;
  readonly witness: NodeId | null;
}

/** `pending`: it is not known yet. */
export type BlackoutAnswer = Incident | "pending" | null;

export class BlackoutWatch {
  readonly #sources: BlackoutSources;
  /** Each journal is fetched once, because 50 hosts may send megabytes. */
  readonly #journals = new Map<NodeId, readonly JournalRow[]>();
  #askedAtMs: number | null = null;
  #isOver = false;

  constructor(sources: BlackoutSources) {
    this.#sources = sources;
  }

  /** Like any other event, a blackout is offered if the host has joined after `fromMs`. */
  async look({ others, master, witness }: Members, fromMs: number, nowMs: number): Promise<BlackoutAnswer> {
    if (this.#isOver) return null;
    const rows = await this.#sources.ownRows();
    const ofBoot = rows.filter(({ bootId }) => bootId === rows.at(-1)?.bootId);
    const [start] = ofBoot;
    if (start === undefined) return null;
    if (!ofBoot.some(isStart)) return this.#end();
    if ((ofBoot.find(isJoining)?.wallMs ?? nowMs) < fromMs) return this.#end();
    this.#askedAtMs ??= nowMs;
    // The master's journal names the VMs, and goes on doing so.
    const wanted = others.filter((node) => node === master || !this.#journals.has(node));
    const span = withDowntimes(rows, { fromMs: start.wallMs - EVENT_MS, untilMs: nowMs });
    for (const log of await logsSinceDowntime(rows, span, (part) => this.#sources.ask(wanted, part))) {
      const notable = asJournal(log).rows.filter(({ weight }) => weight !== "detail");
      // A journal that has nothing new has not been opened since its host's boot.
      if (notable.some(({ wallMs }) => wallMs >= start.wallMs)) this.#journals.set(log.node, notable);
    }
    const isComplete = others.every((node) => this.#journals.has(node));
    if (!isComplete && nowMs - this.#askedAtMs < PENDING_LIMIT_MS) return "pending";
    const found = incidentsOf([rows, ...this.#journals.values()].flat(), witness).find(({ blackout }) =>
      blackout?.hosts.some(({ node, bootId }) => node === start.node && bootId === start.bootId),
    );
    // A host that returns long after the others has nothing new to tell.
    const joined = found?.rows.find((row) => isJoining(row) && row.wallMs >= (found.blackout?.backMs ?? 0));
    if (found !== undefined && (joined?.wallMs ?? nowMs) >= fromMs) return found;
    return isComplete ? this.#end() : null;
  }

  #end(): null {
    this.#isOver = true;
    this.#journals.clear();
    return null;
  }
}
