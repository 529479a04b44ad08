/**
 * `npm run bench:console [-- --hosts 500 --vms 20000]` measures, in Debian's Chromium, what the page costs a browser
 * when a large cluster streams all its updates.
 */
import { availableParallelism, loadavg } from "node:os";
import { parseArgs } from "node:util";
import { type CDPSession, chromium, type Page } from "playwright-core";
import { MadeUpCluster } from "./cluster.ts";
import { Feed } from "./feed.ts";
import { Renderers } from "./renderers.ts";

/** The number of updates in an hour, at one per second from a constantly busy cluster. */
const HOUR = 3600;
const MINUTE = 60;
const OPENED = 5;
const UPDATES = 50;
const CHANGED_EACH = 5;
const DECIDED_EACH = 2;
const DECISIONS_AT_FIRST = 1000;
const LIMIT_MS = 120_000;
const MIB = 1024 ** 2;

const { values } = parseArgs({
  options: { hosts: { type: "string", default: "50" }, vms: { type: "string", default: "2000" } },
});
const size = { hosts: Number(values.hosts), vms: Number(values.vms) };
const cluster = new MadeUpCluster(size);
let { status } = cluster;
const feed = new Feed({ session: { session: null, isNeeded: false }, drills: [], "config/log": [] }, () => [
  ["hello", { version: "bench" }],
  ["machines", cluster.machines],
  ["decisions", cluster.decide(DECISIONS_AT_FIRST, Date.now())],
  ["status", status],
]);
const url = await feed.listen();
// A real node sends a status every second too. Without it the page would reopen its stream.
const pulse = setInterval(() => void feed.send("status", status).catch(() => undefined), 1000);
const browser = await chromium.launch({
  executablePath: "/usr/bin/chromium",
  args: ["--disable-background-networking", "--disable-component-update", "--disable-sync"],
});
try {
  process.stdout.write(
    `${size.hosts} hosts, ${size.vms} VMs; ${browser.version()}; load ${loadavg()[0]?.toFixed(1)} on ${availableParallelism()} cores\n`,
  );
  const opened = [];
  for (let count = 0; count < OPENED; count += 1) {
    const page = await browser.newPage({ viewport: { width: 1440, height: 900 } });
    opened.push(await openingOf(page));
    await page.close();
  }
  send(
    "first paint",
    opened.map(({ paintMs }) => paintMs),
    "ms",
  );
  send(
    "all hosts and VMs shown",
    opened.map(({ allMs }) => allMs),
    "ms",
  );
  send(
    "processor time of the page for that",
    opened.map((each) => each.workMs),
    "ms",
  );
  const page = await browser.newPage({ viewport: { width: 1440, height: 900 } });
  await openingOf(page);
  const session = await workMeter(page);
  const before = await heapMib(session);
  const worked = await workMs(session);
  const renderers = await Renderers.of(browser);
  const changes = await updates(page, renderers);
  send(
    "a change until it is on the screen",
    changes.map(({ ms }) => ms),
    "ms",
  );
  send(
    "the same without waiting for a processor",
    changes.map(({ ms, waitedMs }) => ms - waitedMs),
    "ms",
  );
  const each = ((await workMs(session)) - worked) / UPDATES;
  process.stdout.write(`processor time of the page for each: ${each.toFixed(0)} ms\n`);
  await page.goto(`${url}#page=vms&sort=-memory`);
  await page.getByRole("table").waitFor();
  const workedBefore = await workMs(session);
  const inTable = await updates(page, renderers);
  send(
    "a change in the sorted table of VMs",
    inTable.map(({ ms }) => ms),
    "ms",
  );
  const eachInTable = ((await workMs(session)) - workedBefore) / UPDATES;
  process.stdout.write(`processor time of the page for each: ${eachInTable.toFixed(0)} ms\n`);
  await page.goto(`${url}#`);
  const startMs = performance.now();
  for (let second = 1; second <= HOUR; second += 1) {
    await live(second);
    if (second % MINUTE === 0) await shown(page, 1, second);
  }
  const tookS = (performance.now() - startMs) / 1000;
  process.stdout.write(
    `an hour of events in ${tookS.toFixed(0)} s: ${(HOUR / tookS).toFixed(0)} times as fast\n`,
  );
  process.stdout.write(
    `JavaScript's heap: ${before.toFixed(1)} MiB before, ${(await heapMib(session)).toFixed(1)} MiB after it\n`,
  );
  process.stdout.write(`the page's process, all of it: ${renderers.mib.toFixed(0)} MiB\n`);
} finally {
  clearInterval(pulse);
  await browser.close();
  feed.close();
}

function send(what: string, samples: readonly number[], unit: string): void {
  const sorted = samples.toSorted((left, right) => left - right);
  const at = (share: number) => Math.round(sorted[Math.ceil(share * sorted.length) - 1] ?? Number.NaN);
  process.stdout.write(
    `${what}: median ${at(0.5)} ${unit}, p99 ${at(0.99)} ${unit}, longest ${at(1)} ${unit} (n ${sorted.length})\n`,
  );
}

interface Opening {
  paintMs: number;
  allMs: number;
  workMs: number;
}

async function openingOf(page: Page): Promise<Opening> {
  page.setDefaultTimeout(LIMIT_MS);
  const session = await workMeter(page);
  await page.goto(url);
  const seen = await page.evaluate(async ({ hosts }) => {
    const frame = () => new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)));
    while (document.querySelectorAll(".host").length < hosts) await frame();
    await frame();
    const allMs = performance.now();
    const paint = performance.getEntriesByName("first-contentful-paint")[0];
    return { paintMs: paint?.startTime ?? Number.NaN, allMs };
  }, size);
  return { ...seen, workMs: await workMs(session) };
}

/** Measures the CPU time of the page's thread, which is independent of other load on the computer. */
async function workMeter(page: Page): Promise<CDPSession> {
  const session = await page.context().newCDPSession(page);
  await session.send("Performance.enable", { timeDomain: "threadTicks" });
  return session;
}

async function workMs(session: CDPSession): Promise<number> {
  const { metrics } = await session.send("Performance.getMetrics");
  return 1000 * (metrics.find(({ name }) => name === "TaskDuration")?.value ?? Number.NaN);
}

interface Change {
  ms: number;
  /** The part of that time in which other threads occupied all CPUs. */
  waitedMs: number;
}

/** Measures from the feed's write to the frame that shows it, by a clock that both processes share. */
async function updates(page: Page, renderers: Renderers): Promise<Change[]> {
  const samples: Change[] = [];
  for (let number = 0; number < UPDATES; number += 1) {
    const seen = shown(page, 2, number);
    await new Promise((resolve) => setTimeout(resolve, 50));
    const waited = renderers.waits();
    const sentMs = performance.timeOrigin + performance.now();
    await feed.send("machines-changed", cluster.change(CHANGED_EACH, (100 + number) * 1024));
    await sendMarker(`Change 2.${number}.`);
    samples.push({ ms: (await seen) - sentMs, waitedMs: waited() });
  }
  return samples;
}

function shown(page: Page, round: number, number: number): Promise<number> {
  return page.evaluate(async (text) => {
    const frame = () => new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)));
    while (document.querySelector(".bar strong")?.textContent !== text) await frame();
    return performance.timeOrigin + performance.now();
  }, `Change ${round}.${number}.`);
}

async function live(second: number): Promise<void> {
  await feed.send("machines-changed", cluster.change(CHANGED_EACH, 1024 * (1 + (second % 64))));
  await feed.send("decisions", cluster.decide(DECIDED_EACH, Date.now()));
  await sendMarker(`Change 1.${second}.`);
}

/** The cluster's name is on every page, so it marks the frame that shows an update. */
async function sendMarker(marker: string): Promise<void> {
  status = { ...cluster.status, cluster: marker };
  await feed.send("status", status);
}

async function heapMib(session: CDPSession): Promise<number> {
  await session.send("HeapProfiler.collectGarbage");
  const { usedSize } = await session.send("Runtime.getHeapUsage");
  return usedSize / MIB;
}
