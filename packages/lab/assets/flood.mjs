// flood.mjs SECONDS KIND:ADDRESS:PORT:COUNT... loads a lab host's listeners as a client without a login could.
// `idle` and `tls` keep COUNT connections, and replace each one that ends. `http` and `https` send a request on each too.
// `query` is `http` without a token, and repeats a query that anybody may send and one that is refused.
// `udp` sends COUNT datagrams a second. It prints "flooding" once it has begun.
import { randomBytes } from "node:crypto";
import { createSocket } from "node:dgram";
import { connect } from "node:net";
import { connect as connectTls } from "node:tls";

const [seconds, ...targets] = process.argv.slice(2);
const RETRY_MS = 2000;
const REQUEST = "GET /api/v1/status HTTP/1.1\r\nHost: 127.0.0.1\r\nAuthorization: Bearer wrong\r\n\r\n";
const QUERIES = ["verdict", "tolerance"].map(
  (path) => `GET /api/v1/${path} HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n`,
);
let queries = 0;

function keepConnection(kind, host, port) {
  const isTls = kind === "tls" || kind === "https";
  const socket = isTls ? connectTls({ host, port, rejectUnauthorized: false }) : connect(port, host);
  if (kind.startsWith("http")) socket.write(REQUEST);
  if (kind === "query") {
    const ask = () => socket.write(QUERIES[queries++ % QUERIES.length]);
    socket.on("data", ask).on("connect", ask);
  }
  socket.resume().on("error", () => {});
  socket.on("close", () => setTimeout(keepConnection, RETRY_MS, kind, host, port));
}

function sendDatagrams(host, port, perSecond) {
  const socket = createSocket("udp4").on("error", () => {});
  setInterval(() => {
    for (let sent = 0; sent < perSecond / 10; sent += 1) socket.send(randomBytes(200), port, host);
  }, 100);
}

for (const target of targets) {
  const [kind, host, port, count] = target.split(":");
  if (kind === "udp") sendDatagrams(host, Number(port), Number(count));
  else
    for (let index = 0; index < count; index += 1)
      setTimeout(keepConnection, (RETRY_MS * index) / count, kind, host, Number(port));
}
setTimeout(() => process.stdout.write("flooding\n"), RETRY_MS);
setTimeout(() => process.exit(0), seconds * 1000);
