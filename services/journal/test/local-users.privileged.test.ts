import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { createLogger, createLogin, Metrics, serveHealth } from "@quorate/runtime";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { startScreenSite } from "./screen-site.ts";

const NOBODY = 65_534;

let site: Awaited<ReturnType<typeof startScreenSite>>;
beforeAll(async () => {
  site = await startScreenSite();
});
afterAll(() => site.remove());

async function request(uid: number, url: string, ...options: string[]) {
  const args = ["-q", "-s", "-m", "20", "-w", "\n%{http_code}", ...options, url];
  const { stdout } = await promisify(execFile)("curl", args, { uid, gid: uid, cwd: "/", env: {} });
  const end = stdout.lastIndexOf("\n");
  return { code: Number(stdout.slice(end + 1)), text: stdout.slice(0, end) };
}

async function curl(uid: number, path: string, ...options: string[]) {
  const { code, text } = await request(uid, `${site.origin}/api/v1/${path}`, ...options);
  return { code, body: JSON.parse(text) as unknown };
}

it.each(["status", "vms", "config/log", "stream", "actions?action=arm", "unknown"])(
  "refuses %s to another user without a login",
  async (path) => {
    expect(await curl(NOBODY, path)).toMatchObject({ code: 403, body: { error: { code: "LOGIN_REFUSED" } } });
  },
);

it("tells root from another user, also when they ask at once and through IPv6 sockets", async () => {
  const mapped = ["--connect-to", "::[::ffff:127.0.0.1]:"];
  const asks = [0, NOBODY, 0, NOBODY].flatMap((uid) => [curl(uid, "status"), curl(uid, "status", ...mapped)]);
  expect((await Promise.all(asks)).map(({ code }) => code)).toEqual([200, 200, 403, 403, 200, 200, 403, 403]);
  expect((await curl(0, "session")).body).toEqual({ session: null, isNeeded: false });
  expect((await curl(NOBODY, "session")).body).toEqual({ session: null, isNeeded: true });
});

it("gives another user the verdict, and nothing with it", async () => {
  const verdict = expect.stringMatching(/^(?:OK|WARNING|CRITICAL|UNKNOWN)$/);
  expect(await curl(NOBODY, "verdict")).toEqual({ code: 200, body: { verdict } });
});

it("gives another user the health and the metrics on the console's port", async () => {
  const health = serveHealth(
    { service: "journal", healthBase: 0, logger: createLogger({ service: "journal", node: 4 }) },
    {
      metrics: new Metrics("journal", 4),
      readiness: () => ({ ok: true, message: "" }),
      extend: (server) => site.loader.mount(server, "loopback"),
      delayMs: 0,
    },
  );
  onTestFinished(() => health.close());
  const origin = `http://127.0.0.1:${await health.opened}`;
  const asks = ["livez", "metrics", "api/v1/status"].map((path) => request(NOBODY, `${origin}/${path}`));
  expect((await Promise.all(asks)).map(({ code }) => code)).toEqual([200, 200, 403]);
});

it("admits another user with a token or by a login link", async () => {
  expect((await curl(NOBODY, "status", "-H", "Authorization: Bearer viewer")).code).toBe(200);
  const { secret } = createLogin(site.directory, "anna");
  const { headers } = await fetch(`${site.origin}/api/v1/session`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ secret }),
  });
  const cookie = headers.get("set-cookie")?.split(";")[0];
  expect((await curl(NOBODY, "status", "-H", `Cookie: ${cookie}`)).code).toBe(200);
});

it("does not take the clients of root's reverse proxy for root", async () => {
  expect((await curl(0, "status", "-H", "X-Forwarded-For: 127.0.0.1")).code).toBe(403);
});
