import { splitListing } from "./nft-listing.ts";
import type { NftTool } from "./nft-tool.ts";

const SCRATCH = "quorate_form";

/**
 * Checks whether a table in the kernel is exactly as Quorate writes it. If so, nothing has tampered with it, and a
 * restarted process can adopt it with whatever is open. nft versions print rules differently (`tcp flags` changed in
 * 1.1). So if the text differs, the expected rules are loaded into a dormant scratch table, which filters nothing, to
 * see how this nft prints them.
 */
export class TableVerifier<Table extends string> {
  readonly #nft: NftTool;
  readonly #name: string;
  readonly #expected: (table: Table) => string;
  readonly #printed = new Map<Table, string>();

  constructor(nft: NftTool, name: string, expected: (table: Table) => string) {
    this.#nft = nft;
    this.#name = name;
    this.#expected = expected;
  }

  async isOurs(table: Table, skeleton: string): Promise<boolean> {
    if (skeleton === (this.#printed.get(table) ?? this.#expected(table))) return true;
    // The check is repeated on every mismatch, because nft may have been upgraded. That is rare: a changed table is
    // soon rewritten.
    this.#printed.set(table, await this.#printExpected(table));
    return skeleton === this.#printed.get(table);
  }

  async #printExpected(table: Table): Promise<string> {
    const [, ...body] = this.#expected(table).split("\n");
    const remove = [`table ${table} ${SCRATCH} {`, "}", `delete table ${table} ${SCRATCH}`];
    const make = [...remove, `table ${table} ${SCRATCH} {`, "flags dormant", ...body];
    await this.#nft.run(`${make.join("\n")}\n`);
    const listing = await this.#nft.list(`${table} ${SCRATCH}`);
    await this.#nft.run(`${remove.join("\n")}\n`);
    const lines = splitListing(listing ?? "").lines.filter((line) => line !== "flags dormant");
    return [`table ${table} ${this.#name} {`, ...lines.slice(1)].join("\n");
  }
}
