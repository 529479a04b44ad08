/** The console as a client reaches it on a cluster address: through the listener's process. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { Agent, request, type RequestOptions } from "node:https";
import { createConnection } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { connect } from "node:tls";
import { createClusterCertificate, createLogger, KEY_FILES, writeRunFileSync } from "@quorate/runtime";
import { freePort } from "@quorate/runtime/test/free-port";
import { mentioning, SEED, until } from "@quorate/testing";
import * as fc from "fast-check";
import { beforeAll, expect, it, vi } from "vitest";
import { WebSocket } from "ws";
import { AddressListener } from "../src/address-listener.ts";
import { CLIENT_HEADER } from "../src/listener-order.ts";
import { startScreenSite } from "./screen-site.ts";

const host = "127.0.0.1";
const { caPem: ca, certificatePem, keyPem } = createClusterCertificate("cluster", [host]);
const JSON_BODY = { "content-type": "application/json" };

let site: Awaited<ReturnType<typeof startScreenSite>>;
let port: number;

async function ask(path: string, options: RequestOptions = {}, body = "") {
  const sent = request({ host, port, ca, path: `/api/v1${path}`, agent: false, ...options }).end(body);
  const [answer] = (await once(sent, "response")) as [IncomingMessage];
  const { statusCode: status, headers, socket } = answer;
  return { status, headers, socket, body: await text(answer) };
}

const login = (secret: string, options: { localAddress?: string; headers?: Record<string, string> } = {}) =>
  ask(
    "/session",
    { method: "POST", ...options, headers: { ...JSON_BODY, ...options.headers } },
    JSON.stringify({ secret }),
  );

beforeAll(async () => {
  [site, port] = await Promise.all([startScreenSite(), freePort()]);
  const { directory } = site;
  writeFileSync(join(directory, KEY_FILES.certificate), certificatePem);
  writeFileSync(join(directory, KEY_FILES.key), keyPem);
  writeRunFileSync(join(directory, "console.json"), { port, addresses: [host] }, 0o600);
  const logger = createLogger({ service: "journal", node: 4, level: "error" });
  const listener = new AddressListener({ runDir: directory, keysDir: directory }, site.loader, logger);
  listener.reconcile();
  await vi.waitFor(() => ask("/session"), { timeout: 20_000 });
  return () => listener.close().then(site.remove);
}, 60_000);

it("needs a login, and records the client's real address whatever it claims", async () => {
  expect(await ask("/config")).toMatchObject({ status: 403 });
  const { headers } = await login("viewer", {
    localAddress: "127.0.0.7",
    headers: { [CLIENT_HEADER]: "10.0.0.1" },
  });
  expect(headers["set-cookie"]).toEqual([mentioning("Secure")]);
  expect(site.recorded.at(-1)).toMatchObject({ code: "CONSOLE_LOGIN", facts: { from: "127.0.0.7" } });
});

it("passes on the refusal of a body that is too large, or that comes without a login", async () => {
  for (let round = 0; round < 20; round += 1)
    expect(await login("x".repeat(4000))).toMatchObject({ status: 413 });
  expect(await ask("/actions", { method: "POST", headers: JSON_BODY }, " ".repeat(20_000))).toMatchObject({
    status: 403,
  });
});

it("carries a VM's screen in both directions, and its refusal", async () => {
  const open = async (role: string) => {
    const cookie = (await login(role)).headers["set-cookie"]?.[0]?.split(";")[0] ?? "";
    return new WebSocket(`wss://${host}:${port}/api/v1/vm/screen?name=web`, { ca, headers: { cookie } });
  };
  expect(await once(await open("viewer"), "error")).toMatchObject([{ message: mentioning("403") }]);
  const screen = await open("vm-operator");
  let received = "";
  screen.on("message", (data: Buffer) => (received += data.toString()));
  await until("the display greets", () => received === "RFB ");
  screen.send(Buffer.from("keys"));
  await until("the echo", () => received === "RFB keys");
  screen.terminate();
  await until("the display is closed", () => !site.display.isOpen);
});

it("keeps a token's connection during a flood from its own address", async () => {
  const headers = { authorization: "Bearer viewer" };
  const [user, stranger] = await Promise.all([
    ask("/unknown", { agent: new Agent({ keepAlive: true }), headers }),
    ask("/unknown", { agent: new Agent({ keepAlive: true }) }),
  ]);
  expect([user.status, stranger.status]).toEqual([404, 403]);
  const flood = Array.from({ length: 200 }, () =>
    createConnection(port, host)
      .on("error", () => {})
      .resume(),
  );
  await until("the oldest stranger is dropped", () => stranger.socket.closed);
  expect(user.socket.closed).toBe(false);
  for (const socket of [...flood, user.socket]) socket.destroy();
});

it("keeps an operator's connection, and opens its stream, while a viewer holds all that it can", async () => {
  const keep = (token: string, path: string) =>
    new Promise<IncomingMessage>((resolve, reject) => {
      const [agent, headers] = [new Agent({ keepAlive: true }), { authorization: `Bearer ${token}` }];
      request({ host, port, ca, agent, headers, path: `/api/v1${path}` }, resolve)
        .on("error", reject)
        .end();
    });
  const viewers: IncomingMessage[] = [];
  const before = await keep("operator", "/stream");
  for (let count = 0; count < 33; count += 1) viewers.push(await keep("viewer", "/stream"));
  expect(viewers.filter(({ statusCode }) => statusCode === 200)).toHaveLength(32);
  const during = await keep("operator", "/stream");
  expect(during.statusCode).toBe(200);
  const oldest = viewers[0]?.on("error", () => {}).resume();
  viewers.push(...(await Promise.all(Array.from({ length: 100 }, () => keep("viewer", "/unknown")))));
  await until("the viewer's oldest connection is dropped", () => oldest?.destroyed === true);
  expect([before.socket.closed, during.socket.closed]).toEqual([false, false]);
  for (const answer of [before, during, ...viewers]) answer.destroy();
});

it("opens a user's stream while root, without a login, holds all of its own", async () => {
  const local = await Promise.all(Array.from({ length: 33 }, () => fetch(`${site.origin}/api/v1/stream`)));
  expect(local.filter(({ ok }) => ok)).toHaveLength(32);
  const sent = request({
    host,
    port,
    ca,
    path: "/api/v1/stream",
    headers: { authorization: "Bearer viewer" },
  }).end();
  const [answer] = (await once(sent, "response")) as [IncomingMessage];
  expect(String(await once(answer, "data"))).toContain("retry");
  answer.destroy();
  for (const { body } of local) await body?.cancel();
});

it("survives malformed requests, and lets none of them in", { timeout: 60_000 }, async () => {
  const valid = [
    "GET /api/v1/config HTTP/1.1\r\nHost: a\r\nCookie: a=b\r\n\r\nGET /api/v1/config HTTP/1.1\r\nHost: a\r\n\r\n",
    "GET /api/v1/vm/screen?name=web HTTP/1.1\r\nHost: a\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n",
    "POST /api/v1/actions HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n",
  ];
  const edits = [fc.constantFrom(...valid), fc.nat(110), fc.nat(6), fc.uint8Array({ maxLength: 6 })] as const;
  const property = fc.property(...edits, async (sent, at, removed, added) => {
    const socket = connect({ host, port, ca }).on("error", () => {});
    socket.end(Buffer.concat([Buffer.from(sent.slice(0, at)), added, Buffer.from(sent.slice(at + removed))]));
    expect(await text(socket).catch(() => "")).not.toContain("cluster_name");
  });
  await fc.assert(property, { seed: SEED, numRuns: 300 });
  // Nothing restarts the listener here, so it is the same process.
  expect(await ask("/session")).toMatchObject({ status: 200 });
});
