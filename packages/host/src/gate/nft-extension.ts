import { randomInt } from "node:crypto";
import type { HostContext } from "../tools/host-context.ts";
import { NftTool } from "./nft-tool.ts";

/** The set elements that make up some openings of one gate. Sets are named with their table, as in `ip quorate lease`. */
export interface GateElements {
  readonly permitSet: string;
  /** `graceMs` is added to the timeout of the lease. */
  readonly sets: readonly {
    readonly set: string;
    readonly keys: readonly string[];
    readonly graceMs?: number;
  }[];
}

/** Is told after each renewal how to find the elements that it has added for any of its openings. */
export type OnRenewed<Opening> = (elementsOf: (openings: readonly Opening[]) => GateElements) => void;

/** The transactions of the extension thread, on an nft of their own (ADR 75). None of them can open a gate. */
export class NftExtension {
  readonly #nft: NftTool;
  #permitNumber = randomInt(1, 0x7fff_ffff);

  constructor(context: HostContext, answerTimeoutMs = 200) {
    this.#nft = new NftTool(context, answerTimeoutMs);
  }

  /** Starts nft, and changes nothing. Throws QuorateError. */
  async warmUp(): Promise<void> {
    await this.#nft.list("arp quorate");
  }

  /** Returns the number of a new permit, or null if it could not be created. */
  async permit({ permitSet }: GateElements, timeoutMs: number): Promise<number | null> {
    this.#permitNumber = (this.#permitNumber % 0x7fff_ffff) + 1;
    const number = this.#permitNumber;
    const answer = await this.#nft.transact([
      `create element ${permitSet} { ${number} timeout ${timeoutMs}ms }`,
    ]);
    return answer.kind === "done" ? number : null;
  }

  /** Deleting an element that is gone or has expired fails the whole transaction, as it does for the permit. */
  async extend({ permitSet, sets }: GateElements, permit: number, timeoutMs: number): Promise<boolean> {
    const lines = [`delete element ${permitSet} { ${permit} }`];
    for (const { set, keys, graceMs = 0 } of sets) {
      if (keys.length === 0) continue;
      const timed = keys.map((key) => `${key} timeout ${timeoutMs + graceMs}ms`);
      lines.push(`delete element ${set} { ${keys.join(", ")} }`);
      lines.push(`add element ${set} { ${timed.join(", ")} }`);
    }
    return (await this.#nft.transact(lines)).kind === "done";
  }

  close(): Promise<void> {
    return this.#nft.close();
  }
}
