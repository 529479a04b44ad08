import { randomBytes } from "node:crypto";
import type { Decision } from "@quorate/contracts";
import { asRows, type JournalRow } from "@quorate/journal-file";

/** The maximum number of rows that the page shows. */
const ROWS_LIMIT = 2000;

export interface TimelineUpdate {
  /** The position after the newest row, for `Last-Event-ID`. */
  id: string;
  rows: JournalRow[];
}

/** The hosts' recent decisions, without details, numbered in the order in which this node received them. */
export class Timeline {
  /** A random prefix for ids, so that an id from an earlier timeline is not mistaken for one of this timeline. */
  readonly #name = randomBytes(4).toString("hex");
  readonly #rows: { number: number; row: JournalRow }[] = [];
  readonly #known = new Set<string>();
  #number = 0;

  /** Adds the decisions, and returns those that are new. */
  add(decisions: readonly Decision[]): TimelineUpdate {
    const fresh = asRows(
      decisions.filter((decision) => !this.#known.has(nameOf(decision))),
      [],
    ).filter(({ weight }) => weight !== "detail");
    for (const row of fresh) {
      this.#number += 1;
      this.#known.add(nameOf(row));
      this.#rows.push({ number: this.#number, row });
    }
    // A peer's old rows may arrive last, and must not displace newer ones.
    if (this.#rows.length > ROWS_LIMIT) this.#rows.sort((left, right) => left.row.wallMs - right.row.wallMs);
    for (const { row } of this.#rows.splice(0, Math.max(0, this.#rows.length - ROWS_LIMIT))) {
      this.#known.delete(nameOf(row));
    }
    return { id: this.#idNow(), rows: fresh.filter((row) => this.#known.has(nameOf(row))) };
  }

  /** Returns the rows after `id`, or all rows if the id is not from this timeline. */
  after(id: string): TimelineUpdate {
    const [name, text] = id.split("-");
    const number = name === this.#name ? Number(text) : 0;
    return {
      id: this.#idNow(),
      rows: this.#rows.filter((each) => !(each.number <= number)).map(({ row }) => row),
    };
  }

  #idNow(): string {
    return `${this.#name}-${this.#number}`;
  }
}

function nameOf({ run, seq }: Decision): string {
  return `${run} ${seq}`;
}
