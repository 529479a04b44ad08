import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { chmodSync, copyFileSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseConfiguration } from "@quorate/queries";
import { GIVEN, known } from "@quorate/queries/test/vm-fixture";
import { type ConfigRef, type PolicyChange, QuorateError, type QuorumMessage } from "@quorate/contracts";
import { revisionDigest, readClusterConfig, setConfigVersion, printDocument } from "@quorate/corosync-conf";
import { Bus, createLogger, EventPublisher, makeHostKey, readBusCredentials } from "@quorate/runtime";
import { freePort } from "@quorate/runtime/test/free-port";
import { CLUSTER_CONF, mentioning, temporaryDirectory, until } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { initNode } from "../src/commands/node/init.ts";
import { quorumWarningWithout } from "../src/commands/node/drain.ts";
import { runProgramAs } from "./run-program.ts";
import { quorum } from "./status-fixture.ts";

const MAIN = join(import.meta.dirname, "../src/main.ts");

const quorate = (args: string[], calledAs?: string) => runProgramAs(calledAs, args);

let directory: string;
let runDir: string;
let stateDir: string;
let file: string;
let server: ChildProcess;
let bus: Bus;
let events: EventPublisher;
let where: string[];
let committed: ConfigRef;
let text = CLUSTER_CONF;
let leader = 4;
let isQuorate = true;
/**
 * For this many more status replies, the fake distributor acts as if a new master had not committed the configuration
 * yet.
 */
let unsettledAnswers = 0;
/** This many more proposals lose a race against a concurrent change. */
let rivalChanges = 0;

const unversioned = (each: string) => each.replace(/^\s*config_version:.*\n/m, "");

/** Serves a fake config store with one revision, which the commands can change. */
function serveDistributor(): void {
  committed = { term: 1, version: 1, digest: revisionDigest(text) };
  bus.serve("config-distributor", "status", () => ({
    stored: committed,
    committed: isQuorate && unsettledAnswers-- <= 0 ? committed : null,
    fileNote: null,
    text,
    problems: [],
  }));
  bus.serve("config-distributor", "history", () => ({ entries: [], digestsWithKey: [] }));
  const commit = (next: string) => {
    text = next;
    committed = { term: 1, version: committed.version + 1, digest: revisionDigest(text) };
  };
  bus.serve("config-distributor", "propose", (body) => {
    if (rivalChanges-- > 0) commit(`${text}# by somebody else\n`);
    if (body.base.digest !== committed.digest) throw new QuorateError("CONFIG_STALE", "Too late.", "Again.");
    if (unversioned(body.text) === unversioned(text)) return { ref: committed };
    const parsed = readClusterConfig(body.text, "proposal");
    if (!parsed.ok) throw new QuorateError("CONFIG_INVALID", "No.", "No.");
    const version = committed.version + 1;
    expect(parsed.config.configVersion).toBe(version);
    commit(printDocument(setConfigVersion(parsed.document, version)));
    return { ref: committed };
  });
}

function quorumStatus(): QuorumMessage {
  return {
    ...quorum,
    stampUs: Number(process.hrtime.bigint() / 1000n),
    term: 1,
    role: leader === 4 ? "master" : "slave",
    leader: isQuorate ? leader : null,
    quorate: isQuorate ? "yes" : "no",
    stored: committed,
    committed,
  };
}

function serveEvaluator(): void {
  bus.serve("quorum-evaluator", "status", () => ({ quorum: quorumStatus() }));
  bus.serve("quorum-evaluator", "move", ({ target }) => {
    setTimeout(() => {
      leader = target;
      bus.publishLocal("quorum", quorumStatus());
    }, 50);
    return { term: 1 };
  });
}

beforeAll(async () => {
  directory = temporaryDirectory();
  runDir = join(directory, "run");
  stateDir = join(directory, "state");
  file = join(directory, "cluster.conf");
  where = ["--run-dir", runDir];
  writeFileSync(file, CLUSTER_CONF);
  await initNode({ config: file, nodeId: 4, stateDir, keysDir: join(directory, "keys"), force: false });
  const port = await freePort();
  mkdirSync(runDir);
  mkdirSync(join(stateDir, "log"));
  const node = {
    nodeId: 4,
    clusterName: "VMmanager",
    stateDir,
    runDir,
    keysDir: directory,
    configFile: file,
  };
  writeFileSync(join(runDir, "node.json"), JSON.stringify({ ...node, busPort: port, healthBase: 0 }));
  const url = `nats://127.0.0.1:${port}`;
  writeFileSync(join(runDir, "bus.json"), JSON.stringify({ url, user: "service", password: "x" }));
  const args = ["-a", "127.0.0.1", "-p", String(port), "--user", "service", "--pass", "x"];
  server = spawn("nats-server", args, { stdio: "ignore" });
  const logger = createLogger({ service: "test", node: 4, level: "silent" });
  bus = new Bus({
    credentials: readBusCredentials(runDir),
    clusterName: "VMmanager",
    nodeId: 4,
    name: "test",
    logger,
  });
  events = new EventPublisher({ bus, service: "test", runDir, logger });
  await until("the bus", () => bus.connected);
  serveDistributor();
  serveEvaluator();
});

afterAll(async () => {
  await bus.close();
  server.kill("SIGKILL");
  rmSync(directory, { recursive: true, force: true });
});

describe("commands on a node whose membership and actuator are down", () => {
  it("print the legacy tools' layouts when called by their names", async () => {
    const [ours, theirs] = await Promise.all([
      quorate(["nodes", ...where]),
      quorate(["-l", ...where], "corolistener"),
    ]);
    expect(ours.code).toBe(0);
    expect(theirs.out).toBe(ours.out);
    expect(ours.out).toContain("\n          4    172.31.223.47    joined             M       100\n");
    expect(ours.out).toContain("\n          2    172.31.223.46   unknown             -        99\n");
    const status = await quorate(["-s", ...where], "corosync-quorumtool");
    expect(status.code).toBe(0);
    expect(status.out).toContain("\nQuorate:          Yes\n");
    // Scripts for corosync-quorumtool expect 1 when nothing runs. `quorate` has a distinct exit code for that.
    const nowhere = ["-s", "--run-dir", join(directory, "nowhere")];
    expect((await quorate(nowhere, "corosync-quorumtool")).code).toBe(1);
    expect((await quorate(["quorum", ...nowhere])).code).toBe(69);
    const list = await quorate(["-l", ...where], "corosync-quorumtool");
    expect(list.out).toContain("\n         4          1 172.31.223.47 (local)\n");
  });

  it("report in status which services do not answer", async () => {
    const status = JSON.parse((await quorate(["status", "--json", ...where])).out);
    expect(status).toMatchObject({ node: { id: 4 }, leader: 4, configuration: { committed: true } });
    const silent = status.degraded.map(({ code, facts }: { code: string; facts?: { service?: string } }) => [
      code,
      facts?.service,
    ]);
    expect(silent).toEqual(
      ["membership", "failover-actuator", "journal"].map((name) => ["service_silent", name]),
    );
  });

  it("wait for a NATS server that is briefly stalled", async () => {
    server.kill("SIGSTOP");
    const asked = quorate(["status", "--json", ...where]);
    setTimeout(() => server.kill("SIGCONT"), 1000);
    const status = JSON.parse((await asked).out);
    expect(status).toMatchObject({ leader: 4, configuration: { committed: true } });
  });

  it("change priorities, arm and disarm, apply a file, each as one version", async () => {
    const prio = await quorate(["node", "prio", "172.31.223.48", "250", ...where]);
    expect(prio.out).toMatch(mentioning("committed", "version 2"));
    expect(text).toContain("\t\tprio: 250\n");
    const off = await quorate(["disarm", "--for", "30m", "--json", ...where]);
    expect(JSON.parse(off.out)).toMatchObject({ changed: true, ref: { version: 3 } });
    expect(text).toContain("disarmed_until");
    expect((await quorate(["arm", ...where])).out).toContain("version 4");
    expect(text).not.toContain("disarmed_until");
    const before = text;
    expect(await quorate(["config", "apply", file, ...where])).toMatchObject({
      code: 107,
      errors: mentioning("250 -> 98", "--force"),
    });
    const tried = await quorate(["config", "apply", file, "--force", "--dry-run", ...where]);
    expect(tried).toMatchObject({ code: 0, out: mentioning("250 -> 98") });
    expect(text).toBe(before);
    expect((await quorate(["config", "apply", file, "--force", ...where])).out).toMatch(
      mentioning("250 -> 98", "version 5"),
    );
    expect(text).toBe(CLUSTER_CONF.replace("config_version: 1", "config_version: 5"));
    expect((await quorate(["config", "show", ...where])).out).toBe(text);
  });

  it("warn about a likely mistake in an applied file", async () => {
    const seconds = join(directory, "seconds.conf");
    writeFileSync(seconds, `${CLUSTER_CONF}machines {\n\tshutdown_grace: 60\n}\n`);
    const applied = await quorate(["config", "apply", seconds, "--force", ...where]);
    expect(applied).toMatchObject({ code: 0, out: mentioning("committed") });
    expect(applied.out).toMatch(mentioning("shutdown_grace", 60, 60_000));
    await quorate(["config", "apply", file, "--force", ...where]);
  });

  it("refuse a key that only another node knows as revoked, whatever the file's version", async () => {
    const other = new Bus({
      credentials: readBusCredentials(runDir),
      clusterName: "VMmanager",
      nodeId: 2,
      name: "other",
      logger: createLogger({ service: "test", node: 2, level: "silent" }),
    });
    onTestFinished(() => other.close());
    await until("the bus", () => other.connected);
    const key = makeHostKey(directory, 9).name;
    const ref = { term: 0, version: 0, digest: revisionDigest(key) };
    const reason = { code: "INIT", message: "Written." } as const;
    other.serve("config-distributor", "history", ({ hostKey }) => ({
      entries: [{ ref, storedAt: new Date().toISOString(), from: null, reason }],
      digestsWithKey: hostKey === key ? [ref.digest] : [],
    }));
    await other.request("config-distributor", "history", 2, { limit: 1 }, 10_000);
    const node = `node {\nring0_addr: 172.31.223.49\nnodeid: 9\nprio: 0\nquorum_votes: 0\nhost_key: ${key}\n}`;
    const raised = CLUSTER_CONF.replace("config_version: 1", "config_version: 99");
    const path = join(directory, "revoked.conf");
    writeFileSync(path, raised.replace("nodelist {", `$&\n${node}`));
    expect(await quorate(["config", "apply", path, "--force", ...where])).toMatchObject({
      code: 107,
      errors: mentioning("revoked"),
    });
    expect(text).not.toContain(key);
  });

  it("refuse to put the cluster address on an interface that this host lacks", async () => {
    const wrong = join(directory, "wrong-interface.conf");
    writeFileSync(wrong, CLUSTER_CONF.replace("vmbr0", "vmbr-typo"));
    const before = text;
    expect(await quorate(["config", "apply", wrong, ...where])).toMatchObject({
      code: 107,
      errors: mentioning("vmbr-typo"),
    });
    expect(text).toBe(before);
  });

  it("move the master and wait until it has moved", async () => {
    const moved = await quorate(["master", "move", "8", "--json", ...where]);
    expect(JSON.parse(moved.out)).toMatchObject({ master: 8, term: 1 });
    expect((await quorate(["master", "move", "8", ...where])).out).toContain("already");
    await quorate(["node", "prio", "2", "0", ...where]);
    const voter = await quorate(["master", "move", "2", ...where]);
    expect(voter).toMatchObject({ code: 107, errors: expect.stringContaining("quorate node prio 2 N") });
    leader = 4;
  });

  it("report a missing quorum as such, and not as an election", async () => {
    isQuorate = false;
    const refused = await Promise.all(
      [["arm"], ["node", "prio", "2", "7"], ["config", "apply", file], ["master", "move", "8"]].map((args) =>
        quorate([...args, ...where]),
      ),
    );
    isQuorate = true;
    for (const end of refused) {
      expect(end).toMatchObject({ code: 2, errors: mentioning("no quorum") });
    }
  });

  it("retry an edit under a new master or after a concurrent change, but not a whole file", async () => {
    unsettledAnswers = 2;
    rivalChanges = 1;
    const edited = await quorate(["node", "prio", "8", "97", ...where]);
    expect([edited.code, edited.errors]).toEqual([0, ""]);
    expect(text).toMatch(/by somebody else[^]*$/);
    expect(text).toContain("prio: 97");
    rivalChanges = 1;
    const whole = await quorate(["config", "apply", file, "--force", ...where]);
    expect(whole).toMatchObject({ code: 1, errors: expect.stringContaining("Too late.") });
  });

  it("drain a node at once when VM management is off", async () => {
    const drained = await quorate(["node", "drain", "2", ...where]);
    expect(drained).toMatchObject({ code: 0, out: expect.stringContaining("Node 2 is empty") });
  });

  it("warn against switching off a drained node that the quorum needs", () => {
    const { config } = parseConfiguration(CLUSTER_CONF, "test.conf");
    expect(quorumWarningWithout(config, [2, 4, 8], 2)).toBe(null);
    expect(quorumWarningWithout(config, [2, 4], 2)).toMatch(/\b1 of 3\b.*\b2\b.*node 8\b/);
  });

  it("report that VM management is off, not that the actuator is down", async () => {
    const list = await quorate(["vm", "list", ...where]);
    expect(list).toMatchObject({ code: 1, errors: expect.stringContaining("no section `machines`") });
  });

  describe("with rules for VMs", () => {
    const run = (line: string) => quorate([...line.split(" "), ...where]);

    /** web runs on node 2, and may run only there. */
    function serveVms(answer = known): void {
      const before = { text, committed, leader };
      text = `${CLUSTER_CONF}machines {\n\tvm {\n\t\tname: web\n\t\thosts: 2\n\t}\n}\n`;
      committed = { ...committed, digest: revisionDigest(text) };
      leader = 4;
      const rules = [{ vm: "web", hosts: [2] }];
      const served = [
        bus.serve("failover-actuator", "machines", () => answer({ rules })),
        bus.serve("failover-actuator", "machine-plan-moves", () => {
          throw new QuorateError("MACHINE_BUSY", "No VM is moved.", "Later.");
        }),
      ];
      onTestFinished(() => {
        for (const each of served) each.unsubscribe();
        ({ text, committed, leader } = before);
      });
    }

    /** Answers each VM command with this change of a policy, and returns the list of the requests. */
    function servePolicy(policy: PolicyChange): unknown[] {
      const requests: unknown[] = [];
      const served = bus.serve("failover-actuator", "machine-command", (request) => {
        requests.push(request);
        return { effects: [], obstacles: [], outcome: [], notes: [], machines: [], updated: [], policy };
      });
      onTestFinished(() => served.unsubscribe());
      return requests;
    }

    it("say what a policy would change, in a dry run", async () => {
      serveVms();
      const previous = { prio: 0, move: "live", relocateAfterMs: null } as const;
      const rules = { before: { vm: "web", hosts: [2] }, after: { vm: "web" }, warnings: [] };
      const requests = servePolicy({ isChanged: true, node: 2, previous, rules });
      const { out } = await run("vm policy web --hosts default --prio 3 --move live --dry-run");
      expect(out).toMatch(/priority +0 -> 3\n +only on +2 -> default\n/);
      expect(requests).toMatchObject([{ isDryRun: true, command: { prio: 3 } }]);
    });

    it("give a remedy, once, for a VM that may not leave a drained host", async () => {
      let polls = 0;
      const blocked = [{ vm: "web", reason: { code: "VM_NO_ROOM" as const, message: "web fits nowhere." } }];
      const moved = [{ vm: "web", owner: 4, placement: GIVEN, movingTo: null }];
      serveVms((change) => known({ ...change, ...(++polls > 4 ? { table: moved } : { blocked }) }));
      const hints = (await run("node drain 2")).out.match(/(?<=quorate )vm policy .*/g);
      expect(hints).toEqual(["vm policy web --hosts default"]);
      const requests = servePolicy({ isChanged: true, node: 2 });
      expect((await run(hints?.[0] ?? "")).code).toBe(0);
      expect(requests).toMatchObject([
        { isDryRun: false, command: { vm: "web", rules: { hosts: "default" } } },
      ]);
    });

    it("say once that a drain waits for a paused VM, and how to resume it", async () => {
      let polls = 0;
      const reports = known().reports.map((report) => ({
        ...report,
        copies: report.copies.map((copy) => ({ ...copy, state: "paused" as const, held: true })),
      }));
      const moved = [{ vm: "web", owner: 4, placement: GIVEN, movingTo: null }];
      serveVms(() => known(++polls > 4 ? { table: moved } : { reports }));
      const { out } = await run("node drain 2");
      expect(out.match(/virsh resume web|quorate node undrain/g)).toEqual([
        "virsh resume web",
        "quorate node undrain",
      ]);
    });

    it("say that a drain has ended only if there was one", async () => {
      serveVms();
      const never = await run("node undrain 2 --bring-back");
      expect([never.out.includes("not drained"), never.errors.includes("has ended")]).toEqual([true, false]);
      await run("node drain 2 --no-wait");
      expect((await run("node undrain 2 --bring-back")).errors).toContain("has ended");
    });
  });

  it("print events as they come", async () => {
    const env = { ...process.env, QUORATE_CALLED_AS: "quorate" };
    const child = spawn(process.execPath, [MAIN, "events", ...where], {
      env,
      stdio: ["ignore", "pipe", "inherit"],
    });
    let out = "";
    child.stdout.setEncoding("utf8").on("data", (part: string) => {
      out += part;
    });
    await until(
      "an event",
      () => {
        events.publish("config", "armed", {
          old: null,
          new: null,
          reason: { code: "operator_arm", message: "Automatic failover is on again." },
          facts: {},
        });
        return out.includes("\n");
      },
      { timeoutMs: 60_000 },
    );
    child.kill("SIGTERM");
    expect(out).toMatch(/^[\d-]+ [\d:.]+ node 4 config\.armed: .+ \(operator_arm\)\n/);
  }, 90_000);

  it("exit with the documented codes and a remedy", async () => {
    const expected: Array<[string[], number, string]> = [
      [["node", "prio", "9", "1", ...where], 105, "2 (172.31.223.46)"],
      [["disarm", "--for", "soon", ...where], 64, "--for 30m"],
      [["node", "prio", "4", "-1", ...where], 64, "2147483647"],
      [["node", "prio", "4", "2147483648", ...where], 64, "2147483647"],
      [["bogus"], 64, "unknown command"],
      [["config", "check", join(directory, "none")], 78, "Cannot read"],
      [["status", "--run-dir", join(directory, "no")], 69, "what to do:"],
    ];
    const ends = await Promise.all(expected.map(([args]) => quorate(args)));
    ends.forEach((end, index) => {
      const [args, code, messages] = expected[index] ?? [[], 0, ""];
      expect([args, end.code], end.errors).toEqual([args, code]);
      expect(end.errors).toContain(messages);
    });
    const broken = join(directory, "broken.conf");
    writeFileSync(broken, CLUSTER_CONF.replace("prio: 99", "prio: high"));
    const check = await quorate(["config", "check", broken, "--json"]);
    expect(check.code).toBe(78);
    expect(JSON.parse(check.out)).toMatchObject({
      ok: false,
      config: null,
      diagnostics: [{ severity: "error", file: broken, line: 22, column: 9 }],
    });
    const messages = await quorate(["config", "check", broken]);
    expect(messages.code).toBe(78);
    expect(messages.out).toMatch(/broken\.conf:22:9: .*\n.*broken\.conf: refused: 1 error\n$/);
    expect(messages.out + messages.errors).not.toContain("config check");
  });

  it("read the state directory when the bus is down", async () => {
    const dead = join(directory, "dead");
    mkdirSync(dead);
    const args = ["--run-dir", dead, "--state-dir", stateDir];
    const status = JSON.parse((await quorate(["status", "--json", ...args])).out);
    expect(status).toMatchObject({
      node: { id: 4 },
      role: "unknown",
      term: 0,
      configuration: { version: 1, committed: false, source: "file" },
    });
    expect(status.ages.evaluatorFile).toBeGreaterThanOrEqual(0);
    expect((await quorate(["quorum", "-s", ...args])).code).toBe(2);
    expect((await quorate(["arm", ...args])).code).toBe(69);
  });
});

describe("quorate config", () => {
  it("tells a user other than root that root is required, not that the node is down", () => {
    const open = join(directory, "open");
    mkdirSync(open);
    for (const path of [directory, open]) chmodSync(path, 0o755);
    for (const name of ["node.json", "bus.json"]) copyFileSync(join(runDir, name), join(open, name));
    chmodSync(join(open, "bus.json"), 0o600);
    const nobody = { uid: 65_534, gid: 65_534, cwd: "/", encoding: "utf8" } as const;
    const status = spawnSync(process.execPath, [MAIN, "status", "--run-dir", open], nobody);
    expect(status.status).toBe(1);
    expect(status.stdout).toBe("");
    expect(status.stderr).toMatch(mentioning("root"));
  });

  it("show fails without a configuration, so that its output is not mistaken for an empty file", async () => {
    const bare = join(directory, "bare");
    mkdirSync(bare);
    const node = { nodeId: 4, clusterName: "VMmanager", stateDir: bare, runDir: bare, keysDir: directory };
    writeFileSync(
      join(bare, "node.json"),
      JSON.stringify({ ...node, configFile: file, busPort: 1, healthBase: 0 }),
    );
    const result = await quorate(["config", "show", "--run-dir", bare]);
    expect(result).toMatchObject({ code: 78, out: "", errors: expect.stringContaining("no readable") });
  });

  it("show --effective marks what is a default", async () => {
    const { out } = await quorate(["config", "show", "--effective", ...where]);
    expect(out).toMatch(/^totem\.token +1000 +default$/m);
    expect(out).toMatch(/^totem\.cluster_name +VMmanager +line 3$/m);
    expect(out).toMatch(/^quorum\.quorum +2 +derived$/m);
    const { values } = JSON.parse((await quorate(["config", "show", "--effective", "--json", ...where])).out);
    expect(values).toContainEqual({ path: "totem.token", value: "1000", origin: "default" });
  });
});
