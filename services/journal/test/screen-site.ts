/** The console of node 4 on a real bus. The VM `web` runs on node 2 with a display that echoes. */
import { createHash } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type QuorumMessage, type Reason, receivedCode } from "@quorate/contracts";
import { known } from "@quorate/queries/test/vm-fixture";
import { type Bus, httpServer, writeRunFileSync } from "@quorate/runtime";
import { freePort } from "@quorate/runtime/test/free-port";
import { credentials, makeBus, NatsFixture, plainConf } from "@quorate/runtime/test/nats-fixture";
import { CLUSTER_CONF, until } from "@quorate/testing";
import { ConsoleLoader } from "../src/console-loader.ts";

const QUORUM: QuorumMessage = {
  stampUs: 1,
  node: 4,
  bootId: "0123456789abcdef",
  term: 3,
  role: "master",
  leader: 4,
  masterLeaseEndUs: 0,
  nodeLeaseEndUs: 0,
  promise: null,
  view: { term: 3, number: 1, members: [] },
  out: false,
  amnesic: false,
  votes: { total: 3, quorum: 2, present: 3 },
  quorate: "yes",
  fences: [],
  stored: { term: 3, version: 1, digest: "00".repeat(32) },
  committed: null,
  joint: false,
  disarmedUntil: null,
  readmit: [],
  problems: [],
  reason: { code: receivedCode("TEST"), message: "As the test says." },
};

function serveEcho(bus: Bus) {
  const display = { isOpen: false };
  const parts = [btoa("RFB ")];
  let written = Promise.withResolvers<void>();
  bus.serve("failover-actuator", "screen-open", () => {
    display.isOpen = true;
    return { id: "1" };
  });
  bus.serve("failover-actuator", "screen-read", async () => {
    written = Promise.withResolvers();
    if (parts.length === 0) await written.promise;
    return { data: parts.shift() ?? "" };
  });
  bus.serve("failover-actuator", "screen-write", ({ data }) => {
    parts.push(data);
    written.resolve();
    return {};
  });
  bus.serve("failover-actuator", "screen-close", () => {
    display.isOpen = false;
    return {};
  });
  return display;
}

export async function startScreenSite() {
  const busPort = await freePort();
  const nats = new NatsFixture(plainConf(busPort));
  await nats.start();
  const { directory } = nats;
  const paths = { runDir: directory, stateDir: directory };
  const node = { nodeId: 4, clusterName: "VMmanager", keysDir: "", configFile: "", busPort, healthBase: 0 };
  writeRunFileSync(join(directory, "node.json"), { ...node, ...paths }, 0o600);
  writeRunFileSync(join(directory, "bus.json"), credentials(busPort), 0o600);
  const authkeyFile = join(directory, "authkey");
  writeFileSync(authkeyFile, "k".repeat(128));
  writeFileSync(join(directory, "route-password"), "p".repeat(43));
  mkdirSync(join(directory, "config"));
  /** A token's role is also its name and its secret. That of the vm-operator expires in an hour. */
  const setTokens = (...roles: string[]) => {
    const limited = `limited_token {\nexpires: ${new Date(Date.now() + 3_600_000).toISOString()}`;
    const tokens = roles.map(
      (role) =>
        `${role === "vm-operator" ? limited : "token {"}\nname: ${role}\nrole: ${role}\nfingerprint: ${createHash("sha256").update(role).digest("hex")}\n}\n`,
    );
    writeFileSync(
      join(directory, "config/running.conf"),
      `${CLUSTER_CONF}machines {\n}\nconsole {\n${tokens.join("")}}\n`,
    );
  };
  setTokens("operator", "vm-operator", "viewer");

  const [own, vmHost] = [makeBus(busPort, 4), makeBus(busPort, 2)];
  own.serve("failover-actuator", "machines", () => known());
  own.serve("quorum-evaluator", "status", () => ({ quorum: QUORUM }));
  const display = serveEcho(vmHost);
  await until("the bus is there", () => own.connected && vmHost.connected);
  await Promise.all([own.barrier(), vmHost.barrier()]);

  const recorded: Reason[] = [];
  const loader = new ConsoleLoader({ ...paths, authkeyFile, record: (reason) => void recorded.push(reason) });
  const server = await httpServer();
  loader.mount(server, "loopback");
  const origin = await server.listen({ host: "127.0.0.1", port: 0 });
  const remove = async () => {
    await server.close();
    await Promise.all([loader.close(), own.close(), vmHost.close()]);
    await nats.remove();
  };
  return { directory, busPort, origin, server, loader, own, vmHost, display, recorded, setTokens, remove };
}
