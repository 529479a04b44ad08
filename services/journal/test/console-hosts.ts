/** The consoles of three hosts on one real bus, as on a cluster address. No service carries out their commands. */
import { createHash } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { CONSOLE_ROLES, type Reason } from "@quorate/contracts";
import { httpServer, LogoutFiles, writeRunFileSync } from "@quorate/runtime";
import { freePort } from "@quorate/runtime/test/free-port";
import { credentials, makeBus, NatsFixture, plainConf } from "@quorate/runtime/test/nats-fixture";
import { CLUSTER_CONF, until } from "@quorate/testing";
import { ConsoleLoader } from "../src/console-loader.ts";

export type ConsoleHost = Awaited<ReturnType<typeof startHost>>;

/** A token's role is also its name and its secret. That of the vm-operator expires in an hour. */
function configuration(roles: readonly string[]): string {
  const limited = `limited_token {\nexpires: ${new Date(Date.now() + 3_600_000).toISOString()}`;
  const tokens = roles.map((role) => {
    const fingerprint = createHash("sha256").update(role).digest("hex");
    return `${role === "vm-operator" ? limited : "token {"}\nname: ${role}\nrole: ${role}\nfingerprint: ${fingerprint}\n}\n`;
  });
  return `${CLUSTER_CONF}console {\n${tokens.join("")}}\n`;
}

async function startHost(directory: string, nodeId: number, busPort: number) {
  const paths = { runDir: directory, stateDir: directory };
  mkdirSync(join(directory, "config"), { recursive: true });
  const node = { nodeId, clusterName: "VMmanager", keysDir: "", configFile: "", busPort, healthBase: 0 };
  writeRunFileSync(join(directory, "node.json"), { ...node, ...paths }, 0o600);
  writeRunFileSync(join(directory, "bus.json"), credentials(busPort), 0o600);
  const authkeyFile = join(directory, "authkey");
  writeFileSync(authkeyFile, "k".repeat(128));
  writeFileSync(join(directory, "route-password"), "p".repeat(43));
  const setTokens = (roles: readonly string[]) =>
    writeFileSync(join(directory, "config/running.conf"), configuration(roles));
  setTokens(CONSOLE_ROLES);

  const bus = makeBus(busPort, nodeId);
  const files = new LogoutFiles(directory, "config-distributor");
  bus.serve("config-distributor", "logouts", async ({ logouts }) => ({ logouts: await files.add(logouts) }));
  await until("the bus is there", () => bus.connected);
  await bus.barrier();

  const recorded: Reason[] = [];
  const loader = new ConsoleLoader({ ...paths, authkeyFile, record: (reason) => void recorded.push(reason) });
  const server = await httpServer();
  loader.mount(server, "address");
  const origin = await server.listen({ host: "127.0.0.1", port: 0 });
  const send = (method: string, path: string, headers: Record<string, string> = {}, body?: object) =>
    fetch(`${origin}/api/v1${path}`, {
      method,
      headers: { ...headers, ...(body === undefined ? {} : { "content-type": "application/json" }) },
      body: body === undefined ? null : JSON.stringify(body),
    });
  const login = async (secret: string) => {
    const { headers } = await send("POST", "/session", {}, { secret });
    return { cookie: headers.get("set-cookie")?.split(";")[0] ?? "" };
  };
  const stop = async () => {
    await server.close();
    await Promise.all([loader.close(), bus.close()]);
  };
  return { directory, recorded, send, login, setTokens, stop };
}

export async function startConsoleHosts() {
  const busPort = await freePort();
  const nats = new NatsFixture(plainConf(busPort));
  await nats.start();
  const running = new Map<number, ConsoleHost>();
  return {
    /** A host that is started again has its files. */
    async start(nodeId: number): Promise<ConsoleHost> {
      const host = await startHost(join(nats.directory, `node-${nodeId}`), nodeId, busPort);
      running.set(nodeId, host);
      return host;
    },
    async stop(nodeId: number): Promise<void> {
      await running.get(nodeId)?.stop();
      running.delete(nodeId);
    },
    async remove(): Promise<void> {
      await Promise.all([...running.values()].map((host) => host.stop()));
      await nats.remove();
    },
  };
}
