/**
 * Exact orders of inputs that a random run does not reach. Each case feeds `stepReplication` by hand, and throws a
 * `Violation` if the core does something unsafe. Any other error means that the case no longer reaches its situation.
 */
import { strict as assert } from "node:assert";
import type { CopyReport, DiskCopy, NodeId, Replication } from "@quorate/contracts";
import { accessTo } from "../../../src/replication/current.ts";
import { copyReports } from "../../../src/replication/report.ts";
import {
  type CopyStep,
  createReplicationState,
  type DiskUse,
  type ReplicationOutcome,
  type ReplicationState,
  type ReplicationStep,
  type SeenCopy,
} from "../../../src/replication/state.ts";
import { type ReplicationInput, stepReplication } from "../../../src/replication/step.ts";
import { FAILED } from "./host.ts";
import { REPLICATION, VM_NUMBER } from "./shell.ts";

export class Violation extends Error {}

function forbid(hasHappened: boolean, what: string): void {
  if (hasHappened) throw new Violation(`INV-8: ${what}`);
}

function copy(node: NodeId, change: Partial<DiskCopy> = {}): DiskCopy {
  const place = { id: `0000000${node}`, node, paths: [`/${node}.raw`], hasOwnFiles: true };
  return { ...place, stage: "created", isCurrent: true, stamp: `first-${node}`, ...change };
}

function recordWith(epoch: number, copies: DiskCopy[]): Replication {
  const disks = [{ target: "vda", path: "/1.raw", sizeBytes: 1 }];
  return { id: REPLICATION, epoch, vmNumber: VM_NUMBER, port: 17_400, secret: "", spared: [], disks, copies };
}

const BOTH_CURRENT = recordWith(5, [copy(1), copy(2)]);
const IN_SYNC = { connection: "connected", peer: { isPrimary: false, disk: "up-to-date" } } as const;
const CUT_OFF = { connection: "standalone", peer: null } as const;

/** The core of one host. Its steps stay in flight until the case answers them. */
class Core {
  state: ReplicationState;
  seen: SeenCopy;
  readonly codes: string[] = [];
  readonly #inFlight = new Map<number, ReplicationStep>();
  #nowUs = 0;

  constructor(node: NodeId, record: Replication, use: DiskUse, seen: Partial<SeenCopy>) {
    this.state = createReplicationState({ node, tokenUs: 1_000_000 });
    this.seen = {
      ...{ replication: REPLICATION, copy: copy(node).id, vmNumber: VM_NUMBER, epoch: 1, isUp: true },
      ...{ isPrimary: false, isSuspended: false, disk: "up-to-date", ...IN_SYNC, isPeerOutdated: false },
      ...{
        resync: null,
        stamp: copy(node).stamp,
        savedStamp: null,
        isAlone: false,
        allowsTwoPrimaries: false,
      },
      ...{ hasFailedFlush: false, isSuspect: false, hasDifferences: false, ...seen },
    };
    this.take({ kind: "records", records: [record] });
    this.take({ kind: "uses", uses: { [REPLICATION]: use } });
    this.finds({});
  }

  /** The step in flight, apart from an inspection. */
  get step(): CopyStep | undefined {
    return [...this.#inFlight.values()].find((step) => step.kind !== "inspect");
  }

  get committing(): Replication | undefined {
    return this.step?.kind === "commit" ? this.step.record : undefined;
  }

  take(input: ReplicationInput): void {
    this.#nowUs += 1000;
    const { state, effects, reasons } = stepReplication(this.state, input, this.#nowUs);
    this.codes.push(...reasons.map(({ code }) => code));
    this.state = state;
    for (const { id, step } of effects) this.#inFlight.set(id, step);
  }

  hears(node: NodeId, change: Partial<CopyReport>, goesDown = false): void {
    const { id, stamp } = copy(node);
    const report: CopyReport = {
      ...{ replication: REPLICATION, copy: id, state: "unverified", isUsable: false, stamp },
      ...{ isPrimary: false, connection: "connected", ...change },
    };
    this.take({ kind: "peer", node, copies: [report], goesDown });
  }

  /** Answers the inspection in flight, and returns whether there was one. */
  endInspection(): boolean {
    return this.#answer("inspect", { kind: "seen", copies: [this.seen] });
  }

  /** DRBD's state changes, and the core inspects it for as long as it wants to. */
  finds(change: Partial<SeenCopy>): void {
    this.seen = { ...this.seen, ...change };
    this.take({ kind: "changed" });
    while (this.endInspection());
  }

  /** Ends the step in flight, which must be of this kind. */
  ends(
    kind: CopyStep["kind"],
    effect: Partial<SeenCopy>,
    outcome: ReplicationOutcome = { kind: "done" },
  ): void {
    assert.equal(this.step?.kind, kind);
    this.#answer(kind, outcome);
    this.finds(effect);
  }

  waits(seconds: number): void {
    this.#nowUs += seconds * 1_000_000;
    this.finds({});
  }

  #answer(kind: ReplicationStep["kind"], outcome: ReplicationOutcome): boolean {
    const [id] = [...this.#inFlight].find(([, step]) => step.kind === kind) ?? [];
    if (id === undefined) return false;
    this.#inFlight.delete(id);
    this.take({ kind: "done", id, outcome });
    return true;
  }
}

/**
 * The second copy loses its disk, misses writes, and is attached again without a connection. Meanwhile the first
 * host's inspection, which saw both in sync, is slow.
 */
function newStampDuringSlowInspection(): Core {
  const first = new Core(1, BOTH_CURRENT, "owner", { isPrimary: true });
  first.hears(2, {});
  first.finds({});
  assert.equal(first.step, undefined);
  first.take({ kind: "changed" });
  first.hears(2, { stamp: "second-2", connection: "standalone" });
  assert.ok(first.endInspection());
  return first;
}

/** The second host, once it has attached its disk again and is asked to start the VM. */
function reattached(record: Replication): Core {
  return new Core(2, record, "owner", { ...CUT_OFF, disk: "consistent", stamp: "second-2" });
}

function isUsed({ state }: Core): boolean {
  return accessTo(state, REPLICATION) !== "refused" && copyReports(state)[0]?.isUsable === true;
}

export const CASES: Record<string, () => void> = {
  "a copy that has connected commits again before it goes on alone, which defeats its own late commit"() {
    const core = new Core(1, BOTH_CURRENT, "owner", { ...CUT_OFF, isPrimary: true, isSuspended: true });
    core.ends("commit", {});
    core.ends("mark-alone", { isAlone: true, epoch: 6 });
    core.hears(2, { connection: "connecting" });
    core.ends("resume", { isSuspended: false });
    core.ends("connect", { ...IN_SYNC, isAlone: false });
    // This commit would make the second copy current. It may still be stored.
    core.ends("commit", { ...CUT_OFF, isSuspended: true }, FAILED);
    core.waits(5);
    forbid(core.step?.kind === "mark-alone", "a copy goes on alone while a commit may make its peer current");
    assert.equal(core.committing?.copies[1]?.isCurrent, false);
  },

  "a copy that missed writes during a slow inspection of the other host is not used"() {
    const record = newStampDuringSlowInspection().committing ?? BOTH_CURRENT;
    forbid(isUsed(reattached(record)), "a copy that lacks acknowledged writes is used");
  },

  "a new stamp is confirmed only by an inspection that began after it was reported"() {
    const core = newStampDuringSlowInspection();
    forbid(core.step !== undefined, "a stamp is confirmed by an inspection that is older");
    core.finds({ peer: { isPrimary: false, disk: "inconsistent" }, resync: "source" });
    assert.equal(core.step, undefined);
    core.finds({ ...IN_SYNC, resync: null });
    assert.equal(core.committing?.copies[1]?.stamp, "second-2");
  },

  "a disk that is only consistent is not used while the other copy is current, even with its recorded stamp"() {
    const second = copy(2, { stamp: "second-2" });
    const isUsedBeside = (first: DiskCopy) => isUsed(reattached(recordWith(6, [first, second])));
    forbid(isUsedBeside(copy(1)), "a disk that DRBD has not compared with a current copy is used");
    assert.ok(isUsedBeside(copy(1, { isCurrent: false, stamp: null })));
  },

  "the data of a replaced copy stays until its successor is current"() {
    const building = recordWith(6, [copy(1), copy(3, { isCurrent: false, stamp: null })]);
    const core = new Core(2, building, "none", CUT_OFF);
    core.ends("down", { isUp: false, disk: "diskless" });
    core.waits(3600);
    forbid(core.step !== undefined, "the only other data is deleted while its successor is being built");
    core.take({ kind: "records", records: [recordWith(7, [copy(1), copy(3)])] });
    core.finds({});
    assert.partialDeepStrictEqual(core.step, { kind: "remove", id: REPLICATION, deletesData: true });
    forbid(!core.codes.includes("COPY_REMOVED"), "the deletion is not logged");
  },

  "a suspect copy is not used while the other one is current, and is resynced only from a usable one"() {
    const core = new Core(2, BOTH_CURRENT, "none", { isSuspect: true });
    forbid(isUsed(core), "a copy that may have lost writes is used");
    core.hears(1, {});
    core.finds({});
    assert.equal(core.step, undefined);
    core.hears(1, { isUsable: true, connection: "standalone" });
    forbid(core.step !== undefined, "a copy is overwritten on a report from before the connection");
    core.hears(1, { isUsable: true });
    assert.deepEqual(core.step, { kind: "invalidate", id: REPLICATION });
  },

  "a suspect copy that is the only current one sends every block before it confirms its peer"() {
    const record = recordWith(6, [copy(1), copy(2, { isCurrent: false, stamp: null })]);
    const core = new Core(1, record, "owner", { isPrimary: true, isSuspect: true });
    core.hears(2, {});
    core.finds({});
    forbid(core.committing !== undefined, "a copy is confirmed that may differ from the current one");
    assert.deepEqual(core.step, { kind: "invalidate-peer", id: REPLICATION });
  },

  "a suspect copy with an old record does not overwrite a peer that is current"() {
    const old = recordWith(4, [copy(1), copy(2, { isCurrent: false, stamp: null })]);
    const core = new Core(1, old, "owner", { isPrimary: true, isSuspect: true });
    core.hears(2, { isUsable: true });
    core.finds({});
    forbid(core.step !== undefined, "a copy that may have lost writes overwrites one that has them");
    core.take({ kind: "records", records: [BOTH_CURRENT] });
    core.finds({});
    assert.deepEqual(core.step, { kind: "invalidate", id: REPLICATION });
  },

  "a rebooted copy is not confirmed by a host that still sees the old connection"() {
    const first = new Core(1, BOTH_CURRENT, "owner", { isPrimary: true });
    first.take({ kind: "peer", node: 2, copies: copyReports(reattached(BOTH_CURRENT).state) });
    first.finds({});
    forbid(first.committing !== undefined, "a copy is confirmed that DRBD has not compared");
  },

  "a saved stamp counts only if it is the recorded one, on a sound copy that has not connected"() {
    const rebooted = { ...CUT_OFF, disk: "consistent", stamp: "third-2", savedStamp: "first-2" } as const;
    const after = (change: Partial<SeenCopy>) =>
      new Core(2, BOTH_CURRENT, "none", { ...rebooted, ...change });
    assert.ok(isUsed(after({})));
    forbid(isUsed(after({ savedStamp: "second-2" })), "a copy is used that was never confirmed");
    forbid(isUsed(after({ isSuspect: true })), "a copy is used whose disk has failed since the shutdown");
    const byHand = after({ connection: "connecting" });
    forbid(
      copyReports(byHand.state)[0]?.isUsable === true,
      "a copy is used that a suspended primary may have met",
    );
    assert.equal(byHand.step?.kind, "disconnect");
  },

  "a primary that the record no longer lists is not used"() {
    const record = recordWith(6, [copy(1, { isCurrent: false, stamp: null }), copy(2)]);
    const core = new Core(1, record, "owner", { ...CUT_OFF, isPrimary: true, isSuspended: true });
    forbid(isUsed(core), "a copy is used although the other one has gone on alone");
    assert.equal(core.step?.kind, "demote");
  },

  "a primary goes on alone before its peer's host takes the quorum away, and connects again if that host stays"() {
    const core = new Core(1, BOTH_CURRENT, "owner", { isPrimary: true });
    core.hears(2, {}, true);
    core.finds({});
    core.ends("disconnect", { ...CUT_OFF, isSuspended: true });
    core.hears(2, { connection: "connecting" }, true);
    assert.equal(core.committing?.copies[1]?.isCurrent, false);
    core.ends("commit", {});
    core.ends("mark-alone", { isAlone: true, epoch: 6 });
    core.ends("resume", { isSuspended: false });
    core.waits(5);
    assert.equal(core.step, undefined);
    core.hears(2, { connection: "connecting" });
    core.ends("connect", {});
  },
};
