import {
  type CopyQuestion,
  type DiskCopy,
  QuorateError,
  type Replication,
  type VerificationResult,
} from "@quorate/contracts";
import {
  type Comparison,
  copyOn,
  type HostReports,
  isAbout,
  otherCopy,
  reportedCopies,
  type VmsLoop,
  whyNotComparable,
} from "@quorate/core-vm";
import type { Bus } from "@quorate/runtime";
import type { ReplicatedDisks } from "../replication/replicated-disks.ts";
import type { ComparisonRun, CopyPair } from "./comparison.ts";

const SERVICE = "failover-actuator";
/** A read may wait for the turns of other comparisons. */
const READ_TIMEOUT_MS = 120_000;
const STORE_TIMEOUT_MS = 30_000;

export interface PairDeps {
  readonly vmLoop: Pick<VmsLoop, "host"> & { readonly cluster: HostReports };
  readonly replicated: Pick<ReplicatedDisks, "active">;
}

/** A replication of which this host has one of two copies. */
export class VerifiedPair implements CopyPair {
  readonly record: Replication;
  readonly own: DiskCopy;
  readonly other: DiskCopy;
  readonly #bus: Bus;
  readonly #deps: PairDeps;

  constructor(bus: Bus, deps: PairDeps, record: Replication) {
    const own = copyOn(record, deps.vmLoop.host.config.node);
    const other = own === undefined ? undefined : otherCopy(record, own);
    if (own === undefined || other === undefined) throw replaced();
    [this.record, this.own, this.other] = [record, own, other];
    [this.#bus, this.#deps] = [bus, deps];
  }

  isComparable(): boolean {
    const record = this.#deps.replicated.active.find(({ id }) => id === this.record.id);
    if (record === undefined || !isAbout({ copies: [this.own.id, this.other.id] }, record.copies))
      throw replaced();
    return whyNotComparable(reportedCopies(this.#deps.vmLoop.cluster, record)) === null;
  }

  askOwn(question: CopyQuestion): Promise<string[]> {
    return this.#ask(this.own, question, READ_TIMEOUT_MS);
  }

  askOther(question: CopyQuestion, timeoutMs = READ_TIMEOUT_MS): Promise<string[]> {
    return this.#ask(this.other, question, timeoutMs);
  }

  resultOf({ zeroBytes: [here, there], ...comparison }: Comparison): VerificationResult {
    const zeros = [
      { node: this.own.node, bytes: here },
      { node: this.other.node, bytes: there },
    ].sort((a, b) => a.node - b.node);
    return { ...comparison, zeros, copies: [this.own.id, this.other.id], atMs: Date.now() };
  }

  /** This host comes last, because its result ends the schedule's wait. */
  async store(run: ComparisonRun, result: VerificationResult, isWhole: boolean): Promise<void> {
    const request = { replication: this.record.id, result, isWhole };
    for (const { node } of [this.other, this.own])
      await run.whileComparable(() =>
        this.#bus.request(SERVICE, "replication-store-result", node, request, STORE_TIMEOUT_MS),
      );
  }

  async #ask({ id: copy, node }: DiskCopy, question: CopyQuestion, timeoutMs: number): Promise<string[]> {
    const request = { replication: this.record.id, copy, question };
    return (await this.#bus.request(SERVICE, "replication-read", node, request, timeoutMs)).texts;
  }
}

function replaced(): QuorateError {
  return new QuorateError("MACHINE_BUSY", "One of the two copies has been given up.", "See: quorate vm list");
}
