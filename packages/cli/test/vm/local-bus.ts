/** A real nats-server with the run directory of node 4, on which a test answers in place of the services. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Bus, createLogger } from "@quorate/runtime";
import { freePort } from "@quorate/runtime/test/free-port";
import { CLUSTER_CONF, temporaryDirectory, until } from "@quorate/testing";
import { initNode } from "../../src/commands/node/init.ts";

const LOGIN = { user: "service", password: "x" };

export class LocalBus {
  readonly directory = temporaryDirectory();
  /** The options that lead a command to this node. */
  readonly where = ["--run-dir", join(this.directory, "run")];
  readonly #buses: Bus[] = [];
  #port = 0;
  #server: ChildProcess | undefined;

  async start(): Promise<void> {
    const { directory } = this;
    const runDir = join(directory, "run");
    const stateDir = join(directory, "state");
    const config = join(directory, "cluster.conf");
    writeFileSync(config, CLUSTER_CONF);
    await initNode({ config, nodeId: 4, stateDir, keysDir: join(directory, "keys"), force: false });
    this.#port = await freePort();
    mkdirSync(runDir);
    const node = {
      nodeId: 4,
      clusterName: "VMmanager",
      stateDir,
      runDir,
      keysDir: directory,
      configFile: config,
    };
    writeFileSync(join(runDir, "node.json"), JSON.stringify({ ...node, busPort: this.#port, healthBase: 0 }));
    writeFileSync(join(runDir, "bus.json"), JSON.stringify(this.#credentials));
    this.startServer();
  }

  get #credentials() {
    return { url: `nats://127.0.0.1:${this.#port}`, ...LOGIN };
  }

  startServer(): void {
    const args = [
      "-a",
      "127.0.0.1",
      "-p",
      String(this.#port),
      "--user",
      LOGIN.user,
      "--pass",
      LOGIN.password,
    ];
    this.#server = spawn("nats-server", args, { stdio: "ignore" });
  }

  async killServer(): Promise<void> {
    const server = this.#server;
    this.#server = undefined;
    if (server === undefined) return;
    server.kill("SIGKILL");
    await once(server, "exit");
  }

  async connect(node: number): Promise<Bus> {
    const logger = createLogger({ service: "test", node, level: "silent" });
    const bus = new Bus({
      credentials: this.#credentials,
      clusterName: "VMmanager",
      nodeId: node,
      name: "test",
      logger,
    });
    this.#buses.push(bus);
    await until("the bus", () => bus.connected);
    return bus;
  }

  async remove(): Promise<void> {
    for (const bus of this.#buses) await bus.close();
    await this.killServer();
    rmSync(this.directory, { recursive: true, force: true });
  }
}
