// The lab's managed service: answers every GET with the name of the host it runs on.
// `PUT /NUMBER` is first stored in /var/lib/service-writes.
// A bare TCP server and not node:http, because it is asked 200 times a second and has to stay small.
// Usage: node service.mjs [--port 1500]
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { createServer } from "node:net";
import { hostname } from "node:os";

const at = process.argv.indexOf("--port");
const port = at === -1 ? 1500 : Number(process.argv[at + 1]);
const body = `${hostname()}\n`;
const response = Buffer.from(
  `HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: ${body.length}\r\nConnection: close\r\n\r\n${body}`,
);

// A chaos fault can delay the service's start.
const DELAY_FILE = "/run/service-delay";
if (existsSync(DELAY_FILE))
  await new Promise((done) => setTimeout(done, Number(readFileSync(DELAY_FILE, "utf8"))));

createServer((socket) => {
  socket.on("error", () => socket.destroy());
  socket.setTimeout(5000, () => socket.destroy());
  socket.once("data", (request) => {
    const number = /^PUT \/(\d+) /.exec(request.toString())?.[1];
    if (number !== undefined) appendFileSync("/var/lib/service-writes", `${number}\n`, { flush: true });
    socket.end(response);
  });
})
  .on("error", (error) => {
    console.error(`managed service: cannot listen on port ${port}: ${error.message}`);
    process.exit(1);
  })
  .listen(port);

process.on("SIGTERM", () => process.exit(0));
