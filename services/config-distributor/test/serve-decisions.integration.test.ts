import { join } from "node:path";
import { type Decision, JOURNAL_FILE } from "@quorate/contracts";
import { JournalStore } from "@quorate/journal-file";
import { decisionOf } from "@quorate/journal-file/test/decision";
import { until } from "@quorate/testing";
import { afterEach, beforeEach, expect, it } from "vitest";
import { TestCluster } from "./fixture.ts";

let cluster: TestCluster;
beforeEach(async () => {
  cluster = await TestCluster.start([4]);
  await until("its first announcement", () => cluster.node(4).accepted !== null);
});
afterEach(() => cluster.remove());

function decision(seq: number, message = `decision ${seq}`): Decision {
  return decisionOf({ seq, wallMs: seq * 1000, message });
}

const ask = (fromMs: number, untilMs: number) =>
  cluster.node(4).bus.request("config-distributor", "decisions", 4, { fromMs, untilMs }, 5000);

it("returns the newest decisions of the requested period that fit into one response", async () => {
  await expect(ask(0, 1)).rejects.toMatchObject({ code: "JOURNAL_MISSING" });
  const { store } = JournalStore.open(join(cluster.node(4).stateDir, JOURNAL_FILE));
  store.insert([1, 2, 3, 4].map((seq) => decision(seq)));
  store.insert(Array.from({ length: 1200 }, (_, index) => decision(100 + index, "x".repeat(4000))));
  store.close();
  const askedMs = Date.now();
  const { decisions, nowMs } = await ask(2000, 3000);
  expect(decisions).toEqual([decision(2), decision(3)]);
  expect(nowMs).toBeGreaterThanOrEqual(askedMs);
  expect(nowMs).toBeLessThanOrEqual(Date.now());
  const many = (await ask(0, 10_000_000)).decisions;
  expect(many.length).toBeGreaterThan(800);
  expect(many.length).toBeLessThan(1000);
  expect(many.at(-1)?.seq).toBe(1299);
});
