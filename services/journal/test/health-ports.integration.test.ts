import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { queryHealth, createLogger, healthOf, Metrics, serveHealth } from "@quorate/runtime";
import { afterAll, afterEach, describe, expect, it } from "vitest";
import { type HealthServer, startHealthServer } from "../src/health/server.ts";

const runDir = mkdtempSync(join(tmpdir(), "quorate-ports-"));
afterAll(() => rmSync(runDir, { recursive: true }));
const open: HealthServer[] = [];
afterEach(async () => {
  await Promise.all(open.splice(0).map((server) => server.close()));
});

const metrics = new Metrics("membership", 2);

describe("a service's health port", () => {
  it("serves the four endpoints, with 503 and a reason if the service is not ready or not running", async () => {
    const service = "membership";
    const server = await startHealthServer({ service, port: 0, health: () => queryHealth(runDir, service) });
    open.push(server);
    const get = async (path: string) => {
      const response = await fetch(`http://127.0.0.1:${server.port}${path}`);
      return [response.status, await response.text()];
    };
    for (const path of ["/livez", "/readyz", "/metrics", "/version"])
      expect(await get(path)).toEqual([503, '{"ok":false,"message":"membership: it does not run."}']);
    let ok = false;
    const healthSocket = await serveHealth(
      { service, runDir, logger: createLogger({ service, node: 2 }) },
      { metrics, readiness: () => ({ ok, message: ok ? "serving" : "the bus is away" }) },
    );
    expect(await get("/livez")).toEqual([200, '{"ok":true,"message":"the loop answers"}']);
    expect(await get("/readyz")).toEqual([503, '{"ok":false,"message":"the bus is away"}']);
    ok = true;
    expect(await get("/readyz")).toEqual([200, '{"ok":true,"message":"serving"}']);
    expect(await get("/version")).toEqual([
      200,
      expect.stringMatching(/^{"service":"membership","version":/),
    ]);
    expect(await get("/metrics")).toEqual([200, expect.stringContaining("process_resident_memory_bytes{")]);
    healthSocket.close();
  });

  it("is named in the error, with a remedy, if it is taken", async () => {
    const health = () => healthOf({ metrics, readiness: () => ({ ok: true, message: "" }) });
    const first = await startHealthServer({ service: "journal", port: 0, health });
    open.push(first);
    await expect(startHealthServer({ service: "journal", port: first.port, health })).rejects.toMatchObject({
      code: "PORT_TAKEN",
      message: expect.stringContaining(String(first.port)),
      hint: expect.stringContaining("ss -ltnp"),
    });
  });
});
