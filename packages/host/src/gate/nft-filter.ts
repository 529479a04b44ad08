import { QuorateError } from "@quorate/contracts";
import type { HostContext } from "../tools/host-context.ts";
import { normaliseAddress } from "@quorate/contracts/addresses";
import type { GateVip } from "./gate.ts";
import type { FilterAnswer, FilterReading, KernelFilter, NewPermit } from "./kernel-filter.ts";
import type { GateElements, OnRenewed } from "./nft-extension.ts";
import { parseTableListing, type TableListing } from "./nft-listing.ts";
import {
  checkVips,
  egressChain,
  expectedTable,
  leaseTables,
  renderGatedChange,
  renderTables,
  TABLES,
  type TableFamily,
} from "./nft-ruleset.ts";
import { NftTool } from "./nft-tool.ts";
import { TableVerifier } from "./table-verifier.ts";

/** The nftables implementation of the filter for cluster addresses. */
export class NftFilter implements KernelFilter {
  readonly #nft: NftTool;
  #vips: readonly GateVip[] = [];
  readonly #verifier: TableVerifier<TableFamily>;
  readonly #onRenewed: OnRenewed<string> | undefined;

  constructor(context: HostContext, answerTimeoutMs: number, onRenewed?: OnRenewed<string>) {
    this.#onRenewed = onRenewed;
    this.#nft = new NftTool(context, answerTimeoutMs);
    this.#verifier = new TableVerifier(this.#nft, "quorate", expectedTable);
  }

  get toolStarts(): number {
    return this.#nft.starts;
  }

  async warmUp(): Promise<void> {
    for (const table of TABLES) await this.#list(table);
  }

  async load(vips: readonly GateVip[]): Promise<void> {
    checkVips(vips);
    this.#vips = [...vips];
    const lines: string[] = [];
    let adopted = true;
    for (const table of TABLES) {
      const listing = await this.#list(table);
      if (listing === undefined || !(await this.#verifier.isOurs(table, listing.skeleton))) {
        adopted = false;
        break;
      }
      lines.push(...renderGatedChange(table, listing.gated, vips));
      // Quorate never adds an element without a timeout, so another program added this one.
      if (listing.open.some(endless)) lines.push(`flush set ${table} quorate lease`);
    }
    if (!adopted) {
      // All tables are replaced together, so that an address is never open in one and closed in another.
      await this.#nft.run(renderTables(TABLES, vips));
    } else if (lines.length > 0) {
      await this.#nft.run(lines.map((line) => `${line}\n`).join(""));
    }
    await this.#loadEgress();
  }

  permit(permit: NewPermit): Promise<FilterAnswer> {
    return this.#nft.transact([createPermit(permit)]);
  }

  async commit(
    permitNumber: number,
    vips: readonly GateVip[],
    timeoutMs: number,
    next: NewPermit | null,
  ): Promise<FilterAnswer> {
    const lines = [`delete element arp quorate permit { ${permitNumber} }`, ...this.#flushLeases()];
    if (next !== null) lines.push(createPermit(next));
    for (const table of TABLES) {
      const elements = vips
        .filter((vip) => leaseTables(vip.family).includes(table))
        .map((vip) => `${vip.address} timeout ${timeoutMs}ms`);
      if (elements.length > 0) lines.push(`add element ${table} quorate lease { ${elements.join(", ")} }`);
    }
    const answer = await this.#nft.transact(lines);
    if (answer.kind === "done")
      this.#onRenewed?.((addresses) => elementsOf(vips.filter(({ address }) => addresses.includes(address))));
    return answer;
  }

  closeGate(): Promise<FilterAnswer> {
    const lines = TABLES.map((table) => `flush set ${table} quorate lease`);
    return this.#nft.transact([...lines, "flush set arp quorate permit"]);
  }

  async read(): Promise<FilterReading> {
    const differences: string[] = [];
    const remaining = new Map<string, number>();
    let holdsRawFrames = true;
    for (const table of this.#tablesInUse()) {
      const listing = await this.#list(table);
      if (listing === undefined) {
        differences.push(`table ${table} quorate is missing`);
        continue;
      }
      if (!(await this.#verifier.isOurs(table, listing.skeleton)))
        differences.push(`table ${table} quorate is not as it was written`);
      const gated = this.#vips
        .filter((vip) => leaseTables(vip.family).includes(table))
        .map((vip) => normaliseAddress(vip.address))
        .sort();
      if (gated.join() !== listing.gated.join()) {
        differences.push(`table ${table} quorate does not hold exactly the cluster addresses`);
      }
      if (listing.open.some(endless)) differences.push(`table ${table} quorate is open without an end`);
      for (const { address, remainingUs } of listing.open) {
        const key = this.#configuredNotation(address);
        remaining.set(key, Math.max(remaining.get(key) ?? 0, remainingUs));
      }
      if (table === "netdev") holdsRawFrames = this.#hasEgress(listing);
    }
    const open = [...remaining.entries()]
      .map(([address, remainingUs]) => ({ address, remainingUs }))
      .sort((a, b) => (a.address < b.address ? -1 : 1));
    return { differences, open, holdsRawFrames };
  }

  async unload(): Promise<void> {
    const lines = TABLES.flatMap((table) => [
      `table ${table} quorate {`,
      "}",
      `delete table ${table} quorate`,
    ]);
    await this.#nft.run(`${lines.join("\n")}\n`);
  }

  close(): Promise<void> {
    return this.#nft.close();
  }

  /**
   * Returns the tables that gate an address, so that an IPv4 cluster pays nothing for IPv6. The arp table, which holds
   * the permits, is always included.
   */
  #tablesInUse(): readonly TableFamily[] {
    return TABLES.filter(
      (table) => table === "arp" || this.#vips.some((vip) => leaseTables(vip.family).includes(table)),
    );
  }

  #flushLeases(): string[] {
    return this.#tablesInUse().map((table) => `flush set ${table} quorate lease`);
  }

  async #list(table: TableFamily): Promise<TableListing | undefined> {
    const text = await this.#nft.list(`${table} quorate`);
    return text === undefined ? undefined : parseTableListing(text);
  }

  /**
   * Loads one egress chain per device. If the device is missing or the kernel lacks the hook, only raw frames stay
   * ungated.
   */
  async #loadEgress(): Promise<void> {
    const listing = await this.#list("netdev");
    if (listing === undefined) return;
    const chains = this.#egressChains();
    const wanted = new Set(chains.map((chain) => chain.name));
    const surplus = [...listing.egressChains.keys()].filter((name) => !wanted.has(name)).sort();
    if (surplus.length > 0) await this.#nft.run(surplus.map(deleteEgress).join(""));
    for (const chain of chains) {
      const found = listing.egressChains.get(chain.name);
      if (found === chain.expected) continue;
      try {
        await this.#nft.run((found === undefined ? "" : deleteEgress(chain.name)) + chain.script);
      } catch (error) {
        if (!(error instanceof QuorateError) || error.code !== "TOOL_FAILED") throw error;
      }
    }
  }

  #egressChains(): ReturnType<typeof egressChain>[] {
    const devices = new Set(this.#vips.filter((vip) => vip.family === 4).map((vip) => vip.device));
    return [...devices].sort().map((device, index) => egressChain(index, device));
  }

  #hasEgress(listing: TableListing): boolean {
    return this.#egressChains().every((chain) => listing.egressChains.get(chain.name) === chain.expected);
  }

  /** Returns the address in the notation in which it was passed to `load`. */
  #configuredNotation(address: string): string {
    return this.#vips.find((vip) => normaliseAddress(vip.address) === address)?.address ?? address;
  }
}

function elementsOf(vips: readonly GateVip[]): GateElements {
  const sets = TABLES.map((table) => ({
    set: `${table} quorate lease`,
    keys: vips.filter((vip) => leaseTables(vip.family).includes(table)).map(({ address }) => address),
  }));
  return { permitSet: "arp quorate permit", sets };
}

function createPermit({ number, timeoutMs }: NewPermit): string {
  return `create element arp quorate permit { ${number} timeout ${timeoutMs}ms }`;
}

function endless(element: { readonly remainingUs: number }): boolean {
  return element.remainingUs === Number.POSITIVE_INFINITY;
}

function deleteEgress(name: string): string {
  return `delete chain netdev quorate ${name}\n`;
}
