/** A BenchLab for VM benchmarks. Quorate manages its guests, and watchers observe them from outside. */
import { type ManagedVm, defineGuests, guestsServe, readVms } from "../guest/managed-vms.ts";
import { Pauses } from "../guest/pauses.ts";
import { type VmWindow, VmWatchers } from "../guest/watchers.ts";
import type { LabPlan } from "../plan.ts";
import { BenchLab, FULL_VIEW_LIMIT_MS } from "./bench-lab.ts";

const SCRIPT_LIMIT_MS = 180_000;

export class VmBench extends BenchLab {
  readonly watchers: VmWatchers;
  #areGuestsDefined = false;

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

  /**
   * Waits until the cluster is complete and every guest is managed, runs and answers. Returns the master and each
   * guest's host.
   */
  async serving(): Promise<{ master: number; vms: ManagedVm[] }> {
    const master = await this.master();
    if (!this.#areGuestsDefined) await defineGuests(this.lab, master, this.ids, FULL_VIEW_LIMIT_MS);
    this.#areGuestsDefined = true;
    const vms = await this.served(master);
    if (vms === null) throw this.error("the guests do not all come to run and answer");
    return { master, vms };
  }

  /** Like `serving`, but waits for the guests' answers only if the guests still have to be defined. */
  async settled(): Promise<ManagedVm[]> {
    if (!this.#areGuestsDefined) return (await this.serving()).vms;
    const vms = await readVms(this.lab, await this.master());
    if (vms === null) throw this.error("nobody says where the guests are");
    return vms;
  }

  async shell(host: number, script: string): Promise<string> {
    const { code, stdout, stderr } = await this.lab.exec(host, ["sh", "-c", script], SCRIPT_LIMIT_MS);
    if (code !== 0) throw this.error(`${script}: ${stderr || stdout}`);
    return stdout;
  }

  move(master: number, vm: string, target: number): Promise<void> {
    return this.runQuorate(master, ["vm", "move", vm, String(target)], SCRIPT_LIMIT_MS);
  }

  /** Waits until every guest runs and has answered since this call. Returns null on timeout. */
  async served(master: number): Promise<ManagedVm[] | null> {
    const vms = await guestsServe(this.lab, this.watchers.guests, master, FULL_VIEW_LIMIT_MS);
    this.watchers.check();
    return vms;
  }

  /**
   * Partitions the host from all others. Returns the time at which libvirt reported the last of these guests paused, or
   * null on timeout.
   */
  async pauseByPartition(host: number, guests: readonly string[], limitMs: number): Promise<number | null> {
    const pauses = new Pauses(host, guests);
    const end = this.watchers.libvirt.listen((event) => pauses.take(event));
    await this.lab.partition([host]);
    return await pauses.last(limitMs).finally(end);
  }

  /** Closes the window and counts the safety violations in it. */
  countViolations(window: VmWindow): { double_starts: number; lost_writes: number } {
    const { doubleStarts, lostWrites } = window.verdict();
    window.close();
    for (const { guest, why } of doubleStarts) process.stderr.write(`${guest} ran twice: ${why}\n`);
    return { double_starts: doubleStarts.length, lost_writes: lostWrites };
  }
}
