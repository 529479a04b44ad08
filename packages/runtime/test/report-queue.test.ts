import { afterEach, describe, expect, it, vi } from "vitest";
import { reportTime } from "../src/telemetry/report-queue.ts";
import { ReportQueue } from "../src/index.ts";

afterEach(() => {
  vi.useRealTimers();
});

describe("ReportQueue", () => {
  it("runs work only after the current event loop iteration and its microtasks", async () => {
    const done: string[] = [];
    const queue = new ReportQueue();
    const all = new Promise<void>((resolve) => {
      queue.add(() => done.push("first"));
      queue.add(() => {
        done.push("second");
        resolve();
      });
    });
    queueMicrotask(() => done.push("sent"));
    done.push("turn");
    await all;
    expect(done).toEqual(["turn", "sent", "first", "second"]);
  });

  it("runs quiet work at the end of the iteration, unless other work is queued", async () => {
    const done: string[] = [];
    const queue = new ReportQueue();
    const nextIteration = () => new Promise((resolve) => setImmediate(resolve));
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    queue.addQuiet(() => done.push("alone"));
    expect(done).toEqual([]);
    await nextIteration();
    expect(done).toEqual(["alone"]);
    queue.addQuiet(() => done.push("before"));
    queue.add(() => done.push("news"));
    queue.addQuiet(() => done.push("after"));
    await nextIteration();
    expect(done).toEqual(["alone"]);
    vi.runAllTimers();
    expect(done).toEqual(["alone", "before", "news", "after"]);
  });

  it("waits while more work arrives, up to a limit, and keeps the original timestamps", () => {
    vi.useFakeTimers({ now: 10_000 });
    const dates: number[] = [];
    const queue = new ReportQueue();
    for (let added = 0; added < 8; added++) {
      queue.add(() => dates.push(reportTime().wallMs - 10_000));
      expect(dates).toEqual([]);
      vi.advanceTimersByTime(added < 7 ? 28 : 10);
    }
    expect(dates).toEqual([0, 28, 56, 84, 112, 140, 168, 196]);
    queue.add(() => dates.push(-1));
    vi.advanceTimersByTime(39);
    expect(dates).toHaveLength(8);
    vi.advanceTimersByTime(1);
    expect(dates).toHaveLength(9);
    expect(reportTime().wallMs).toBe(Date.now());
  });

  it("runs queued work exactly once when it is flushed", async () => {
    const done: string[] = [];
    const queue = new ReportQueue();
    queue.add(() => done.push("told"));
    queue.flush();
    expect(done).toEqual(["told"]);
    await new Promise((resolve) => setImmediate(resolve));
    expect(done).toEqual(["told"]);
  });

  it("keeps the remaining work when an item throws, and flushAll flushes every queue", () => {
    const done: string[] = [];
    const [first, second] = [new ReportQueue(), new ReportQueue()];
    first.add(() => {
      throw new Error("broken");
    });
    first.add(() => done.push("the rest"));
    second.add(() => done.push("another"));
    expect(() => first.flush()).toThrow("broken");
    ReportQueue.flushAll();
    expect(done).toEqual(["the rest", "another"]);
  });
});
