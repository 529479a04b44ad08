import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { malformed } from "@quorate/testing/malformed";
import * as fc from "fast-check";
import { afterEach, describe, expect, it } from "vitest";
import { probeNetwork } from "../../src/vm/guest-probe.ts";

let server: Server;

async function listen(serve: (socket: Socket) => void): Promise<number> {
  server = createServer((socket) => serve(socket.on("error", () => socket.destroy()))).listen(0, "127.0.0.1");
  await once(server, "listening");
  return (server.address() as AddressInfo).port;
}

const answering = (text: string) => listen((socket) => socket.once("data", () => socket.write(text)));
const http = (port: number, signal?: AbortSignal) =>
  probeNetwork({ kind: "http", url: `http://127.0.0.1:${port}/health` }, signal);

const answered = (text: string) => ({ failure: expect.stringContaining(text), isUnreachable: false });

afterEach(() => void server.close());

describe("a probe", () => {
  it("by TCP passes only while the port accepts connections", async () => {
    const probe = { kind: "tcp", host: "127.0.0.1", port: await listen(() => undefined) } as const;
    expect(await probeNetwork(probe)).toEqual({ failure: null });
    server.close();
    expect(await probeNetwork(probe)).toEqual(answered("refused"));
  });

  it("that makes no connection in time finds the guest unreachable", async () => {
    expect(await http(await answering(""), AbortSignal.abort())).toMatchObject({ isUnreachable: true });
  });

  it.each([200, 204, 302])(
    "by HTTP passes with the status %i, without waiting for a body",
    async (status) => {
      const head = `HTTP/1.1 ${status} X\r\nLocation: /gone\r\nContent-Length: 999999999\r\n\r\n`;
      expect(await http(await answering(head))).toEqual({ failure: null });
    },
  );

  it.each([404, 503])("by HTTP fails with the status %i", async (status) => {
    expect(await http(await answering(`HTTP/1.1 ${status} X\r\n\r\n`))).toEqual({
      failure: expect.stringContaining(String(status)),
    });
  });

  it.each(["SSH-2.0-x\r\n", "HTTP/1.1 101 X\r\nConnection: upgrade\r\nUpgrade: y\r\n\r\n"])(
    "by HTTP fails with the answer %j",
    async (text) => {
      expect(await http(await answering(text))).toMatchObject({ failure: expect.any(String) });
    },
  );

  it("gives a short verdict on any malformed answer, and passes the next valid one", async () => {
    const valid = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n0\r\n\r\n";
    let answer: Buffer | string = "";
    const port = await listen((socket) => socket.once("data", () => socket.end(answer)));
    const tlsHello = Buffer.from(`160303002a020000260303${"00".repeat(32)}00130100`, "hex");
    const answers = malformed(valid, "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 503 No\r\n\r\n", tlsHello);
    const isShort = fc.property(answers, fc.constantFrom("http", "https"), async (bytes, scheme) => {
      answer = bytes;
      const { failure, exemption } = await probeNetwork({
        kind: "http",
        url: `${scheme}://127.0.0.1:${port}/`,
      });
      if (failure !== null || scheme === "https") expect(failure).toMatch(/^[ -~]{1,120}$/);
      expect(exemption).toBeUndefined();
    });
    await fc.assert(isShort, { numRuns: 200 });
    answer = valid;
    expect(await http(port)).toEqual({ failure: null });
  });

  it("by HTTP fails at its timeout if the server only accepts the connection", async () => {
    const timeout = new AbortController();
    const port = await listen((socket) => socket.once("data", () => timeout.abort()));
    expect(await http(port, timeout.signal)).toEqual(answered("no answer"));
  });
});
