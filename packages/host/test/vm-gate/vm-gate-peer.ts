// Plays either end of a storage connection for `RealVmWorld`. It reads one command per line from standard input.
// `server <port>` starts reading at its first command. It prints `listening`, `read <bytes> <time>` and `closed
// <bytes>`.
// `client <address> <port>` accepts `write <bytes>` (once), `stream <bytes>` (repeatedly) and `end`. It prints
// `connected`, `wrote` and `ended <error>`.
import { connect, createServer } from "node:net";
import { createInterface } from "node:readline";

const [role = "", ...rest] = process.argv.slice(2);
const print = (text: string): void => {
  process.stdout.write(`${text}\n`);
};
const commands = createInterface({ input: process.stdin });
// The test process has exited.
commands.once("close", () => process.exit());

if (role === "server") {
  const sockets = new Set<{ resume(): unknown }>();
  const server = createServer({ pauseOnConnect: true }, (socket) => {
    let bytes = 0;
    sockets.add(socket);
    socket.on("data", (chunk) => {
      bytes += chunk.length;
      print(`read ${bytes} ${process.hrtime.bigint() / 1_000n}`);
    });
    socket.on("error", () => {});
    socket.once("close", () => {
      sockets.delete(socket);
      print(`closed ${bytes}`);
    });
  });
  server.listen(Number(rest[0]), "::", () => print("listening"));
  let reading = false;
  server.on("connection", (socket) => {
    if (reading) socket.resume();
  });
  commands.on("line", () => {
    reading = true;
    for (const socket of sockets) socket.resume();
  });
} else {
  const socket = connect(Number(rest[1]), rest[0] ?? "");
  socket.once("connect", () => print("connected"));
  socket.on("error", (error: NodeJS.ErrnoException) => print(`ended ${error.code}`));
  commands.on("line", (sendCommand) => {
    const [verb, amount] = sendCommand.split(" ");
    const chunk = Buffer.alloc(Number(amount ?? 0));
    if (verb === "write") {
      socket.write(chunk);
      print("wrote");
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
