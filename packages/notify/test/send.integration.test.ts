import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer, type IncomingHttpHeaders, type RequestListener, type Server } from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { temporaryDirectory, until } from "@quorate/testing";
import { afterAll, describe, expect, it, onTestFinished } from "vitest";
import { limitMsOf, send } from "../src/send.ts";
import { decodedHeader, HOSTILE, notificationAbout, receiverOf } from "./fixture.ts";

const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true }));
const message = notificationAbout(HOSTILE);

async function listen(
  answer: RequestListener = (_, response) => response.end(),
  server: Server = createServer(),
) {
  const requests: { url: string; headers: IncomingHttpHeaders; body: string }[] = [];
  server.on("request", (request, response) => {
    const parts: Buffer[] = [];
    request.on("data", (part: Buffer) => parts.push(part));
    request.on("end", () => {
      requests.push({ url: request.url ?? "", headers: request.headers, body: String(Buffer.concat(parts)) });
      answer(request, response);
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return { requests, server, address: `127.0.0.1:${(server.address() as AddressInfo).port}` };
}

async function posted(kind: string, path: string, lines: string[] = [], notification = message) {
  const { requests, address } = await listen();
  expect(await send(receiverOf(kind, `url: http://${address}${path}`, ...lines), notification)).toEqual({
    ok: true,
  });
  expect(requests).toHaveLength(1);
  return requests[0] ?? expect.unreachable();
}

function script(name: string, text: string): string {
  const path = join(directory, name);
  writeFileSync(path, `#!/bin/sh\ncd ${directory}\n${text}\n`, { mode: 0o700 });
  return path;
}

const saved = (name: string) => readFileSync(join(directory, name), "utf8");

describe("a name stays text", () => {
  it("in the title and the lines", () => {
    expect(message.text.split("\n")).toHaveLength(2);
    expect(message.title).not.toMatch(/\p{Cc}/u);
  });

  it("in the JSON of a webhook", async () => {
    const { headers, body, url } = await posted("webhook", "/hook?a=1", ["token: SECRET"]);
    expect({ url, ...headers }).toMatchObject({
      url: "/hook?a=1",
      authorization: "Bearer SECRET",
      "content-type": "application/json",
    });
    expect(JSON.parse(body)).toEqual({ ...message, vms: [HOSTILE] });
  });

  it("for Slack", async () => {
    const { text, mrkdwn } = JSON.parse((await posted("slack", "/services/x")).body);
    expect(mrkdwn).toBe(false);
    expect(text).toContain("&lt;!channel&gt; *a* _b_ &amp; ");
    expect(text).not.toMatch(/[<>]/);
  });

  it("for Telegram", async () => {
    const { url, body } = await posted("telegram", "/", ["token: 12:a-b", "chat_id: -100"]);
    expect(url).toBe("/bot12:a-b/sendMessage");
    expect(JSON.parse(body)).toEqual({
      chat_id: "-100",
      text: `${message.title}\n${message.text}`,
      link_preview_options: { is_disabled: true },
    });
  });

  it.each([HOSTILE, "=?UTF-8?B?QQ==?=", "db"])("for ntfy: %j", async (name) => {
    const notification = notificationAbout(name);
    const { headers, body } = await posted("ntfy", "/topic", [], notification);
    expect(decodedHeader(String(headers["title"]))).toBe(notification.title);
    expect([headers["priority"], headers["bcc"], body]).toEqual(["high", undefined, notification.text]);
  });

  it("in a mail, whose closing one is a reply", async () => {
    const sendmail = script("sendmail", 'echo "$@" > arguments; cat > mail');
    const receiver = receiverOf(
      "mail",
      "to: root, ops@example.org",
      "from: q@example.org",
      `sendmail: ${sendmail}`,
    );
    expect(await send(receiver, message)).toEqual({ ok: true });
    const [head = "", body = ""] = saved("mail").split("\n\n");
    expect(saved("arguments")).toBe("-i -f q@example.org root ops@example.org\n");
    expect(saved("mail")).toMatch(/^(?:[ -~]{0,76}\n)+$/);
    expect(head).not.toMatch(/^Bcc/m);
    expect(decodedHeader(/^Subject: (.*(?:\n .*)*)/m.exec(head)?.[1] ?? "")).toBe(message.title);
    expect(String(Buffer.from(body, "base64"))).toBe(`${message.text}\n`.replaceAll("\n", "\r\n"));
    await send(receiver, notificationAbout("db", "closing"));
    expect(saved("mail")).toContain(`In-Reply-To: ${/^Message-ID: (.*)/m.exec(head)?.[1]}\n`);
  });

  it("for a command, which gets nothing else of the environment", async () => {
    const program = script("page", 'printf "%s|" "$@" "$QUORATE_TITLE" "$VITEST" > seen; cat > input');
    expect(await send(receiverOf("command", `run: ${program} "a b"`), message)).toEqual({ ok: true });
    expect(saved("seen")).toBe(`a b|${message.title}||`);
    expect(JSON.parse(saved("input"))).toEqual(message);
  });
});

it.each([
  ["slack", []],
  ["telegram", ["token: 1:a", "chat_id: 1"]],
  ["ntfy", []],
])("a long message for %s is shortened, and keeps its id", async (kind, lines) => {
  const { body } = await posted(kind, "/topic", lines, notificationAbout("🙂&".repeat(200), "opening", 30));
  const text: string = kind === "ntfy" ? body : JSON.parse(body).text;
  expect(Buffer.byteLength(text)).toBeLessThan(4000);
  expect(text).toContain("Incident abc-2");
});

describe("a failure", () => {
  it.each([
    [429, { "retry-after": "30" }, "", { retryAfterMs: 30_000 }],
    [429, {}, '{"ok":false,"parameters":{"retry_after":7}}', { retryAfterMs: 7000 }],
    [503, { "retry-after": "Fri, 01 Jan 2100 00:00:00 GMT" }, "", { retryAfterMs: expect.any(Number) }],
    [404, {}, "no /SECRET here".repeat(100_000), {}],
    [302, { location: "/SECRET" }, "", {}],
  ])("with status %i is named without what the server says", async (status, headers, body, expected) => {
    const { address, requests } = await listen((_, response) =>
      response.writeHead(status, "SECRET", headers).end(body),
    );
    const outcome = await send(receiverOf("webhook", `url: http://${address}/SECRET`), message);
    expect(outcome).toMatchObject({
      ok: false,
      problem: expect.stringContaining(String(status)),
      ...expected,
    });
    expect(JSON.stringify(outcome)).not.toContain("SECRET");
    expect(requests).toHaveLength(1);
  });

  it("to answer or to connect is named without the address", async () => {
    const { address, server } = await listen(() => undefined);
    const receiver = receiverOf("webhook", `url: http://${address}/SECRET`);
    expect(await send(receiver, message, 200)).toEqual({
      ok: false,
      problem: "it did not answer within 0.2 s",
    });
    server.close();
    expect(await send(receiver, message)).toEqual({
      ok: false,
      problem: "the connection was refused (ECONNREFUSED)",
    });
  });

  it("follows from a certificate that is not trusted, unless ca_file has it", async () => {
    const [key, cert] = [join(directory, "key"), join(directory, "cert")];
    const request =
      "req -x509 -newkey ed25519 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.1".split(" ");
    execFileSync("openssl", [...request, "-keyout", key, "-out", cert], { stdio: "ignore" });
    const { address } = await listen(undefined, createTlsServer({ key: saved("key"), cert: saved("cert") }));
    const url = `url: https://${address}/`;
    expect(await send(receiverOf("webhook", url), message)).toMatchObject({
      problem: expect.stringContaining("certificate"),
    });
    expect(await send(receiverOf("webhook", url, `ca_file: ${cert}`), message)).toEqual({ ok: true });
  });

  it("of a command is named without its path or output", async () => {
    const path = script("SECRET", "echo SECRET; echo SECRET >&2; exit 3");
    const outcomes = [await send(receiverOf("command", `run: ${path}`), message)];
    for (const mode of [0o722, 0o600]) {
      chmodSync(path, mode);
      outcomes.push(await send(receiverOf("command", `run: ${path}`), message));
    }
    outcomes.push(await send(receiverOf("command", `run: ${path}-missing`), message));
    const problems = ["with 3", "can change it", "EACCES", "not installed"];
    expect(outcomes).toMatchObject(problems.map((text) => ({ problem: expect.stringContaining(text) })));
    expect(JSON.stringify(outcomes)).not.toContain("SECRET");
  });

  it("follows from a directory that others can write to, anywhere on the way to a command", async () => {
    const open = join(directory, "open");
    mkdirSync(join(open, "closed"), { recursive: true, mode: 0o755 });
    symlinkSync(script("safe", "exit 0"), join(open, "out"));
    symlinkSync("open/closed/deep", join(directory, "in"));
    symlinkSync("open/out", join(directory, "through"));
    const paths = [
      script("open/near", "exit 0"),
      script("open/closed/deep", "exit 0"),
      ...["open/out", "in", "through"].map((name) => join(directory, name)),
    ];
    const refused = { ok: false, problem: expect.stringContaining("can change it") };
    for (const [mode, expected] of [
      [0o777, refused],
      [0o775, refused],
      [0o1777, { ok: true }],
      [0o755, { ok: true }],
    ] as const) {
      chmodSync(open, mode);
      for (const path of paths)
        expect(await send(receiverOf("command", `run: ${path}`), message), path).toEqual(expected);
    }
  });

  it("gives a program more time for the next attempt, so that a slow one is not repeated without end", () => {
    const command = receiverOf("command", "run: /bin/true");
    expect([limitMsOf(command, false), limitMsOf(command, true)]).toEqual([30_000, 120_000]);
    expect(limitMsOf(receiverOf("webhook", "url: https://a.example"), true)).toBe(30_000);
  });

  it("of a command that hangs ends its children too", async () => {
    const path = script("hang", "sleep 100 & echo $! > child; wait");
    expect(await send(receiverOf("command", `run: ${path}`), message, 1500)).toMatchObject({ ok: false });
    const stat = `/proc/${saved("child").trim()}/cwd`;
    await until("the end of the child", () => !existsSync(stat));
  });
});
