import { afterEach, describe, expect, it, vi } from "vitest";
import { dateOfWhatIsTold } from "../src/afterwards.ts";
import { Afterwards } from "../src/index.ts";

afterEach(() => {
  vi.useRealTimers();
});

describe("Afterwards", () => {
  it("does nothing in the turn in which it is told, nor before what that turn has put off", async () => {
    const done: string[] = [];
    const afterwards = new Afterwards();
    const all = new Promise<void>((resolve) => {
      afterwards.add(() => done.push("first"));
      afterwards.add(() => {
        done.push("second");
        resolve();
      });
    });
    queueMicrotask(() => done.push("sent"));
    done.push("turn");
    await all;
    expect(done).toEqual(["turn", "sent", "first", "second"]);
  });

  it("does what is quiet at the end of the turn, but never ahead of what waits or comes with it", async () => {
    const done: string[] = [];
    const afterwards = new Afterwards();
    const turn = () => new Promise((resolve) => setImmediate(resolve));
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    afterwards.addQuiet(() => done.push("alone"));
    expect(done).toEqual([]);
    await turn();
    expect(done).toEqual(["alone"]);
    afterwards.addQuiet(() => done.push("before"));
    afterwards.add(() => done.push("news"));
    afterwards.addQuiet(() => done.push("after"));
    await turn();
    expect(done).toEqual(["alone"]);
    vi.runAllTimers();
    expect(done).toEqual(["alone", "before", "news", "after"]);
  });

  it("waits while more comes, but not for ever, and dates what it tells", () => {
    vi.useFakeTimers({ now: 10_000 });
    const dates: number[] = [];
    const afterwards = new Afterwards();
    for (let added = 0; added < 8; added++) {
      afterwards.add(() => dates.push(dateOfWhatIsTold().wallMs - 10_000));
      expect(dates).toEqual([]);
      vi.advanceTimersByTime(added < 7 ? 28 : 10);
    }
    expect(dates).toEqual([0, 28, 56, 84, 112, 140, 168, 196]);
    afterwards.add(() => dates.push(-1));
    vi.advanceTimersByTime(39);
    expect(dates).toHaveLength(8);
    vi.advanceTimersByTime(1);
    expect(dates).toHaveLength(9);
    expect(dateOfWhatIsTold().wallMs).toBe(Date.now());
  });

  it("an orderly end does what waits, once", async () => {
    const done: string[] = [];
    const afterwards = new Afterwards();
    afterwards.add(() => done.push("told"));
    afterwards.flush();
    expect(done).toEqual(["told"]);
    await new Promise((resolve) => setImmediate(resolve));
    expect(done).toEqual(["told"]);
  });

  it("what throws does not take the rest with it, and before a bad end everybody is asked", () => {
    const done: string[] = [];
    const [first, second] = [new Afterwards(), new Afterwards()];
    first.add(() => {
      throw new Error("broken");
    });
    first.add(() => done.push("the rest"));
    second.add(() => done.push("another"));
    expect(() => first.flush()).toThrow("broken");
    Afterwards.flushAll();
    expect(done).toEqual(["the rest", "another"]);
  });
});
