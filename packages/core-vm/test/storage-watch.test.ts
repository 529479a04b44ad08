import { describe, expect, it } from "vitest";
import {
  createStorageWatch,
  stepStorageWatch,
  storagesGone,
  type StorageProbeResult,
  type StorageWatchInput,
} from "../src/index.ts";

const SAN = "10.0.9.1:10809";
const OTHER = "10.0.9.2:10809";

/** Drives the storage watch. Each probe completes after a short delay, with the result that is set for its storage. */
class HostBench {
  nowUs = 1_000_000;
  state = createStorageWatch();
  gone: string[] = [];
  codes: string[] = [];
  probes: { name: string; atUs: number }[] = [];
  wakeAtUs = 0;
  readonly results = new Map<string, StorageProbeResult>();
  #due: { name: string; atUs: number }[] = [];

  input(input: StorageWatchInput): void {
    const result = stepStorageWatch(this.state, input, this.nowUs);
    this.state = result.state;
    this.gone = storagesGone(result.state);
    this.wakeAtUs = result.wakeAtUs;
    this.codes.push(...result.reasons.map(({ code }) => code));
    for (const name of result.effects.flatMap(({ names }) => names)) {
      this.probes.push({ name, atUs: this.nowUs });
      const isSlow = this.results.get(name)?.kind === "silent";
      this.#due.push({ name, atUs: this.nowUs + (isSlow ? 1_200_000 : 1_000) });
    }
  }

  run(us: number): void {
    const endUs = this.nowUs + us;
    for (;;) {
      const nextUs = Math.min(this.wakeAtUs, ...this.#due.map(({ atUs }) => atUs));
      if (nextUs > endUs) break;
      this.nowUs = Math.max(this.nowUs, nextUs);
      const due = this.#due.find(({ atUs }) => atUs <= this.nowUs);
      this.#due = this.#due.filter((each) => each !== due);
      if (due === undefined) this.input({ kind: "tick" });
      else
        this.input({
          kind: "results",
          results: [{ name: due.name, result: this.results.get(due.name) ?? { kind: "answers" } }],
        });
    }
    this.nowUs = endUs;
  }

  watch(...names: string[]): void {
    this.input({ kind: "storages", names });
  }

  probesOf(name: string): number {
    return this.probes.filter((probe) => probe.name === name).length;
  }
}

const REFUSED: StorageProbeResult = { kind: "refused", message: "Connection refused" };
const SILENT: StorageProbeResult = { kind: "silent", message: "no answer within 1200 ms" };

describe("a host that probes its storages", () => {
  it("finds one gone after a few failures in a row, and back with one answer", () => {
    const bench = new HostBench();
    bench.watch(SAN, OTHER);
    bench.run(10_000_000);
    expect(bench.gone).toEqual([]);
    bench.results.set(SAN, REFUSED);
    bench.run(3_000_000);
    expect(bench.gone).toEqual([SAN]);
    expect(bench.codes).toEqual(["STORAGE_GONE"]);
    expect(bench.state.storages[SAN]?.problem?.message).toContain("Connection refused");
    bench.results.delete(SAN);
    bench.run(5_100_000);
    expect(bench.gone).toEqual([]);
    expect(bench.codes).toEqual(["STORAGE_GONE", "STORAGE_BACK"]);
    expect(bench.state.storages[SAN]?.problem).toBeNull();
  });

  it("detects a silent one within seven seconds", () => {
    const bench = new HostBench();
    bench.watch(SAN);
    bench.run(1_000_000);
    bench.results.set(SAN, SILENT);
    bench.run(7_000_000);
    expect(bench.gone).toEqual([SAN]);
  });

  it("ignores one or two failures", () => {
    const bench = new HostBench();
    bench.watch(SAN);
    bench.results.set(SAN, REFUSED);
    bench.run(300_000);
    expect(bench.probesOf(SAN)).toBe(2);
    bench.results.delete(SAN);
    bench.run(10_000_000);
    expect(bench.codes).toEqual([]);
  });

  it("keeps probing with a back-off, one probe at a time", () => {
    const bench = new HostBench();
    bench.watch(SAN);
    bench.results.set(SAN, REFUSED);
    bench.run(60_000_000);
    expect(bench.probesOf(SAN)).toBeLessThan(22);
    const before = bench.probesOf(SAN);
    bench.run(60_000_000);
    expect(bench.probesOf(SAN) - before).toBe(12);
  });

  it("does not blame the storage when the probe itself fails", () => {
    const bench = new HostBench();
    bench.watch(SAN);
    const error = { code: "TOOL_MISSING" as const, message: "no perl", hint: "Install it." };
    bench.results.set(SAN, { kind: "unknown", error });
    bench.run(60_000_000);
    expect(bench.gone).toEqual([]);
    expect(bench.codes).toEqual(["TOOL_MISSING"]);
    expect(bench.state.storages[SAN]?.problem?.code).toBe("TOOL_MISSING");
  });

  it("retains its last result when it can no longer probe", () => {
    const bench = new HostBench();
    bench.watch(SAN);
    bench.results.set(SAN, REFUSED);
    bench.run(5_000_000);
    bench.results.set(SAN, { kind: "unknown", error: { code: "TOOL_FAILED", message: "x", hint: "y" } });
    bench.run(20_000_000);
    expect(bench.gone).toEqual([SAN]);
  });

  it("forgets a storage that no VM needs, and ignores a late result for it", () => {
    const bench = new HostBench();
    bench.results.set(SAN, SILENT);
    bench.watch(SAN);
    bench.run(10_000_000);
    bench.watch(OTHER);
    bench.run(10_000_000);
    expect(bench.gone).toEqual([]);
    expect(Object.keys(bench.state.storages)).toEqual([OTHER]);
  });

  it("gives each storage of a batch its own verdict", () => {
    const bench = new HostBench();
    bench.watch(SAN, OTHER);
    const results = [{ name: SAN, result: SILENT }, { name: OTHER, result: { kind: "answers" } } as const];
    for (let round = 0; round < 3; round += 1) {
      bench.input({ kind: "results", results });
      bench.nowUs += 2_000_000;
      bench.input({ kind: "tick" });
    }
    expect([bench.gone, bench.probes.length]).toEqual([[SAN], 8]);
  });
});
