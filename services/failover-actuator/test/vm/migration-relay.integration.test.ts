import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { buffer } from "node:stream/consumers";
import { expect, it, onTestFinished } from "vitest";
import { newMigrationRelay, startSourceRelay, startTargetRelay } from "../../src/vm/migration/relay.ts";

const MEMORY = Buffer.alloc(3_000_000, "the guest's secret ");
/** Both hosts are this computer, so everybody gets an address of their own. */
const newAddress = () => newMigrationRelay("").loopback;
const closed = (socket: Socket) =>
  new Promise((resolve) =>
    socket
      .on("error", () => {})
      .on("close", resolve)
      .resume(),
  );

async function listen(host: string, port: number, onConnection: (socket: Socket) => void): Promise<void> {
  const server = createServer({ allowHalfOpen: true }, (socket) =>
    onConnection(socket.on("error", () => {})),
  );
  onTestFinished(() => void server.close());
  await once(server.listen(port, host), "listening");
}

/** The target's QEMU echoes what it gets. */
async function startTarget() {
  const shared = newMigrationRelay(newAddress());
  const relay = await startTargetRelay(shared);
  onTestFinished(relay.close);
  const arrivals: Socket[] = [];
  await listen(shared.loopback, relay.port, (socket) => arrivals.push(socket.pipe(socket)));
  const dial = async (changes = {}) => {
    const loopback = newAddress();
    onTestFinished((await startSourceRelay({ ...shared, loopback, ...changes }, relay.port)).close);
    return connect(relay.port, loopback);
  };
  return { ...shared, ...relay, arrivals, dial };
}

it("carries the memory in both directions, and shows none of it on the network", async () => {
  const target = await startTarget();
  const address = newAddress();
  const seen: Buffer[] = [];
  await listen(address, target.port, (socket) => {
    const onward = connect(target.port, target.address).on("error", () => {});
    socket
      .on("data", (data: Buffer) => seen.push(data))
      .pipe(onward)
      .pipe(socket);
  });
  expect((await buffer((await target.dial({ address })).end(MEMORY))).equals(MEMORY)).toBe(true);
  expect(Buffer.concat(seen).length).toBeGreaterThan(MEMORY.length);
  expect(Buffer.concat(seen).includes("secret")).toBe(false);
});

it("lets nobody without the key reach QEMU, and still takes the real source", async () => {
  const target = await startTarget();
  await closed(connect(target.port, target.address).end(MEMORY));
  await closed((await target.dial({ key: newMigrationRelay("").key })).end(MEMORY));
  expect(target.arrivals).toEqual([]);
  expect(String(await buffer((await target.dial()).end("real")))).toBe("real");
});

it("breaks the source's connection when the target ends", async () => {
  const target = await startTarget();
  const source = await target.dial();
  source.write("first");
  await once(source, "data");
  target.close();
  await closed(source);
  expect(source.destroyed).toBe(true);
});

it("gives a second migration to the same host another port", async () => {
  const first = await startTarget();
  const second = await startTargetRelay(newMigrationRelay(first.address));
  second.close();
  expect(second.port).toBeLessThan(first.port);
});

it("carries one connection for each disk, counts their bytes, and limits them together", async () => {
  const disks = { connections: 2, bandwidthMibPerS: 4 };
  const shared = newMigrationRelay(newAddress());
  const target = await startTargetRelay(shared, undefined, undefined, disks);
  onTestFinished(target.close);
  await listen(shared.loopback, target.port, (socket) => socket.pipe(socket));
  const loopback = newAddress();
  const source = await startSourceRelay({ ...shared, loopback }, target.port, undefined, disks);
  onTestFinished(source.close);
  const beganMs = performance.now();
  const echoes = await Promise.all([1, 2].map(() => buffer(connect(target.port, loopback).end(MEMORY))));
  expect(echoes.map((echo) => echo.equals(MEMORY))).toEqual([true, true]);
  // The bytes take 1.4 s at the limit, and half a second of it may have been saved up.
  expect(performance.now() - beganMs).toBeGreaterThan(900);
  await expect.poll(source.sentBytes).toBe(2 * MEMORY.length);
  await expect(once(connect(target.port, loopback), "connect")).rejects.toMatchObject({
    code: "ECONNREFUSED",
  });
});
