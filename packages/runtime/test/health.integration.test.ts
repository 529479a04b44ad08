import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import {
  queryHealth,
  BoottimeJumpDetector,
  bootId,
  createLogger,
  Metrics,
  monotonicUs,
  serveHealth,
} from "../src/index.ts";
import { RateLimit } from "../src/telemetry/logger.ts";

describe("a service's health", () => {
  let runDir: string;
  beforeEach(() => {
    runDir = mkdtempSync(join(tmpdir(), "quorate-health-"));
  });
  afterEach(() => rmSync(runDir, { recursive: true }));

  it("is read from its socket, which a successor takes over from a killed process", async () => {
    const logger = createLogger({ service: "membership", node: 2 });
    const context = { service: "membership", runDir, logger } as const;
    const metrics = new Metrics("membership", 2);
    let ok = false;
    const readiness = () => ({ ok, message: "the bus is away" });
    const killed = await serveHealth(context, { metrics, readiness: () => ({ ok: true, message: "" }) });
    const successor = await serveHealth(context, { metrics, readiness });
    expect(await queryHealth(runDir, "membership")).toMatchObject({
      readiness: { ok: false, message: "the bus is away" },
      runtime: process.version,
      metrics: expect.stringContaining("process_resident_memory_bytes"),
    });
    ok = true;
    expect((await queryHealth(runDir, "membership")).readiness.ok).toBe(true);
    for (const server of [killed, successor]) server.close();
  });

  it("is reported as not running if nothing listens", async () => {
    await expect(queryHealth(runDir, "journal")).rejects.toThrow("journal: it does not run.");
  });
});

describe("metrics", () => {
  it("use the Prometheus text format, with labels and help texts escaped", () => {
    const metrics = new Metrics("membership", 2);
    metrics.counter("quorate_datagrams_total", "Datagrams", ["result"]).inc({ result: 'a"b\\c\nd' });
    metrics.gauge("quorate_term", "The term\nof this node").set(7);
    const text = metrics.text();
    expect(text).toContain(
      'quorate_datagrams_total{result="a\\"b\\\\c\\nd",service="membership",node="2"} 1\n',
    );
    expect(text).toContain(
      '# HELP quorate_term The term\\nof this node\n# TYPE quorate_term gauge\nquorate_term{service="membership",node="2"} 7\n',
    );
  });

  it("export every _total as a counter, and collect its current value on each scrape", () => {
    const metrics = new Metrics("membership", 2);
    let lost = 3;
    metrics.total("quorate_lost_total", "Lost", ["what"], (report) => report({ what: "frames" }, lost));
    metrics.text();
    lost = 5;
    const text = metrics.text();
    expect(text).toContain('quorate_lost_total{what="frames",service="membership",node="2"} 5');
    const types = [...text.matchAll(/^# TYPE (\S+_total) (\S+)$/gm)].map(([, , type]) => type);
    expect(types).toEqual(["counter", "counter", "counter"]);
  });

  it("count an observation in every bucket whose limit it does not exceed", () => {
    const metrics = new Metrics("s", 2);
    const took = metrics.histogram("took_seconds", "Took", [0.1, 1]);
    for (const seconds of [0.05, 0.5, 5]) took.observe(seconds);
    const lines = metrics.text().match(/^took\S* \S+$/gm);
    expect(lines).toEqual([
      'took_seconds_bucket{le="0.1",service="s",node="2"} 1',
      'took_seconds_bucket{le="1",service="s",node="2"} 2',
      'took_seconds_bucket{le="+Inf",service="s",node="2"} 3',
      'took_seconds_sum{service="s",node="2"} 5.55',
      'took_seconds_count{service="s",node="2"} 3',
    ]);
  });
});

describe("clock", () => {
  it("counts whole microseconds and never goes back, and the boot has an id", () => {
    const first = monotonicUs();
    const second = monotonicUs();
    expect(Number.isSafeInteger(first)).toBe(true);
    expect(second).toBeGreaterThanOrEqual(first);
    expect(bootId()).toMatch(/^[0-9a-f]{16}$/);
  });

  it("reports no suspend of the kernel if there was none", () => {
    const detector = new BoottimeJumpDetector();
    for (let index = 0; index < 200; index++) expect(detector.check()).toBe(0);
  });

  it("RateLimit allows one call per interval and suppresses the rest", () => {
    const limit = new RateLimit(60_000);
    expect(limit.pass()).toBe(0);
    expect(limit.pass()).toBeNull();
    expect(limit.pass()).toBeNull();
  });
});
