import { type ChildProcess, execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Status } from "@quorate/queries";
import { HEALTH_PORTS, SERVICES, type ServiceName } from "@quorate/contracts";
import { makeHostKey, pidFilePath, readPidFile } from "@quorate/runtime";
import { until, temporaryDirectory } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { initNode } from "../src/commands/node/init.ts";

/**
 * The tests use the launcher, as systemd does, because the supervisor is a separate program from the rest of the
 * command line.
 */
const QUORATE = join(import.meta.dirname, "../bin/quorate");
const NAMES = ["nats-server", ...SERVICES];
const NAMESPACE = `quorate-cli-${process.pid}`;
const CONF = `totem {
	config_version: 1
	cluster_name: alone
	transport: udpu
}
cluster_ip {
	address: 10.98.0.100
	CloudIpDev: vmbr0
	CloudMask: 24
}
nodelist {
	node {
		ring0_addr: 10.98.0.2
		nodeid: 2
		prio: 100
	}
}
`;

let directory: string;
let runDir: string;
let config: string;
let supervisors: ChildProcess[];

function inNamespace(...args: string[]): string[] {
  return ["netns", "exec", NAMESPACE, ...args];
}

/** `ip netns exec` execs the command, so the child's pid is the supervisor's unless `before` adds a wrapper. */
function run(extra: string[] = [], before: string[] = []): { child: ChildProcess; printed: () => string } {
  const where = [
    "--state-dir",
    join(directory, "state"),
    "--run-dir",
    runDir,
    "--keys-dir",
    join(directory, "keys"),
  ];
  const command = [
    ...before,
    QUORATE,
    "node",
    "run",
    "--config",
    config,
    "--node-id",
    "2",
    ...where,
    ...extra,
  ];
  const child = spawn("ip", inNamespace(...command), { stdio: ["ignore", "pipe", "pipe"] });
  supervisors.push(child);
  let text = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream?.setEncoding("utf8").on("data", (part: string) => {
      text += part;
    });
  }
  return { child, printed: () => text };
}

function status(): Status {
  const args = inNamespace(QUORATE, "status", "--json", "--run-dir", runDir);
  return JSON.parse(execFileSync("ip", args, { encoding: "utf8" })) as Status;
}

function pids(): Array<number | undefined> {
  return NAMES.map((name) => readPidFile(pidFilePath(runDir, name))?.pid);
}

beforeAll(() => {
  directory = temporaryDirectory();
  runDir = join(directory, "run");
  config = join(directory, "cluster.conf");
  supervisors = [];
  writeFileSync(config, CONF);
  const ip = (...args: string[]) => execFileSync("ip", args);
  ip("netns", "add", NAMESPACE);
  ip("-n", NAMESPACE, "link", "set", "lo", "up");
  ip("-n", NAMESPACE, "link", "add", "vmbr0", "type", "bridge");
  ip("-n", NAMESPACE, "link", "set", "vmbr0", "up");
  ip("-n", NAMESPACE, "address", "add", "10.98.0.2/24", "dev", "vmbr0");
});

afterAll(() => {
  const left = execFileSync("ip", ["netns", "pids", NAMESPACE], { encoding: "utf8" });
  for (const pid of left.split("\n").filter((line) => line !== "")) process.kill(Number(pid), "SIGKILL");
  execFileSync("ip", ["netns", "del", NAMESPACE]);
  rmSync(directory, { recursive: true, force: true });
});

async function refused(
  extra: string[] = [],
  before: string[] = [],
): Promise<{ code: number; printed: string }> {
  const { child, printed } = run(extra, before);
  const [code] = (await once(child, "exit")) as [number];
  supervisors = supervisors.filter((other) => other !== child);
  return { code, printed: printed() };
}

/** Lets another program listen on a loopback port of the node, until the returned function is called. */
async function occupy(port: number): Promise<() => Promise<void>> {
  const script = `require("node:net").createServer().listen(${port}, "127.0.0.1", () => console.log("up"))`;
  const other = spawn("ip", inNamespace(process.execPath, "-e", script), {
    stdio: ["ignore", "pipe", "ignore"],
  });
  await once(other.stdout, "data");
  return async () => {
    other.kill("SIGKILL");
    await once(other, "exit");
  };
}

/** Returns the services whose port answers /readyz and /metrics with 200. */
function answering(services: readonly ServiceName[]): ServiceName[] {
  const answers = (service: ServiceName, path: string) => {
    const url = `http://127.0.0.1:${HEALTH_PORTS[service]}/${path}`;
    return spawnSync("ip", inNamespace("curl", "--fail", "--max-time", "10", url)).status === 0;
  };
  return services.filter((service) => answers(service, "readyz") && answers(service, "metrics"));
}

function pidOf(name: string): number {
  const running = readPidFile(pidFilePath(runDir, name));
  if (running === null) throw new Error(`${name} does not run`);
  return running.pid;
}

describe("quorate node run", () => {
  it("refuses to start with an invalid set-up, and gives a remedy", async () => {
    const without = await refused();
    expect(without.code).toBe(78);
    expect(without.printed).toContain("quorate init --config");
    const init = {
      config,
      nodeId: 2,
      stateDir: join(directory, "state"),
      keysDir: join(directory, "keys"),
      force: false,
    };
    await initNode(init);

    writeFileSync(config, CONF.replace("prio: 100", "prio: much"));
    expect(await refused()).toMatchObject({
      code: 78,
      printed: expect.stringMatching(/cluster\.conf:\d+:\d+: /),
    });
    writeFileSync(config, CONF);

    chmodSync(join(directory, "keys", "authkey"), 0o644);
    expect(await refused()).toMatchObject({ code: 78, printed: expect.stringContaining("chmod go=") });
    chmodSync(join(directory, "keys", "authkey"), 0o400);

    execFileSync("ip", ["-n", NAMESPACE, "address", "del", "10.98.0.2/24", "dev", "vmbr0"]);
    expect(await refused()).toMatchObject({
      code: 1,
      printed: expect.stringContaining("ip address add 10.98.0.2"),
    });
    execFileSync("ip", ["-n", NAMESPACE, "address", "add", "10.98.0.2/24", "dev", "vmbr0"]);

    const release = await occupy(7422);
    expect(await refused()).toMatchObject({ code: 1, printed: expect.stringContaining("ss -ltnp") });
    await release();
    expect(existsSync(pidFilePath(runDir, "supervisor"))).toBe(false);
  });

  it("leaves no process behind when it is stopped while it starts them", async () => {
    const { child } = run();
    const ended = once(child, "exit");
    await until("a first process", () => NAMES.some((name) => existsSync(pidFilePath(runDir, name))));
    child.kill("SIGTERM");
    await ended;
    expect(execFileSync("ip", ["netns", "pids", NAMESPACE], { encoding: "utf8" })).toBe("");
  });

  it("brings the node up while another program has a health port, and opens that port once it is free", async () => {
    const release = await occupy(HEALTH_PORTS["quorum-evaluator"]);
    const { printed } = run();
    await until("all processes", () => pids().every((pid) => pid !== undefined));
    await until("master", () => status().role === "master");
    const before = pids();
    expect(printed()).toContain("sport = :7402");
    const log = join(directory, "state", "log", "quorum-evaluator.log");
    await until("the warning", () => readFileSync(log, "utf8").includes("PORT_TAKEN"));
    await release();
    await until("all ports", () => answering(SERVICES).length === SERVICES.length);
    expect(pids()).toEqual(before);
  });

  it("answers the other health ports while the journal is frozen, and while it is dead", async () => {
    const others = SERVICES.filter((service) => service !== "journal");
    const [supervisor, journal] = [pidOf("supervisor"), pidOf("journal")];
    // A frozen supervisor cannot restart the journal.
    process.kill(supervisor, "SIGSTOP");
    try {
      process.kill(journal, "SIGSTOP");
      expect(answering(others)).toEqual(others);
      process.kill(journal, "SIGKILL");
      expect(answering(SERVICES.toReversed())).toEqual(others.toReversed());
    } finally {
      process.kill(supervisor, "SIGCONT");
    }
    await until("the journal's port", () => answering(["journal"]).length === 1);
  });

  it("refuses a second supervisor on the same run directory", async () => {
    expect(status()).toMatchObject({ quorate: "yes", leader: 2, clusterIp: { state: "present" } });
    const second = await refused();
    expect(second).toMatchObject({ code: 1, printed: expect.stringContaining("runs this node already") });
  });

  it("refuses a second supervisor in another pid namespace, and changes nothing", async () => {
    const files = () => ["node.json", "bus.json"].map((name) => readFileSync(join(runDir, name), "utf8"));
    const before = files();
    const elsewhere = ["--bus-port", "7499", "--health-base", "7481"];
    const second = await refused(elsewhere, ["unshare", "--pid", "--fork", "--mount-proc"]);
    expect(second).toMatchObject({ code: 1, printed: expect.stringContaining("in another container") });
    expect(files()).toEqual(before);
  });

  it("puts the reader's credentials, and nothing else, into a directory of their own", () => {
    expect(readdirSync(join(runDir, "reader"))).toEqual(["reader.json"]);
    expect(readFileSync(join(runDir, "reader/reader.json"))).toEqual(
      readFileSync(join(runDir, "reader.json")),
    );
  });

  it("revives no revoked token or key by restoring a version or applying a file", async () => {
    const quorate = (...args: string[]) =>
      execFileSync("ip", inNamespace(QUORATE, ...args, "--run-dir", runDir), {
        encoding: "utf8",
        stdio: "pipe",
      });
    const apply = (text: string) => {
      writeFileSync(join(directory, "applied.conf"), text);
      return quorate("config", "apply", join(directory, "applied.conf"));
    };
    const { ref } = JSON.parse(quorate("token", "create", "anna", "--json"));
    const withToken = quorate("config", "show");
    quorate("token", "revoke", "anna");
    quorate("config", "restore", ref.digest);
    expect(quorate("config", "show")).not.toContain("anna");
    apply(withToken);
    const current = quorate("config", "show");
    expect(current).not.toContain("anna");

    const key = makeHostKey(directory, 4).name;
    const node = `node {\nring0_addr: 10.98.0.4\nnodeid: 4\nprio: 0\nquorum_votes: 0\nhost_key: ${key}\n}`;
    const withNode = current
      .replace("nodelist {", `$&\n${node}`)
      .replace(/config_version: \d+/, "config_version: 99");
    apply(withNode);
    const { version } = status().configuration;
    // A node can be removed only once it is fenced.
    await expect.poll(() => apply(current), { timeout: 30_000 }).toContain("Committed");
    expect(() => apply(withNode)).toThrow(expect.objectContaining({ status: 107 }));
    quorate("config", "restore", String(version));
    expect(quorate("config", "show")).not.toContain(key);
  });

  it("restarts each process that is killed, and no other", async () => {
    for (const [index, name] of NAMES.entries()) {
      const before = pids();
      const killed = before[index];
      if (killed === undefined) throw new Error(`${name} does not run`);
      process.kill(killed, "SIGKILL");
      await until(`${name} again`, () => {
        const now = pids()[index];
        return now !== undefined && now !== killed;
      });
      expect(pids().filter((_pid, other) => other !== index)).toEqual(
        before.filter((_pid, other) => other !== index),
      );
    }
    await until("master", () => status().role === "master");
  });

  it("exits at once for a restart, and the next supervisor replaces the running services", async () => {
    const before = pids();
    const supervisor = supervisors.at(-1);
    supervisor?.kill("SIGUSR2");
    await until("the end", () => supervisor?.exitCode === 0);
    expect(pids()).toEqual(before);
    run();
    const isRenewed = (name: string, index: number) =>
      name === "nats-server" || pids()[index] !== before[index];
    await until("all renewed", () => NAMES.every(isRenewed), { timeoutMs: 60_000 });
    await until("master", () => status().role === "master");
  });

  it("leaves everything running when it is killed with -9, and the next supervisor adopts it", async () => {
    const before = pids();
    supervisors.at(-1)?.kill("SIGKILL");
    await until("gone", () => readPidFile(pidFilePath(runDir, "supervisor")) === null);
    expect(pids()).toEqual(before);
    // An invalid configuration file must not make the supervisor abandon running processes.
    writeFileSync(config, CONF.replace("prio: 100", "prio: much"));
    const { printed } = run();
    await until("adopted", () => printed().split("node.process_adopted").length > NAMES.length);
    expect(printed()).toContain("cluster.conf:");
    expect(pids()).toEqual(before);
    const killed = before.at(-1) ?? 0;
    process.kill(killed, "SIGKILL");
    await until("noticed", () => pids().at(-1) !== undefined && pids().at(-1) !== killed);
    writeFileSync(config, CONF);
  });

  it("stops everything on SIGTERM after leaving the cluster, and leaves nothing behind", async () => {
    const supervisor = supervisors.at(-1);
    supervisor?.kill("SIGTERM");
    await once(supervisor ?? supervisors[0] ?? process, "exit");
    expect(supervisor?.exitCode).toBe(0);
    expect(readdirSync(join(runDir, "pids"))).toEqual([]);
    expect(execFileSync("ip", ["netns", "pids", NAMESPACE], { encoding: "utf8" })).toBe("");
    for (const name of NAMES) {
      expect(readFileSync(join(directory, "state", "log", `${name}.log`), "utf8")).not.toBe("");
    }
  });

  it("starts from the committed configuration while the operator's file is invalid", async () => {
    writeFileSync(config, CONF.replace("prio: 100", "prio: much"));
    const { child, printed } = run();
    await until("all processes", () => pids().every((pid) => pid !== undefined));
    expect(printed()).toMatch(/cluster\.conf:\d+:\d+: /);
    await until("master", () => status().role === "master");
    await until("the note", () => status().degraded.some(({ code }) => code === "file_differs"));
    child.kill("SIGTERM");
    await once(child, "exit");
    writeFileSync(config, CONF);
  });
});
