import { afterEach, expect, it, vi } from "vitest";
import { InOrder } from "../../src/drill/in-order.ts";

afterEach(() => {
  vi.useRealTimers();
});

it("sorts late lines in, prints each after 0.4 s, and prints the rest on flush", () => {
  vi.useFakeTimers({ now: 10_000 });
  const shown: string[] = [];
  const lines = new InOrder(({ text }) => shown.push(text));
  lines.add({ atMs: 10_000, text: "second" });
  vi.advanceTimersByTime(200);
  lines.add({ atMs: 10_100, text: "third" });
  lines.add({ atMs: 9_900, text: "first" });
  expect(shown).toEqual([]);
  vi.advanceTimersByTime(250);
  expect(shown).toEqual(["first", "second"]);
  lines.add({ atMs: 10_450, text: "fourth" });
  lines.flush();
  expect(shown).toEqual(["first", "second", "third", "fourth"]);
  vi.advanceTimersByTime(5_000);
  expect(shown).toHaveLength(4);
});
