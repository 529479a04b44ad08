import { randomInt } from "node:crypto";
import { KERNEL_TICK_US, QuorateError } from "@quorate/contracts";
import { serialQueue } from "@quorate/contracts/jobs";
import type { HostContext } from "../tools/host-context.ts";
import type {
  Gate,
  GateInspection,
  GateRefusal,
  GateRenewal,
  GateRenewRequest,
  GateClosing,
  GateStats,
  GateVip,
} from "./gate.ts";
import type { FilterAnswer, FilterReading, KernelFilter, LeaseFilter } from "./kernel-filter.ts";

export interface LeaseGateOptions {
  /** The length of a kernel tick. Set it only if it is known for this kernel; the default is 10 ms. */
  readonly tickUs?: number;
  /**
   * A test hook that runs after the timeout is calculated and before the opening transaction, where a freeze is most
   * dangerous.
   */
  beforeCommit?(): Promise<void> | void;
  /** The start of the permit numbering; random by default. The simulator sets it to make its runs repeatable. */
  readonly firstPermit?: number;
  /** The latest lease end that the extension thread has announced (ADR 75). */
  extendedUntilUs?(): number;
}

/** Replaces nft's own error message, which would quote the whole transaction. */
const PERMIT_EXPIRED_MESSAGE = "the host is so busy that the command was carried out too late";

export type LeaseRequest = Pick<GateRenewRequest, "leaseEndUs" | "permitUs"> & {
  /** The entries to close if the acknowledgement arrives after the lease has ended; all of them if omitted. */
  readonly closeIfLate?: readonly string[] | undefined;
};

/** An nftables set element that exactly one transaction can consume, and only before the element expires. */
interface Permit {
  readonly number: number;
  /** The CLOCK_MONOTONIC instant by which the permit has expired, apart from rounding to kernel ticks. */
  readonly endUs: number;
}

/** The fraction of M that a spare permit has left at the next renewal, if renewals keep their current interval. */
const SPARE_PERMIT_FRACTION = 0.5;

/**
 * The permit rule. nftables timeouts are relative, so a command delayed by a freeze would open the gate beyond the
 * lease. To prevent that, a renewal has two steps:
 * 1. It adds a permit with the lifetime M (`permitUs`) and waits for the acknowledgement.
 * 2. It reads the clock. Then one transaction consumes the permit and opens the gate for `lease end - permit end - two
 * ticks`.
 * If the permit has expired, the whole transaction fails. So the transaction runs no later than the permit's end, from
 * which the timeout was calculated.
 *
 * Renewals come at a steady interval, so each transaction leaves a spare permit that lets the next one skip step 1. A
 * spare permit is used only if at most M of it is left, so the gate closes no earlier than with a fresh one
 * (docs/adr/0008).
 */
export class LeaseRule<Gated, Opening, Reading extends { readonly differences: readonly string[] }> {
  readonly #context: HostContext;
  readonly #filter: LeaseFilter<Gated, Opening, Reading>;
  /**
   * Returns the name of an entry that is still open, among `names` or among all if omitted; undefined if there is none.
   */
  readonly #stillOpen: (reading: Reading, names?: readonly string[]) => string | undefined;
  readonly #tickUs: number;
  readonly #beforeCommit: () => Promise<void> | void;
  readonly #extendedUntilUs: () => number;
  #refusedForUs = 0;
  #gated: Gated | undefined;
  /**
   * Starts at random, to avoid reusing a permit number of a previous process. If it collides anyway, adding the permit
   * fails.
   */
  #permitNumber: number;
  /** The permit that the last renewal, or `prepare`, left for the next renewal. */
  #sparePermit: Permit | undefined;
  #renewedAtUs: number | undefined;
  /** Incremented by every call that cancels the renewals in flight. */
  #epoch = 0;
  readonly #serially = serialQueue();
  #renewals = 0;
  #refusals = 0;
  #lateAcknowledgements = 0;

  constructor(
    context: HostContext,
    filter: LeaseFilter<Gated, Opening, Reading>,
    stillOpen: (reading: Reading, names?: readonly string[]) => string | undefined,
    options: LeaseGateOptions,
  ) {
    this.#context = context;
    this.#filter = filter;
    this.#stillOpen = stillOpen;
    this.#tickUs = options.tickUs ?? KERNEL_TICK_US;
    this.#beforeCommit = options.beforeCommit ?? ((): void => {});
    this.#extendedUntilUs = options.extendedUntilUs ?? (() => 0);
    this.#permitNumber = options.firstPermit ?? randomInt(1, 0x7fff_ffff);
  }

  warmUp(): Promise<void> {
    return this.#serially(() => this.#filter.warmUp());
  }

  load(gated: Gated): Promise<void> {
    this.#epoch += 1;
    return this.loadAfterRenewal(gated);
  }

  /**
   * Like `load`, but lets a renewal in flight complete first, with the previously loaded entries. If the load fails,
   * `afterFailure` returns the entries that can still be renewed; without it, none can.
   */
  loadAfterRenewal(gated: Gated, afterFailure?: (before: Gated) => Gated | undefined): Promise<void> {
    return this.#serially(async () => {
      try {
        await this.#filter.load(gated);
        this.#gated = gated;
      } catch (error) {
        if (this.#gated !== undefined) this.#gated = afterFailure?.(this.#gated);
        throw error;
      }
    });
  }

  /** `select` picks the entries to open from those loaded when the queued renewal starts. Its exceptions propagate. */
  renew(request: LeaseRequest, select: (gated: Gated) => readonly Opening[]): Promise<GateRenewal> {
    const epoch = this.#epoch;
    return this.#serially(async () => {
      const renewal = await this.#renewNow(request, select, epoch);
      if (renewal.outcome === "open") this.#renewals += 1;
      else this.#refusals += 1;
      return renewal;
    });
  }

  prepare(permitUs: number): Promise<void> {
    return this.#serially(async () => {
      if (this.#gated !== undefined) this.#sparePermit = (await this.#permit(permitUs)).permit;
    });
  }

  closeGate(names?: readonly string[]): Promise<GateClosing> {
    this.#epoch += 1;
    return this.#serially(() => this.#closeNow(names));
  }

  inspect(): Promise<Reading & { readonly intact: boolean }> {
    return this.#serially(async () => {
      const reading = await this.#filter.read();
      const notLoaded = this.#gated === undefined ? ["the gate has not been loaded by this process"] : [];
      const differences = [...notLoaded, ...reading.differences];
      return { ...reading, intact: differences.length === 0, differences };
    });
  }

  stats(): GateStats {
    return {
      renewals: this.#renewals,
      refusals: this.#refusals,
      lateAcknowledgements: this.#lateAcknowledgements,
      toolStarts: this.#filter.toolStarts,
    };
  }

  close(): Promise<void> {
    this.#epoch += 1;
    return this.#serially(() => this.#filter.close());
  }

  unload(): Promise<void> {
    this.#epoch += 1;
    return this.#serially(async () => {
      this.#gated = undefined;
      await this.#filter.unload();
    });
  }

  async #renewNow(
    request: LeaseRequest,
    select: (gated: Gated) => readonly Opening[],
    epoch: number,
  ): Promise<GateRenewal> {
    const startedUs = this.#context.nowUs();
    if (this.#epoch !== epoch)
      return refused("overtaken", "the gate was shut or loaded before its turn came");
    if (this.#gated === undefined) return refused("not-loaded", "load() has not been carried out");
    const openings = select(this.#gated);
    const deductionUs = request.permitUs + 2 * this.#tickUs;
    if (request.leaseEndUs - startedUs - deductionUs < this.#tickUs) return tooShort(request, startedUs);

    const intervalUs = startedUs - (this.#renewedAtUs ?? Number.NEGATIVE_INFINITY);
    this.#renewedAtUs = startedUs;
    const spare = this.#sparePermit;
    this.#sparePermit = undefined;
    if (spare !== undefined && startedUs < spare.endUs && spare.endUs - startedUs <= request.permitUs) {
      const renewal = await this.#commit(spare, openings, request, { epoch, intervalUs, startedUs });
      if (renewal !== "too-late") return renewal;
    }
    const requestedUs = this.#context.nowUs();
    const { permit, answer } = await this.#permit(request.permitUs);
    if (permit === undefined) return this.#refusedBy(answer);
    const renewal = await this.#commit(permit, openings, request, { epoch, intervalUs, startedUs });
    if (renewal !== "too-late") return renewal;
    // The time is counted from the request, because the permit may have been created long before its acknowledgement
    // was read.
    return this.#context.nowUs() - requestedUs >= request.permitUs - 2 * this.#tickUs
      ? refused("permit-expired", PERMIT_EXPIRED_MESSAGE)
      : refused("not-loaded", "the permit is gone before its time, and with it probably the tables");
  }

  /** Creates a permit. Returns either the permit or the kernel's refusal. */
  async #permit(
    permitUs: number,
  ): Promise<
    | { permit: Permit; answer?: undefined }
    | { permit?: undefined; answer: Exclude<FilterAnswer, { kind: "done" }> }
  > {
    const number = this.#nextNumber();
    const answer = await this.#filter.permit({ number, timeoutMs: Math.floor(permitUs / 1_000) });
    if (answer.kind !== "done") return { answer };
    // The clock must be read after the acknowledgement, so that the permit's lifetime is known to have started by then.
    return { permit: { number, endUs: this.#context.nowUs() + permitUs } };
  }

  #nextNumber(): number {
    this.#permitNumber = (this.#permitNumber % 0x7fff_ffff) + 1;
    return this.#permitNumber;
  }

  /** Consumes the permit and opens the gate. Returns "too-late" if the permit no longer exists. */
  async #commit(
    permit: Permit,
    openings: readonly Opening[],
    request: LeaseRequest,
    { epoch, intervalUs, startedUs }: { epoch: number; intervalUs: number; startedUs: number },
  ): Promise<GateRenewal | "too-late"> {
    const timeoutMs = Math.floor((request.leaseEndUs - permit.endUs - 2 * this.#tickUs) / 1_000);
    if (timeoutMs * 1_000 < this.#tickUs) return tooShort(request, this.#context.nowUs());
    await this.#beforeCommit();
    if (this.#epoch !== epoch) return refused("overtaken", "the gate was shut or loaded in between");
    if (this.#isNewlyExtendedBeyond(request.leaseEndUs))
      return refused("extended", "a newer lease is in force");

    // The spare permit must expire before the opening that it will renew. So there is none on the first renewal, when
    // the interval is unknown, or after a freeze. The interval is measured from start to start.
    const spentUs = this.#context.nowUs() - startedUs;
    const spareUs = intervalUs - spentUs + SPARE_PERMIT_FRACTION * request.permitUs;
    const next =
      spareUs >= this.#tickUs && spareUs < timeoutMs * 1_000
        ? { number: this.#nextNumber(), timeoutMs: Math.floor(spareUs / 1_000) }
        : null;
    const committed = await this.#filter.commit(permit.number, openings, timeoutMs, next);
    const acknowledgedUs = this.#context.nowUs();
    // If the lease has gone on while this thread was held up, there is nothing to close.
    if (acknowledgedUs >= request.leaseEndUs && acknowledgedUs >= this.#extendedUntilUs()) {
      this.#lateAcknowledgements += 1;
      await this.#closeNow(request.closeIfLate);
      return refused(
        "lease-passed",
        `the lease ended ${acknowledgedUs - request.leaseEndUs} us before the answer`,
      );
    }
    if (committed.kind === "no-entry") return "too-late";
    if (committed.kind !== "done") return this.#refusedBy(committed);
    if (next !== null)
      this.#sparePermit = { number: next.number, endUs: acknowledgedUs + next.timeoutMs * 1_000 };
    return { outcome: "open", leaseEndUs: request.leaseEndUs, tookUs: acknowledgedUs - startedUs };
  }

  /** Each extension refuses one renewal only, because a lowered token can make every later lease end before it. */
  #isNewlyExtendedBeyond(leaseEndUs: number): boolean {
    const extendedUntilUs = this.#extendedUntilUs();
    if (extendedUntilUs <= Math.max(leaseEndUs, this.#refusedForUs)) return false;
    this.#refusedForUs = extendedUntilUs;
    return true;
  }

  async #closeNow(names?: readonly string[]): Promise<GateClosing> {
    this.#sparePermit = undefined;
    const answer = await this.#filter.closeGate(names).catch((error: unknown) => ({
      kind: "failed" as const,
      message: error instanceof Error ? error.message : String(error),
    }));
    try {
      // The tables decide, whatever the reply was: the gate may have closed even though the reply was lost.
      const reading = await this.#filter.read();
      const unguarded = reading.differences[0];
      if (unguarded !== undefined) return { outcome: "unconfirmed", message: unguarded };
      const open = this.#stillOpen(reading, names);
      if (open === undefined) return { outcome: "confirmed" };
      const detail = answer.kind === "done" ? "" : ` (${answer.message})`;
      return { outcome: "unconfirmed", message: `${open} is still open${detail}` };
    } catch (error) {
      return { outcome: "unconfirmed", message: error instanceof Error ? error.message : String(error) };
    }
  }

  #refusedBy(answer: Exclude<FilterAnswer, { kind: "done" }>): GateRenewal {
    switch (answer.kind) {
      case "no-entry":
        return refused("not-loaded", answer.message);
      case "lost":
        return refused("timed-out", answer.message);
      case "failed":
        return refused("tool-failed", answer.message);
    }
  }
}

/** The gate of the cluster addresses. */
export class LeaseGate implements Gate {
  readonly #rule: LeaseRule<readonly GateVip[], GateVip, FilterReading>;

  constructor(context: HostContext, filter: KernelFilter, options: LeaseGateOptions = {}) {
    this.#rule = new LeaseRule(context, filter, (reading) => reading.open[0]?.address, options);
  }

  warmUp(): Promise<void> {
    return this.#rule.warmUp();
  }

  load(vips: readonly GateVip[]): Promise<void> {
    return this.#rule.load([...vips]);
  }

  renew(request: GateRenewRequest): Promise<GateRenewal> {
    return this.#rule.renew(request, (vips) => select(vips, request.addresses));
  }

  prepare(permitUs: number): Promise<void> {
    return this.#rule.prepare(permitUs);
  }

  closeGate(): Promise<GateClosing> {
    return this.#rule.closeGate();
  }

  inspect(): Promise<GateInspection> {
    return this.#rule.inspect();
  }

  stats(): GateStats {
    return this.#rule.stats();
  }

  close(): Promise<void> {
    return this.#rule.close();
  }

  unload(): Promise<void> {
    return this.#rule.unload();
  }
}

function select(gated: readonly GateVip[], addresses: readonly string[]): readonly GateVip[] {
  const wanted = new Set(addresses);
  const vips = gated.filter((vip) => wanted.has(vip.address));
  if (vips.length !== wanted.size) {
    const known = new Set(vips.map((vip) => vip.address));
    const unknown = [...wanted].filter((address) => !known.has(address)).sort();
    throw new QuorateError(
      "USAGE",
      `The gate holds no address ${unknown.join(", ")}.`,
      "load() the addresses before renewing them.",
    );
  }
  return vips;
}

function refused(refusal: GateRefusal, message: string): GateRenewal {
  return { outcome: "refused", refusal, message };
}

function tooShort(request: LeaseRequest, nowUs: number): GateRenewal {
  const leftMs = Math.round((request.leaseEndUs - nowUs) / 1000);
  return refused(
    "lease-too-short",
    leftMs < 0
      ? `the lease had ended ${-leftMs} ms earlier`
      : `the lease had only ${leftMs} ms left, and a renewal may take ${Math.round(request.permitUs / 1000)} ms`,
  );
}
