import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { until } from "@quorate/testing";
import { malformed } from "@quorate/testing/malformed";
import * as fc from "fast-check";
import { pino } from "pino";
import { describe, expect, it, onTestFinished } from "vitest";
import {
  BoottimeJumpDetector,
  bootId,
  type HealthAnswer,
  Metrics,
  monotonicUs,
  serveHealth,
} from "../src/index.ts";
import { RateLimit } from "../src/telemetry/logger.ts";
import { freePort } from "./free-port.ts";

/** Serves membership's health on a port, and collects the log. */
function serve(port: number, readiness: () => HealthAnswer = () => ({ ok: true, message: "" })) {
  const log: { code?: string }[] = [];
  const logger = pino({}, { write: (line) => void log.push(JSON.parse(line) as { code?: string }) });
  const context = { service: "membership", healthBase: port - 1, logger } as const;
  const health = serveHealth(context, { metrics: new Metrics("membership", 2), readiness, delayMs: 0 });
  onTestFinished(() => health.close());
  const get = async (path: string) => {
    const response = await fetch(`http://127.0.0.1:${port}${path}`);
    return [response.status, await response.text()];
  };
  return { health, log, get };
}

async function occupy(port: number) {
  const other = createServer().listen(port, "127.0.0.1");
  onTestFinished(() => void other.close());
  await once(other, "listening");
  return other;
}

describe("a service's health port", () => {
  it("serves the four endpoints, with 503 and a reason if the service is not ready", async () => {
    let ok = false;
    const { health, get } = serve(await freePort(), () => ({ ok, message: ok ? "serving" : "no bus" }));
    await health.opened;
    expect(await get("/livez")).toEqual([200, '{"ok":true,"message":"the loop answers"}']);
    expect(await get("/readyz")).toEqual([503, '{"ok":false,"message":"no bus"}']);
    ok = true;
    expect(await get("/readyz")).toEqual([200, '{"ok":true,"message":"serving"}']);
    expect(await get("/version")).toEqual([
      200,
      expect.stringMatching(/^{"service":"membership","version":/),
    ]);
    expect(await get("/metrics")).toEqual([200, expect.stringContaining("process_resident_memory_bytes{")]);
  });

  it("answers a failed readiness check with an error, and keeps serving", async () => {
    const { health, get } = serve(await freePort(), () => {
      throw new Error("a bug");
    });
    await health.opened;
    expect((await get("/readyz"))[0]).toBe(500);
    expect((await get("/livez"))[0]).toBe(200);
  });

  it("handles only the first of many pipelined requests", async () => {
    const port = await freePort();
    let checks = 0;
    const { health, get } = serve(port, () => ({ ok: true, message: `check ${(checks += 1)}` }));
    await health.opened;
    const client = connect(port, "127.0.0.1").on("error", () => undefined);
    client.resume().end("GET /readyz HTTP/1.1\r\nHost: localhost\r\n\r\n".repeat(100));
    await until("the end of the connection", () => client.closed);
    expect(await get("/readyz")).toEqual([200, '{"ok":true,"message":"check 2"}']);
  });

  it("keeps a connection for the console, unless it pipelines its requests", async () => {
    const context = {
      service: "membership",
      healthBase: (await freePort()) - 1,
      logger: pino({ enabled: false }),
    } as const;
    const health = serveHealth(context, {
      ...{ metrics: new Metrics("membership", 2), readiness: () => ({ ok: true, message: "" }), delayMs: 0 },
      extend: (server) =>
        void server.get("/stream", (_request, reply) => void reply.hijack().raw.write("open")),
    });
    onTestFinished(() => health.close());
    const client = connect((await health.opened) ?? 0, "127.0.0.1").on("error", () => undefined);
    for (const path of ["/livez", "/livez", "/stream"]) {
      client.write(`GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`);
      expect(String(await once(client, "data"))).toContain("200 OK");
    }
    client.write("GET /stream HTTP/1.1\r\nHost: localhost\r\n\r\n");
    await until("the end of the connection", () => client.closed);
  });

  it("answers while somebody holds ten times its limit of connections", async () => {
    const port = await freePort();
    const { health, get } = serve(port);
    await health.opened;
    const held: Socket[] = [];
    onTestFinished(() => held.forEach((socket) => socket.destroy()));
    for (let count = 0; count < 1280; count += 1) {
      const socket = connect(port, "127.0.0.1").on("error", () => undefined);
      held.push(socket.resume());
      await once(socket, "connect");
    }
    expect((await get("/readyz"))[0]).toBe(200);
    await expect.poll(() => held.filter(({ closed }) => !closed).length).toBeLessThanOrEqual(128);
  });

  it("reads no large body", async () => {
    const { health } = serve(await freePort());
    const url = `http://127.0.0.1:${await health.opened}/livez`;
    expect((await fetch(url, { method: "POST", body: "x".repeat(2000) })).status).toBe(413);
  });

  it("ends the connection of a malformed request, logs nothing, and keeps serving", async () => {
    const port = await freePort();
    const { health, log, get } = serve(port);
    await health.opened;
    const requests = malformed(
      "GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n",
      "GET /livez HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n",
      "POST /%7e HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n",
    );
    const isEnded = fc.property(requests, async (bytes) => {
      const client = connect(port, "127.0.0.1").on("error", () => undefined);
      await new Promise((resolve) => client.resume().end(bytes).once("close", resolve));
    });
    await fc.assert(isEnded, { numRuns: 300 });
    expect([log, (await get("/livez"))[0]]).toEqual([[], 200]);
  });

  it("is reported while another program has it, and opened once that lets go", async () => {
    const port = await freePort();
    const other = await occupy(port);
    const { health, log, get } = serve(port);
    await until("the warning", () => log.length > 0);
    expect(log).toMatchObject([{ code: "PORT_TAKEN", port, hint: expect.stringContaining("ss -ltnp") }]);
    other.close();
    expect(await health.opened).toBe(port);
    expect((await get("/livez"))[0]).toBe(200);
  });

  it("does not hold up a stop while it is taken", async () => {
    const port = await freePort();
    await occupy(port);
    const { health, log } = serve(port);
    await until("the warning", () => log.length > 0);
    await health.close();
    expect(await health.opened).toBeNull();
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
