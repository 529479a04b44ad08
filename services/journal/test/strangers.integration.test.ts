/** Malformed requests to the console, as bytes on a connection, so that they also reach the handling of WebSockets. */
import { connect } from "node:net";
import { malformed } from "@quorate/testing/malformed";
import * as fc from "fast-check";
import { afterAll, beforeAll, expect, it } from "vitest";
import { startScreenSite } from "./screen-site.ts";

let site: Awaited<ReturnType<typeof startScreenSite>>;
let cookie: string;

beforeAll(async () => {
  site = await startScreenSite();
  const answer = await send(login("operator"));
  cookie = /^set-cookie: ([^;]+)/im.exec(answer)?.[1] ?? "";
});
afterAll(() => site.remove());

function request(line: string, headers: readonly string[], body = ""): string {
  const content = body === "" ? [] : ["Content-Type: application/json", `Content-Length: ${body.length}`];
  return [`${line} HTTP/1.1`, "Host: localhost", ...headers, ...content, "", body].join("\r\n");
}

const login = (secret: string) => request("POST /api/v1/session", [], JSON.stringify({ secret }));
const screen = (credential: string) =>
  request("GET /api/v1/vm/screen?name=web", [
    ...["Connection: Upgrade", "Upgrade: websocket", "Origin: http://localhost"],
    ...["Sec-WebSocket-Version: 13", `Sec-WebSocket-Key: ${"A".repeat(22)}==`, credential],
  ]);

/** Returns the first part of the answer. If the server waits for more instead, the request is ended. */
function send(bytes: Buffer | string, isComplete = true): Promise<string> {
  const socket = connect(Number(new URL(site.origin).port), "127.0.0.1").on("error", () => undefined);
  socket.write(bytes);
  const timer = isComplete ? undefined : setTimeout(() => socket.end(), 20);
  return new Promise<string>((resolve) => {
    socket.once("data", (data) => resolve(data.toString("latin1"))).once("close", () => resolve(""));
  }).finally(() => {
    clearTimeout(timer);
    socket.resetAndDestroy();
  });
}

it("no malformed request logs in, opens a screen or causes an internal error, and a valid one still works", async () => {
  const wrongCookie = `Cookie: ${cookie.slice(0, -20)}${"A".repeat(20)}`;
  const requests = malformed(
    login("a-wrong-secret"),
    screen(wrongCookie),
    screen("Authorization: Bearer a-wrong-secret"),
    request("GET /api/v1/session", [wrongCookie]),
    request("DELETE /api/v1/session", [wrongCookie]),
    request("GET /%2e%2e/assets/%2e%2e%2fauthkey", []),
  );
  const isRefused = fc.property(requests, async (bytes) => {
    const answer = await send(bytes, false);
    expect(answer).not.toMatch(/^HTTP\/1.1 (101|500)|^set-cookie: [^=]+=[^;]|"role"|kkkkkkkk/im);
  });
  await fc.assert(isRefused, { numRuns: 400 });
  expect(site.display.isOpen).toBe(false);
  expect(await send(screen(`Cookie: ${cookie}`))).toMatch(/^HTTP\/1.1 101/);
});
