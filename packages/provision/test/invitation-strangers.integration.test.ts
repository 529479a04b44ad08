/** Whatever others send to an invitation's port, the invited host gets in. */
import { once } from "node:events";
import { connect as connectTcp, type Socket } from "node:net";
import { connect } from "node:tls";
import { malformed } from "@quorate/testing/malformed";
import * as fc from "fast-check";
import { expect, it, onTestFinished } from "vitest";
import { createInvitation } from "../src/invite/listener.ts";
import { send } from "../src/invite/protocol.ts";
import { readTicket } from "../src/invite/ticket.ts";

const host = "127.0.0.1";

const closed = (socket: Socket) => new Promise((resolve) => socket.once("close", resolve));
const drained = <Kind extends Socket>(socket: Kind) => socket.on("error", () => undefined).resume();

async function invite() {
  const { ticket, invitee } = await createInvitation(host, 0, 60_000);
  const { port, secret } = readTicket(ticket);
  let isDecided = false;
  void invitee.finally(() => (isDecided = true)).catch(() => undefined);
  const secure = () => drained(connect({ host, port, rejectUnauthorized: false }));
  const expectToJoin = async () => {
    expect(isDecided).toBe(false);
    const socket = secure();
    send(socket, { secret: secret.toString("base64url") });
    // The limit for strangers does not apply to the output of a script.
    const stdout = "x".repeat(100_000);
    send(socket, { code: 0, stdout, stderr: "" });
    expect(await (await invitee).run("true")).toMatchObject({ stdout });
    socket.destroy();
  };
  return { secure, plain: () => drained(connectTcp(port, host)), expectToJoin };
}

it("admits no malformed message, inside TLS or outside, and still admits the invited host", async () => {
  const { secure, plain, expectToJoin } = await invite();
  const witness = { key: "A".repeat(44), port: 5409, address: null };
  const lines = [{ secret: "A".repeat(22), witness }, { code: 0, stdout: "", stderr: "" }, { secret: "" }];
  const input = malformed(...lines.map((line) => `${JSON.stringify(line)}\n`));
  const isClosed = fc.property(input, fc.boolean(), async (bytes, isSecure) => {
    await closed((isSecure ? secure() : plain()).end(bytes));
  });
  await fc.assert(isClosed);
  await expectToJoin();
});

it.each(["x", "\n"])(
  "ends a connection that sends more than 4 KiB of %j before the secret",
  async (character) => {
    const { secure, expectToJoin } = await invite();
    const socket = secure();
    socket.write(character.repeat(5000));
    // The limit for a silent client is longer.
    await expect.poll(() => socket.closed, { timeout: 8000 }).toBe(true);
    await expectToJoin();
  },
);

it("holds a limited number of silent connections, and ends each after a time", async () => {
  const { plain, expectToJoin } = await invite();
  const sockets: Socket[] = [];
  onTestFinished(() => sockets.forEach((socket) => socket.destroy()));
  for (let count = 0; count < 1280; count += 1) {
    sockets.push(plain());
    await once(sockets[count] as Socket, "connect");
  }
  const open = () => sockets.filter((socket) => !socket.closed).length;
  await expect.poll(open, { timeout: 8000 }).toBeLessThanOrEqual(128);
  await expectToJoin();
  await expect.poll(open, { timeout: 40_000 }).toBe(0);
});
