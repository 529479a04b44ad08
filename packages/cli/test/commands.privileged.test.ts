import { spawn, spawnSync } from "node:child_process";
import { chmodSync, copyFileSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { CLUSTER_CONF, mentioning, until } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { FakeNode } from "./fake-node.ts";
import { runProgram, runProgramAs } from "./run-program.ts";

const MAIN = join(import.meta.dirname, "../src/main.ts");

let node: FakeNode;

beforeAll(async () => {
  node = await FakeNode.start();
});

afterAll(() => node.stop());

describe("commands on a node whose membership and actuator are down", () => {
  it("print the legacy tools' layouts when called by their names", async () => {
    const [ours, theirs] = await Promise.all([
      node.quorate("nodes"),
      runProgramAs("corolistener", ["-l", ...node.where]),
    ]);
    expect(ours.code).toBe(0);
    expect(theirs.out).toBe(ours.out);
    expect(ours.out).toContain("\n          4    172.31.223.47    joined             M       100\n");
    expect(ours.out).toContain("\n          2    172.31.223.46   unknown             -        99\n");
    const status = await runProgramAs("corosync-quorumtool", ["-s", ...node.where]);
    expect(status.code).toBe(0);
    expect(status.out).toContain("\nQuorate:          Yes\n");
    // Scripts for corosync-quorumtool expect 1 when nothing runs. `quorate` has a distinct exit code for that.
    const nowhere = ["-s", "--run-dir", join(node.directory, "nowhere")];
    expect((await runProgramAs("corosync-quorumtool", nowhere)).code).toBe(1);
    expect((await runProgram("quorum", ...nowhere)).code).toBe(69);
    const list = await runProgramAs("corosync-quorumtool", ["-l", ...node.where]);
    expect(list.out).toContain("\n         4          1 172.31.223.47 (local)\n");
  });

  it("report in status which services do not answer", async () => {
    const status = JSON.parse((await node.quorate("status", "--json")).out);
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
    node.server.kill("SIGSTOP");
    const asked = node.quorate("status", "--json");
    setTimeout(() => node.server.kill("SIGCONT"), 1000);
    const status = JSON.parse((await asked).out);
    expect(status).toMatchObject({ leader: 4, configuration: { committed: true } });
  });

  it("report that VM management is off, not that the actuator is down", async () => {
    const list = await node.quorate("vm", "list");
    expect(list).toMatchObject({ code: 1, errors: expect.stringContaining("no section `machines`") });
  });

  it("print events as they come", async () => {
    const env = { ...process.env, QUORATE_CALLED_AS: "quorate" };
    const child = spawn(process.execPath, [MAIN, "events", ...node.where], {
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
        node.events.publish("config", "armed", {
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
      [["node", "prio", "9", "1", ...node.where], 105, "2 (172.31.223.46)"],
      [["disarm", "--for", "soon", ...node.where], 64, "--for 30m"],
      [["node", "prio", "4", "-1", ...node.where], 64, "2147483647"],
      [["node", "prio", "4", "2147483648", ...node.where], 64, "2147483647"],
      [["bogus"], 64, "unknown command"],
      [["config", "check", join(node.directory, "none")], 78, "Cannot read"],
      [["status", "--run-dir", join(node.directory, "no")], 69, "what to do:"],
    ];
    const ends = await Promise.all(expected.map(([args]) => runProgram(...args)));
    ends.forEach((end, index) => {
      const [args, code, messages] = expected[index] ?? [[], 0, ""];
      expect([args, end.code], end.errors).toEqual([args, code]);
      expect(end.errors).toContain(messages);
    });
    const broken = join(node.directory, "broken.conf");
    writeFileSync(broken, CLUSTER_CONF.replace("prio: 99", "prio: high"));
    const check = await runProgram("config", "check", broken, "--json");
    expect(check.code).toBe(78);
    expect(JSON.parse(check.out)).toMatchObject({
      ok: false,
      config: null,
      diagnostics: [{ severity: "error", file: broken, line: 22, column: 9 }],
    });
    const messages = await runProgram("config", "check", broken);
    expect(messages.code).toBe(78);
    expect(messages.out).toMatch(/broken\.conf:22:9: .*\n.*broken\.conf: refused: 1 error\n$/);
    expect(messages.out + messages.errors).not.toContain("config check");
  });

  it("read the state directory when the bus is down", async () => {
    const dead = join(node.directory, "dead");
    mkdirSync(dead);
    const args = ["--run-dir", dead, "--state-dir", node.stateDir];
    const status = JSON.parse((await runProgram("status", "--json", ...args)).out);
    expect(status).toMatchObject({
      node: { id: 4 },
      role: "unknown",
      term: 0,
      configuration: { version: 1, committed: false, source: "file" },
    });
    expect(status.ages.evaluatorFile).toBeGreaterThanOrEqual(0);
    expect((await runProgram("quorum", "-s", ...args)).code).toBe(2);
    expect((await runProgram("arm", ...args)).code).toBe(69);
  });
});

describe("quorate config", () => {
  it("tells a user other than root that root is required, not that the node is down", () => {
    const open = join(node.directory, "open");
    mkdirSync(open);
    for (const path of [node.directory, open]) chmodSync(path, 0o755);
    for (const name of ["node.json", "bus.json"]) copyFileSync(join(node.runDir, name), join(open, name));
    chmodSync(join(open, "bus.json"), 0o600);
    const nobody = { uid: 65_534, gid: 65_534, cwd: "/", encoding: "utf8" } as const;
    const status = spawnSync(process.execPath, [MAIN, "status", "--run-dir", open], nobody);
    expect(status.status).toBe(1);
    expect(status.stdout).toBe("");
    expect(status.stderr).toMatch(mentioning("root"));
  });

  it("show fails without a configuration, so that its output is not mistaken for an empty file", async () => {
    const bare = join(node.directory, "bare");
    mkdirSync(bare);
    const description = {
      nodeId: 4,
      clusterName: "VMmanager",
      stateDir: bare,
      runDir: bare,
      keysDir: node.directory,
    };
    writeFileSync(
      join(bare, "node.json"),
      JSON.stringify({ ...description, configFile: node.file, busPort: 1, healthBase: 0 }),
    );
    const result = await runProgram("config", "show", "--run-dir", bare);
    expect(result).toMatchObject({ code: 78, out: "", errors: expect.stringContaining("no readable") });
  });

  it("show --effective marks what is a default", async () => {
    const { out } = await node.quorate("config", "show", "--effective");
    expect(out).toMatch(/^totem\.token +1000 +default$/m);
    expect(out).toMatch(/^totem\.cluster_name +VMmanager +line 3$/m);
    expect(out).toMatch(/^quorum\.quorum +2 +derived$/m);
    const { values } = JSON.parse((await node.quorate("config", "show", "--effective", "--json")).out);
    expect(values).toContainEqual({ path: "totem.token", value: "1000", origin: "default" });
  });
});
