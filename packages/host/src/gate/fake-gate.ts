import type { HostContext } from "../tools/host-context.ts";
import { normaliseAddress } from "@quorate/contracts/addresses";
import type { Gate, GateVip } from "./gate.ts";
import type { FilterAnswer, FilterReading, KernelFilter, NewPermit } from "./kernel-filter.ts";
import { LeaseGate, type LeaseGateOptions } from "./lease-gate.ts";
import { checkVips } from "./nft-ruleset.ts";

export interface FakeGateOptions extends LeaseGateOptions {
  /** The tables outlive the gate that wrote them. Pass the same ones again to simulate a restarted process. */
  readonly tables?: FakeTables;
  /** Runs before every transaction reaches the kernel, so that a test can inject delays. */
  beforeTransaction?(): Promise<void> | void;
}

/** The kernel side of a fake gate. A simulator's network calls `passes` for every frame. */
export class FakeTables {
  readonly #nowUs: () => number;
  #gated: readonly string[] | undefined;
  /** Both maps hold the instant at which each element expires. */
  readonly #permits = new Map<number, number>();
  readonly #leases = new Map<string, number>();

  constructor(nowUs: () => number) {
    this.#nowUs = nowUs;
  }

  /**
   * Whether frames from and to the address pass now. They always pass if the tables are missing or do not gate the
   * address.
   */
  passes(address: string): boolean {
    const key = normaliseAddress(address);
    if (this.#gated === undefined || !this.#gated.includes(key)) return true;
    return this.remainingUs(address) > 0;
  }

  remainingUs(address: string): number {
    return Math.max(0, (this.#leases.get(normaliseAddress(address)) ?? 0) - this.#nowUs());
  }

  /** Simulates `nft flush ruleset` run by another program. */
  flushRuleset(): void {
    this.#gated = undefined;
    this.#permits.clear();
    this.#leases.clear();
  }

  get gated(): readonly string[] | undefined {
    return this.#gated;
  }

  setGated(addresses: readonly string[]): void {
    this.#gated = addresses.map(normaliseAddress).sort();
  }

  addPermit(number: number, timeoutMs: number): boolean {
    if (this.#isPermitValid(number)) return false;
    this.#permits.set(number, this.#nowUs() + timeoutMs * 1_000);
    return true;
  }

  takePermit(number: number): boolean {
    if (!this.#isPermitValid(number)) return false;
    this.#permits.delete(number);
    return true;
  }

  open(addresses: readonly string[], timeoutMs: number): void {
    this.#leases.clear();
    for (const address of addresses) {
      this.#leases.set(normaliseAddress(address), this.#nowUs() + timeoutMs * 1_000);
    }
  }

  closeGate(): void {
    this.#leases.clear();
    this.#permits.clear();
  }

  #isPermitValid(number: number): boolean {
    for (const [key, untilUs] of [...this.#permits]) if (untilUs <= this.#nowUs()) this.#permits.delete(key);
    return this.#permits.has(number);
  }
}

class FakeFilter implements KernelFilter {
  readonly #tables: FakeTables;
  readonly #beforeTransaction: () => Promise<void> | void;
  #vips: readonly GateVip[] = [];
  readonly toolStarts = 1;

  constructor(tables: FakeTables, beforeTransaction: () => Promise<void> | void) {
    this.#tables = tables;
    this.#beforeTransaction = beforeTransaction;
  }

  async warmUp(): Promise<void> {}

  async load(vips: readonly GateVip[]): Promise<void> {
    checkVips(vips);
    await this.#beforeTransaction();
    this.#vips = vips;
    this.#tables.setGated(vips.map((vip) => vip.address));
  }

  async permit({ number, timeoutMs }: NewPermit): Promise<FilterAnswer> {
    await this.#beforeTransaction();
    if (this.#tables.gated === undefined) return NO_ENTRY;
    if (!this.#tables.addPermit(number, timeoutMs)) return { kind: "failed", message: "File exists" };
    return { kind: "done" };
  }

  async commit(
    permitNumber: number,
    vips: readonly GateVip[],
    timeoutMs: number,
    next: NewPermit | null,
  ): Promise<FilterAnswer> {
    await this.#beforeTransaction();
    if (this.#tables.gated === undefined || !this.#tables.takePermit(permitNumber)) return NO_ENTRY;
    if (next !== null) this.#tables.addPermit(next.number, next.timeoutMs);
    this.#tables.open(
      vips.map((vip) => vip.address),
      timeoutMs,
    );
    return { kind: "done" };
  }

  async closeGate(): Promise<FilterAnswer> {
    await this.#beforeTransaction();
    if (this.#tables.gated === undefined) return NO_ENTRY;
    this.#tables.closeGate();
    return { kind: "done" };
  }

  async read(): Promise<FilterReading> {
    await this.#beforeTransaction();
    const gated = this.#tables.gated;
    const wanted = this.#vips.map((vip) => normaliseAddress(vip.address)).sort();
    const differences: string[] = [];
    if (gated === undefined) differences.push("table ip quorate is missing");
    else if (gated.join() !== wanted.join()) {
      differences.push("table ip quorate does not hold exactly the cluster addresses");
    }
    const open = this.#vips
      .map((vip) => ({ address: vip.address, remainingUs: this.#tables.remainingUs(vip.address) }))
      .filter((element) => element.remainingUs > 0)
      .sort((a, b) => (a.address < b.address ? -1 : 1));
    return { differences, open, holdsRawFrames: gated !== undefined };
  }

  async unload(): Promise<void> {
    await this.#beforeTransaction();
    this.#tables.flushRuleset();
  }

  async close(): Promise<void> {}
}

const NO_ENTRY: FilterAnswer = { kind: "no-entry", message: "No such file or directory" };

/** Creates a gate that applies the real permit rule to in-memory tables, using the context's clock. */
export function createFakeGate(context: HostContext, options: FakeGateOptions = {}): Gate {
  const tables = options.tables ?? new FakeTables(() => context.nowUs());
  return new LeaseGate(
    context,
    new FakeFilter(tables, options.beforeTransaction ?? ((): void => {})),
    options,
  );
}
