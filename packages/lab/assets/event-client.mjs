// A stock NATS client as the manual shows it, run on a host. It prints "listening" once it is subscribed, and then one
// line of JSON for every event that the host's server delivers.
import { readFileSync } from "node:fs";
import { connect } from "nats";

const { url, user, password } = JSON.parse(readFileSync("/run/quorate/reader.json", "utf8"));
const bus = await connect({ servers: url, user, pass: password, maxReconnectAttempts: -1 });
const events = bus.subscribe("quorate.v1.>");
await bus.flush();
process.stdout.write("listening\n");
for await (const message of events) {
  process.stdout.write(`${JSON.stringify({ subject: message.subject, event: message.json() })}\n`);
}
