// Calls a webhook on every change of master. Run it as root on any host: HOOK=https://… node webhook.mjs
// Install the client in this directory first: npm install nats@npm:@nats-io/transport-node@3
import { readFileSync } from "node:fs";
import { connect } from "nats";

const { url, user, password } = JSON.parse(readFileSync("/run/quorate/reader.json", "utf8"));
const bus = await connect({ servers: url, user, pass: password, maxReconnectAttempts: -1 });
const events = bus.subscribe("quorate.v1.*.*.quorum.role_changed");
await bus.flush();
console.log("listening");
for await (const event of events) {
  const body = JSON.stringify({ text: event.json().data.message });
  await fetch(process.env.HOOK, { method: "POST", body }).catch(console.error);
}
