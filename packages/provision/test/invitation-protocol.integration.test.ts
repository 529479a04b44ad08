import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { afterEach, expect, it } from "vitest";
import { InviteeMessageSchema, readMessages, send, keepAlive } from "../src/invite/protocol.ts";

const EVERY_MS = 20;
const open: { destroy(): void }[] = [];

afterEach(() => {
  for (const socket of open.splice(0)) socket.destroy();
});

async function connected(): Promise<{ here: Socket; there: Socket }> {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const bound = server.address();
  const here = connect(typeof bound === "object" && bound !== null ? bound.port : 0, "127.0.0.1");
  const [there] = (await once(server, "connection")) as [Socket];
  server.close();
  open.push(here, there);
  return { here, there };
}

it("a connection is closed when the peer stops sending keep-alives", async () => {
  const { here, there } = await connected();
  keepAlive(here, EVERY_MS);
  send(there, { secret: "a" });
  const lines = readMessages(here, InviteeMessageSchema);
  expect((await lines.next()).value).toEqual({ secret: "a" });
  expect((await lines.next()).done).toBe(true);
  expect(here.destroyed).toBe(true);
});

it("an idle connection stays open while both sides send keep-alives", async () => {
  const { here, there } = await connected();
  keepAlive(here, EVERY_MS);
  keepAlive(there, EVERY_MS);
  const lines = readMessages(here, InviteeMessageSchema);
  const next = lines.next();
  // This waits for more keep-alives than may be missed.
  while (here.bytesRead < 8) await once(here, "readable");
  send(there, { secret: "b" });
  expect((await next).value).toEqual({ secret: "b" });
});
