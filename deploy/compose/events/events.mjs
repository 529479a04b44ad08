// Prints every event of the cluster as one line of JSON. Replace console.log with your own handler.
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import { createInterface } from "node:readline";

const { url, user, password } = JSON.parse(readFileSync("/run/quorate/reader.json", "utf8"));
const server = connect(Number(new URL(url).port), new URL(url).hostname);
server.write(`CONNECT ${JSON.stringify({ user, pass: password, verbose: false })}\r\nSUB quorate.v1.> 1\r\n`);
for await (const line of createInterface({ input: server })) {
  if (line === "PING") server.write("PONG\r\n");
  if (line.startsWith("{")) console.log(line);
}
process.exitCode = 1; // The node has stopped. Docker restarts this program.
