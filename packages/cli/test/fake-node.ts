import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type ConfigRef, QuorateError, type QuorumMessage } from "@quorate/contracts";
import { printDocument, readClusterConfig, revisionDigest, setConfigVersion } from "@quorate/corosync-conf";
import { Bus, createLogger, EventPublisher, readBusCredentials } from "@quorate/runtime";
import { freePort } from "@quorate/runtime/test/free-port";
import { CLUSTER_CONF, temporaryDirectory, until } from "@quorate/testing";
import { initNode } from "../src/commands/node/init.ts";
import { type Ended, runProgram } from "./run-program.ts";
import { quorum } from "./status-fixture.ts";

const NODE_ID = 4;
const CLUSTER_NAME = "VMmanager";

const unversioned = (text: string) => text.replace(/^\s*config_version:.*\n/m, "");

/**
 * Node 4 with a real nats-server, on which a fake config-distributor and a fake quorum-evaluator answer. Its other
 * services are down.
 */
export class FakeNode {
  readonly directory = temporaryDirectory();
  readonly runDir = join(this.directory, "run");
  readonly stateDir = join(this.directory, "state");
  /** The file from which the node was initialised. */
  readonly file = join(this.directory, "cluster.conf");
  /** The arguments that direct a command to this node. */
  readonly where = ["--run-dir", this.runDir];
  readonly server: ChildProcess;
  readonly bus: Bus;
  readonly events: EventPublisher;
  /** The config store's only revision, which the commands can change. */
  text = CLUSTER_CONF;
  committed: ConfigRef = { term: 1, version: 1, digest: revisionDigest(this.text) };
  leader = NODE_ID;
  isQuorate = true;
  /** For this many more status replies, the distributor acts as if a new master had not committed the configuration yet. */
  unsettledAnswers = 0;
  /** This many more proposals lose a race against a concurrent change. */
  rivalChanges = 0;

  static async start(): Promise<FakeNode> {
    const node = new FakeNode(await freePort());
    const { file, stateDir, directory } = node;
    await initNode({
      config: file,
      nodeId: NODE_ID,
      stateDir,
      keysDir: join(directory, "keys"),
      force: false,
    });
    mkdirSync(join(stateDir, "log"));
    await until("the bus", () => node.bus.connected);
    node.#serveDistributor();
    node.#serveEvaluator();
    return node;
  }

  private constructor(busPort: number) {
    const { directory, runDir, stateDir, file } = this;
    const identity = { nodeId: NODE_ID, clusterName: CLUSTER_NAME };
    writeFileSync(file, CLUSTER_CONF);
    mkdirSync(runDir);
    const paths = { stateDir, runDir, keysDir: directory, configFile: file };
    writeFileSync(
      join(runDir, "node.json"),
      JSON.stringify({ ...identity, ...paths, busPort, healthBase: 0 }),
    );
    const url = `nats://127.0.0.1:${busPort}`;
    writeFileSync(join(runDir, "bus.json"), JSON.stringify({ url, user: "service", password: "x" }));
    const args = ["-a", "127.0.0.1", "-p", String(busPort), "--user", "service", "--pass", "x"];
    this.server = spawn("nats-server", args, { stdio: "ignore" });
    const logger = createLogger({ service: "test", node: NODE_ID, level: "silent" });
    this.bus = new Bus({ ...identity, credentials: readBusCredentials(runDir), name: "test", logger });
    this.events = new EventPublisher({ bus: this.bus, service: "test", runDir, logger });
  }

  /** Runs `quorate …` on this node. */
  quorate(...args: string[]): Promise<Ended> {
    return runProgram(...args, ...this.where);
  }

  async stop(): Promise<void> {
    await this.bus.close();
    this.server.kill("SIGKILL");
    rmSync(this.directory, { recursive: true, force: true });
  }

  #serveDistributor(): void {
    this.bus.serve("config-distributor", "status", () => ({
      stored: this.committed,
      committed: this.isQuorate && this.unsettledAnswers-- <= 0 ? this.committed : null,
      fileNote: null,
      text: this.text,
      problems: [],
    }));
    this.bus.serve("config-distributor", "history", () => ({ entries: [], digestsWithKey: [] }));
    this.bus.serve("config-distributor", "propose", ({ base, text }) => {
      if (this.rivalChanges-- > 0) this.#commit(`${this.text}# by somebody else\n`);
      if (base.digest !== this.committed.digest)
        throw new QuorateError("CONFIG_STALE", "Too late.", "Again.");
      if (unversioned(text) === unversioned(this.text)) return { ref: this.committed };
      const parsed = readClusterConfig(text, "proposal");
      if (!parsed.ok) throw new QuorateError("CONFIG_INVALID", "No.", "No.");
      const version = this.committed.version + 1;
      assert.equal(parsed.config.configVersion, version);
      this.#commit(printDocument(setConfigVersion(parsed.document, version)));
      return { ref: this.committed };
    });
  }

  #commit(text: string): void {
    this.text = text;
    this.committed = { term: 1, version: this.committed.version + 1, digest: revisionDigest(text) };
  }

  #serveEvaluator(): void {
    this.bus.serve("quorum-evaluator", "status", () => ({ quorum: this.#quorumStatus() }));
    this.bus.serve("quorum-evaluator", "move", ({ target }) => {
      setTimeout(() => {
        this.leader = target;
        this.bus.publishLocal("quorum", this.#quorumStatus());
      }, 50);
      return { term: 1 };
    });
  }

  #quorumStatus(): QuorumMessage {
    return {
      ...quorum,
      stampUs: Number(process.hrtime.bigint() / 1000n),
      term: 1,
      role: this.leader === NODE_ID ? "master" : "slave",
      leader: this.isQuorate ? this.leader : null,
      quorate: this.isQuorate ? "yes" : "no",
      stored: this.committed,
      committed: this.committed,
    };
  }
}
