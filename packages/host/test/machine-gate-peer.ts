// Plays either end of a storage connection for `RealVmWorld`. It reads one command per line from standard input.
// `server <port>` starts reading at its first command. It prints `listening`, `read <bytes> <time>` and `closed
// <bytes>`.
// `client <address> <port>` accepts `write <bytes>` (once), `stream <bytes>` (repeatedly) and `end`. It prints
// `connected`, `wrote` and `ended <error>`.
import { connect, createServer } from "node:net";
import { createInterface } from "node:readline";

const [role = "", ...rest] = process.argv.slice(2);
const say = (words: string): void => {
  process.stdout.write(`${words}\n`);
};
const orders = createInterface({ input: process.stdin });
// The test process has exited.
orders.once("close", () => process.exit());

if (role === "server") {
  const sockets = new Set<{ resume(): unknown }>();
  const server = createServer({ pauseOnConnect: true }, (socket) => {
    let bytes = 0;
    sockets.add(socket);
    socket.on("data", (chunk) => {
      bytes += chunk.length;
      say(`read ${bytes} ${process.hrtime.bigint() / 1_000n}`);
    });
    socket.on("error", () => {});
    socket.once("close", () => {
      sockets.delete(socket);
      say(`closed ${bytes}`);
    });
  });
  server.listen(Number(rest[0]), "::", () => say("listening"));
  let reading = false;
  server.on("connection", (socket) => {
    if (reading) socket.resume();
  });
  orders.on("line", () => {
    reading = true;
    for (const socket of sockets) socket.resume();
  });
} else {
  const socket = connect(Number(rest[1]), rest[0] ?? "");
  socket.once("connect", () => say("connected"));
  socket.on("error", (error: NodeJS.ErrnoException) => say(`ended ${error.code}`));
  orders.on("line", (order) => {
    const [verb, amount] = order.split(" ");
    const chunk = Buffer.alloc(Number(amount ?? 0));
    if (verb === "write") {
      socket.write(chunk);
      say("wrote");
    } else if (verb === "end") {
      socket.end();
    } else {
      // Small chunks are written as fast as the socket accepts them.
      const go = (): void => {
        if (!socket.destroyed) socket.write(chunk, () => setImmediate(go));
      };
      go();
    }
  });
}
