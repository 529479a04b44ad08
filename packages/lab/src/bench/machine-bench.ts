/** A lab to measure virtual machines on: a BenchLab whose guests are under the product's care, and watched. */
import { type CaredVm, defineGuests, guestsServe, readVms } from "../guest/care.ts";
import { Pauses } from "../guest/pauses.ts";
import { type VmWindow, VmWatchers } from "../guest/watchers.ts";
import type { LabPlan } from "../plan.ts";
import { BenchLab, WHOLE_LIMIT_MS } from "./bench-lab.ts";

const MOVE_LIMIT_MS = 60_000;

export class VmBench extends BenchLab {
  readonly watchers: VmWatchers;
  #isHanded = false;

  private constructor({ lab, observer }: BenchLab, watchers: VmWatchers) {
    super(lab, observer);
    this.watchers = watchers;
  }

  static override with(name: string, plan: LabPlan, body: (bench: VmBench) => Promise<void>) {
    return BenchLab.with(name, plan, async (bench) => {
      await using watchers = await VmWatchers.start(bench.lab);
      await body(new VmBench(bench, watchers));
    });
  }

  /** Waits until the cluster is whole and every guest is handed over, runs and answers. Answers with the master and where each runs. */
  async serving(): Promise<{ master: number; machines: CaredVm[] }> {
    const master = await this.master();
    if (!this.#isHanded) await defineGuests(this.lab, master, this.ids, WHOLE_LIMIT_MS);
    this.#isHanded = true;
    const machines = await this.served(master);
    if (machines === null) throw this.stuck("the guests do not all come to run and answer");
    return { master, machines };
  }

  /** The same, for who does not ask the guests: without waiting for answers. */
  async settled(): Promise<CaredVm[]> {
    if (!this.#isHanded) return (await this.serving()).machines;
    const machines = await readVms(this.lab, await this.master());
    if (machines === null) throw this.stuck("nobody says where the guests are");
    return machines;
  }

  move(master: number, vm: string, target: number): Promise<void> {
    return this.order(master, ["vm", "move", vm, String(target)], MOVE_LIMIT_MS);
  }

  /** Waits until every guest runs and has answered since this call; null when they do not come to it in time. */
  async served(master: number): Promise<CaredVm[] | null> {
    const machines = await guestsServe(this.lab, this.watchers.guests, master, WHOLE_LIMIT_MS);
    this.watchers.check();
    return machines;
  }

  /** Cuts the host off alone, silently. When the last of these guests stood still there, as libvirt says; null: not in time. */
  async pauseByPartition(host: number, guests: readonly string[], limitMs: number): Promise<number | null> {
    const pauses = new Pauses(host, guests);
    const end = this.watchers.libvirt.listen((event) => pauses.take(event));
    await this.lab.partition([host]);
    return await pauses.last(limitMs).finally(end);
  }

  /** What must never be seen, counted over the window. */
  judge(window: VmWindow): { double_starts: number; lost_writes: number } {
    const { doubleStarts, lostWrites } = window.verdict();
    window.close();
    for (const { guest, why } of doubleStarts) process.stderr.write(`${guest} ran twice: ${why}\n`);
    return { double_starts: doubleStarts.length, lost_writes: lostWrites };
  }
}
