import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { BackgroundJob, type BackgroundJobOptions, coalesced, poll, serialQueue } from "../src/util/jobs.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const PASS_MS = 10;

/** A job that takes `PASS_MS`, notes when it began, and returns the given results in turn. */
function slowJob<Result>(...results: Result[]) {
  const startMs = performance.now();
  const began: number[] = [];
  const job = async () => {
    const index = began.push(performance.now() - startMs) - 1;
    await new Promise((resolve) => setTimeout(resolve, PASS_MS));
    if (results[index] instanceof Error) throw results[index];
    return results[index] as Result;
  };
  return { began, job };
}

async function outcomes(...promises: Promise<unknown>[]) {
  const settled = Promise.allSettled(promises);
  await vi.runAllTimersAsync();
  return (await settled).map((each) => (each.status === "fulfilled" ? each.value : each.reason));
}

describe("poll", () => {
  const options = { everyMs: 100, limitMs: 200 };
  const error = new Error("refused");

  test.each([
    ["returns the first result, even a zero", [null, false, 0], 0, [0, 110, 220]],
    ["checks once more at the limit, then gives up", [null, null, null, 1], null, [0, 110, 220]],
    ["ends with the check's error", [false, error], error, [0, 110]],
  ])("%s", async (_, results, outcome, times) => {
    const { began, job } = slowJob<unknown>(...results);
    expect(await outcomes(poll(job, options))).toEqual([outcome]);
    expect(began).toEqual(times);
  });
});

test("a serial queue runs one job at a time, and goes on after an error", async () => {
  const error = new Error("refused");
  const { began, job } = slowJob<unknown>(1, error, 3);
  const enqueue = serialQueue();
  expect(await outcomes(enqueue(job), enqueue(job), enqueue(job))).toEqual([1, error, 3]);
  expect(began).toEqual([0, 10, 20]);
});

test("coalesced calls during a request share the next one", async () => {
  const { began, job } = slowJob(1, 2, 3);
  const ask = coalesced(job);
  const first = ask();
  await vi.advanceTimersByTimeAsync(1);
  expect(await outcomes(first, ask(), ask())).toEqual([1, 2, 2]);
  expect(began).toEqual([0, 10]);
});

describe("a background job", () => {
  function background(options: BackgroundJobOptions, ...results: boolean[]) {
    const { began, job } = slowJob(...results);
    return { began, job: new BackgroundJob(job, options) };
  }

  test("runs once more for all requests during a pass", async () => {
    const { began, job } = background({});
    for (let request = 0; request < 3; request++) job.run();
    await vi.runAllTimersAsync();
    expect(began).toEqual([0, 10]);
  });

  test("counts its period from the last pass, and retries undone work sooner", async () => {
    const { began, job } = background({ everyMs: 100, retryMs: 20 }, true, false, true);
    job.runLater();
    await vi.advanceTimersByTimeAsync(150);
    job.run();
    await vi.advanceTimersByTimeAsync(200);
    expect(began).toEqual([100, 150, 180, 290]);
  });

  test("ends its pass when it is closed, and begins no other", async () => {
    const { began, job } = background({ everyMs: 100 });
    job.run();
    job.run();
    const startMs = performance.now();
    expect(await outcomes(job.close().then(() => performance.now() - startMs))).toEqual([PASS_MS]);
    job.run();
    job.runLater();
    await vi.runAllTimersAsync();
    expect(began).toEqual([0]);
  });
});
