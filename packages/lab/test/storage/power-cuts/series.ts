/** Power cuts at random moments. The seed fixes the choices, but not how far the hosts have come at each cut. */
import { setTimeout as sleep } from "node:timers/promises";
import { seededRandom } from "@quorate/testing";
import { type PairPlan, PowerCutPair } from "./pair.ts";
import { LARGE_DISK, shrinkActivityLog } from "./scenarios.ts";

type Phase = "writes" | "resync" | "rebuild" | "grow";
const VICTIMS = ["primary", "secondary", "both"] as const;

/** It is called after each check of both copies, with the cuts since the last. */
type OnChecked = (cuts: readonly string[]) => void;

type Disks = Required<Pick<PairPlan, "sectorBytes" | "fileSystem">>;

class Series {
  readonly #pair: PowerCutPair;
  readonly #random: () => number;
  readonly #onChecked: OnChecked;
  #unchecked: string[] = [];

  constructor(pair: PowerCutPair, seed: number, onChecked: OnChecked) {
    [this.#pair, this.#random, this.#onChecked] = [pair, seededRandom(seed), onChecked];
  }

  async begin(): Promise<void> {
    await this.#pair.launch();
    await this.#pair.untilWhole();
    await this.#pair.startAnywhere();
  }

  pick<Item>(items: readonly [Item, ...Item[]]): Item {
    return items[Math.floor(this.#random() * items.length)] ?? items[0];
  }

  /** Lets the phase begin, and returns at a random moment of it or shortly after it. */
  async enter(phase: Phase): Promise<void> {
    const pair = this.#pair;
    const { cores } = pair;
    if (phase === "writes") {
      pair.write({ flushShare: this.pick([0, 0, 0.01]), zeroShare: this.pick([0, 0.02, 0.2]) });
      await pair.untilWritten(Math.ceil(this.#random() * 300));
      if (this.pick([true, false])) await this.#endWithZeroes();
      return;
    }
    if (phase === "grow") {
      // A failure shows again when the grow is completed.
      pair.grow(1).catch(() => {});
      return sleep(this.#random() * 4000);
    }
    if (phase === "rebuild") pair.orderRebuild();
    // Each write of the guest makes the other host flush, which would hide a resync's unflushed blocks.
    if (this.pick([true, false, false])) pair.write({ zeroShare: this.pick([0, 0.5]), pauseMs: 100 });
    else await pair.stopWriting();
    const isResyncing = () => cores.members.some(({ reports }) => reports[0]?.state === "resyncing");
    // A rebuild is also cut while the copy is removed, created and attached.
    if (phase === "rebuild" && this.pick([true, false])) return sleep(this.#random() * 10_000);
    await cores.until("a resync began", () => isResyncing() || pair.isWhole);
    await sleep(this.#random() * 2500);
  }

  async cut(phase: Phase): Promise<void> {
    const pair = this.#pair;
    const [{ cores, owner = pair.first }, victim] = [pair, this.pick(VICTIMS)];
    const members = { primary: [owner], secondary: [cores.other(owner)], both: cores.members }[victim];
    const states = cores.members.map(({ reports }) => reports[0]?.state ?? "starting");
    this.#unchecked.push(`${phase} ${victim} (${states.join(", ")})`);
    const meanwhile = async () => {
      if (pair.owner === undefined) return;
      pair.write();
      // If the cut meets the resize itself, the guest's writes wait until the other host is back (ADR 64).
      if (phase === "grow" && victim === "secondary") return;
      await pair.untilWritten(100);
      await pair.stopWriting();
    };
    await pair.cut(members, { keepsSystemWrites: this.pick([true, false]), meanwhile });
  }

  async check(): Promise<void> {
    const pair = this.#pair;
    if (pair.owner === undefined) await pair.startAnywhere();
    await pair.checkCopies();
    if (this.#unchecked.some((cut) => cut.startsWith("grow"))) {
      await pair.grow();
      await pair.checkCopies();
    }
    this.#onChecked(this.#unchecked);
    this.#unchecked = [];
  }

  /** A later write would commit the file system's journal, and so hide zeroes that were not stable. */
  async #endWithZeroes(): Promise<void> {
    const pair = this.#pair;
    await pair.stopWriting();
    pair.write({ zeroShare: 1 });
    await pair.untilWritten(1);
    await pair.stopWriting();
  }
}

/** Cuts during writes, rebuilds and grows, and during the resyncs that follow those cuts. */
export async function cutSmallDisk(
  seed: number,
  cuts: number,
  onChecked: OnChecked,
  disks: Disks,
): Promise<void> {
  await using pair = await PowerCutPair.boot({ sizesMib: [16], strideBytes: 128 * 1024, ...disks });
  const series = new Series(pair, seed, onChecked);
  pair.cores.resyncMibPerS = 8;
  await series.begin();
  for (let done = 0; done < cuts;) {
    let phase = series.pick<Phase>(["writes", "writes", "rebuild", "grow"]);
    do {
      // A copy that is not synchronous needs an operator if it crashes as the source of a stopped VM's resync.
      if (disks.sectorBytes === 4096 && pair.owner === undefined) await pair.startAnywhere();
      await series.enter(phase);
      await series.cut(phase);
      [phase, done] = ["resync", done + 1];
    } while (done < cuts && series.pick([true, false]));
    await series.check();
  }
}

/** Cuts during scattered writes to 1 TiB. It cuts no resync, because that would begin again with the whole disk. */
export async function cutLargeDisk(seed: number, cuts: number, onChecked: OnChecked): Promise<void> {
  await using pair = await PowerCutPair.boot(LARGE_DISK);
  const series = new Series(pair, seed, onChecked);
  pair.cores.resyncMibPerS = 500;
  await series.begin();
  for (let done = 0; done < cuts; done++) {
    await shrinkActivityLog(pair.owner ?? pair.first);
    await series.enter("writes");
    await series.cut("writes");
    await series.check();
  }
}
