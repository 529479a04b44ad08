import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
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

  it("by HTTP fails at its timeout if the server only accepts the connection", async () => {
    const timeout = new AbortController();
    const port = await listen((socket) => socket.once("data", () => timeout.abort()));
    expect(await http(port, timeout.signal)).toEqual(answered("no answer"));
  });
});
