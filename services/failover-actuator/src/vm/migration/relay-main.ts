/**
 * Carries one live migration between QEMU on loopback and the other host's relay, in TLS (ADR 82). It reads its order from
 * standard input, prints its port once it listens, and ends with that input. For disks, the source then keeps printing
 * how many bytes it has sent.
 */
import { constants } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect, createServer, type Server, type Socket } from "node:net";
import { createInterface } from "node:readline";
import { Transform } from "node:stream";
import { connect as connectTls, createServer as createTlsServer } from "node:tls";
import { poll } from "@quorate/contracts/jobs";
import { awaitForwarding } from "@quorate/host/held-ports";
import { dropPrivileges } from "@quorate/runtime/drop-privileges";
import type { DisksOrder, RelayFailure, RelayOrder } from "./relay.ts";

const TLS = {
  minVersion: "TLSv1.3",
  ciphers: "TLS_AES_128_GCM_SHA256",
  secureOptions: constants.SSL_OP_NO_TICKET,
} as const;
const HANDSHAKE_TIMEOUT_MS = 10_000;
const MAX_STRANGERS = 256;
const COUNT_EVERY_MS = 250;
/** The last writes are sent while the guest is paused, so an idle link saves up this much of its limit for them. */
const BURST_MS = 500;

function fail(error: NodeJS.ErrnoException): never {
  const failure: RelayFailure = { message: error.message, isUnreachable: error.syscall === "connect" };
  process.stderr.write(`${JSON.stringify(failure)}\n`);
  process.exit(1);
}

/** Both hosts' QEMU must notice a broken connection at once, so any error ends the process. */
function join(local: Socket, remote: Socket, meter?: Transform): void {
  for (const socket of [local, remote]) socket.setNoDelay().on("error", fail);
  (meter === undefined ? local : local.pipe(meter)).pipe(remote).pipe(local);
}

/** Returns a function that makes a stream for each connection. Together these count the bytes, and keep to the limit. */
function meters({ bandwidthMibPerS = 0 }: DisksOrder): () => Transform {
  let [sent, dueMs] = [0, performance.now()];
  setInterval(() => process.stdout.write(`${sent}\n`), COUNT_EVERY_MS);
  return () =>
    new Transform({
      transform(data: Buffer, _encoding, done) {
        const nowMs = performance.now();
        sent += data.length;
        if (bandwidthMibPerS > 0)
          dueMs = Math.max(dueMs, nowMs - BURST_MS) + (1000 * data.length) / (bandwidthMibPerS * 2 ** 20);
        if (dueMs <= nowMs) done(null, data);
        else setTimeout(done, dueMs - nowMs, null, data);
      },
    });
}

/** Returns the user of the open IPv4 socket with this local address. The kernel's list may skip one while others close. */
function ownerOf(address: string, port: number, tries = 3): number {
  const bytes = Buffer.from(address.split(".").map(Number).reverse()).toString("hex");
  const wanted = `${bytes}:${port.toString(16).padStart(4, "0")}`.toUpperCase();
  for (const line of readFileSync("/proc/net/tcp", "utf8").split("\n")) {
    const [, local, , , , , , user, , inode] = line.trim().split(/\s+/);
    // A closed socket has no inode, and is listed as root's.
    if (local === wanted && inode !== "0") return Number(user);
  }
  return tries > 1 ? ownerOf(address, port, tries - 1) : Number.NaN;
}

function isTrusted({ users }: RelayOrder, user: number): boolean {
  return users.some(({ first, last }) => user >= first && user <= last);
}

async function listen(
  server: Server,
  address: string,
  { first, last }: RelayOrder["ports"],
): Promise<number> {
  // libvirt takes the ports of its own migrations from the other end of the range.
  for (let port = last; ; port -= 1) {
    try {
      await once(server.listen(port, address), "listening");
      return port;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EADDRINUSE" || port === first) throw error;
    }
  }
}

async function receive(order: RelayOrder): Promise<number> {
  // The server has no certificate, so only the key completes a handshake.
  const pskCallback = () => Buffer.from(order.key, "hex");
  const server = createTlsServer({
    ...TLS,
    pskCallback,
    handshakeTimeout: HANDSHAKE_TIMEOUT_MS,
    allowHalfOpen: true,
  });
  server.maxConnections = MAX_STRANGERS;
  server.on("tlsClientError", (_error, socket) => socket.destroy());
  const port = await listen(server, order.address, order.ports);
  const deliver = async (remote: Socket) => {
    remote.on("error", fail);
    // libvirt has created the taps by now. While STP holds them back, the guest is better off on the source.
    if (order.vmNumber !== undefined) await awaitForwarding(order.vmNumber);
    const listens = () => isTrusted(order, ownerOf(order.loopback, port));
    if (order.disks?.isFileCopy === true) await poll(listens, { everyMs: 50, limitMs: HANDSHAKE_TIMEOUT_MS });
    if (!listens()) fail(new Error(`no QEMU listens on ${order.loopback}:${port}`));
    join(connect({ host: order.loopback, port, allowHalfOpen: true }), remote);
  };
  let left = order.disks?.connections ?? 1;
  server.on(
    "secureConnection",
    (remote) => void (left-- > 0 ? deliver(remote).catch(fail) : remote.destroy()),
  );
  return port;
}

async function send(order: RelayOrder): Promise<number> {
  const server = createServer({ allowHalfOpen: true });
  const port = await listen(server, order.loopback, order.ports);
  const newMeter = order.disks && meters(order.disks);
  let left = order.disks?.connections ?? 1;
  server.on("connection", (local) => {
    if (!isTrusted(order, ownerOf(local.remoteAddress ?? "", local.remotePort ?? 0)))
      return void local.destroy();
    if (--left === 0) server.close();
    const remote = connectTls({
      ...TLS,
      host: order.address,
      port,
      pskCallback: () => ({ psk: Buffer.from(order.key, "hex"), identity: "quorate" }),
      // This is only asked of a server that shows a certificate instead of the key.
      checkServerIdentity: () => new Error("the target does not have the key"),
    });
    const silence = Object.assign(new Error(`no answer from ${order.address} on TCP ${port}`), {
      syscall: "connect",
    });
    const timer = setTimeout(fail, HANDSHAKE_TIMEOUT_MS, silence);
    local.on("error", fail);
    remote.on("error", fail).once("secureConnect", () => {
      clearTimeout(timer);
      join(local, remote, newMeter?.());
    });
  });
  return port;
}

createInterface({ input: process.stdin })
  .once("close", () => process.exit(0))
  .once("line", (line) => {
    const order = JSON.parse(line) as RelayOrder;
    if (order.account !== undefined) dropPrivileges(order.account);
    (order.role === "source" ? send : receive)(order).then((port) => process.stdout.write(`${port}\n`), fail);
  });
