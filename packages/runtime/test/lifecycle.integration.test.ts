import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { temporaryDirectory } from "./nats-fixture.ts";

let directory: string;
let children: ChildProcess[];

beforeEach(() => {
  directory = temporaryDirectory();
  children = [];
});
afterEach(() => {
  for (const child of children) child.kill("SIGKILL");
  rmSync(directory, { recursive: true, force: true });
});

function writeRunFiles(): void {
  mkdirSync(join(directory, "run"));
  const node = {
    nodeId: 2,
    clusterName: "x",
    stateDir: directory,
    runDir: directory,
    keysDir: directory,
    configFile: "x",
  };
  writeFileSync(join(directory, "run", "node.json"), JSON.stringify({ ...node, busPort: 1, healthBase: 0 }));
  const bus = { url: "nats://127.0.0.1:1", user: "a", password: "b" };
  writeFileSync(join(directory, "run", "bus.json"), JSON.stringify(bus));
}

/** Starts a minimal service in the way that the supervisor does. */
function start(body: string): { child: ChildProcess; output: () => string } {
  const kit = join(import.meta.dirname, "../src/index.ts");
  const script = join(directory, "main.ts");
  writeFileSync(
    script,
    `import { runService } from ${JSON.stringify(kit)};
     import { QuorateError } from ${JSON.stringify(join(import.meta.dirname, "../../contracts/src/index.ts"))};
     await runService("membership", async (context, lifecycle) => { ${body} });`,
  );
  const args = [script, "--node-id", "2", "--state-dir", directory, "--run-dir", join(directory, "run")];
  const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "pipe"] });
  children.push(child);
  let text = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream?.setEncoding("utf8").on("data", (part: string) => {
      text += part;
    });
  }
  return { child, output: () => text };
}

describe("a service", () => {
  it("runs its stop hooks in reverse order on SIGTERM, and exits with 0", async () => {
    writeRunFiles();
    const { child, output } = start(`
      lifecycle.onStop("first", () => console.log("stop first"));
      lifecycle.onStop("second", async () => console.log("stop second"));
      setInterval(() => {}, 1000);
      console.log("up", context.nodeId, context.authkeyFile);`);
    await until("up", () => output().includes("up 2"));
    child.kill("SIGTERM");
    expect(await once(child, "exit")).toEqual([0, null]);
    expect(output()).toMatch(/stop second\nstop first/);
  });

  it("exits anyway if a stop hook hangs", async () => {
    writeRunFiles();
    const { child, output } = start(`
      lifecycle.onStop("stuck", () => new Promise(() => {}));
      setInterval(() => {}, 1000);
      console.log("up");`);
    await until("up", () => output().includes("up"));
    child.kill("SIGTERM");
    expect(await once(child, "exit")).toEqual([0, null]);
  });

  it.each([
    ["when the moment has come", "setTimeout(() => { console.log('come'); resolve(); }, 50)", "up\ncome\n"],
    ["also when it does not come", "", "up\n"],
  ])("exits for a successor %s, without running its stop hooks", async (_, moment, wanted) => {
    writeRunFiles();
    const { child, output } = start(`
      lifecycle.onStop("all", () => console.log("stopped"));
      lifecycle.onSuccession(() => new Promise((resolve) => { ${moment} }));
      setInterval(() => {}, 1000);
      console.log("up");`);
    await until("up", () => output().includes("up"));
    child.kill("SIGUSR2");
    expect(await once(child, "exit")).toEqual([0, null]);
    expect(output().slice(output().indexOf("up"))).toBe(wanted);
  });

  it("logs the code and remedy of an uncaught QuorateError, and exits with its code", async () => {
    writeRunFiles();
    const { child, output } = start(`
      setTimeout(() => { throw new QuorateError("KEY_MODE", "The key is open.", "chmod it."); }, 1);`);
    expect(await once(child, "exit")).toEqual([78, null]);
    expect(output()).toContain('"code":"KEY_MODE","hint":"chmod it.","message":"The key is open."');
  });

  it("logs the stack of an unhandled rejection, and exits with 1", async () => {
    writeRunFiles();
    const { child, output } = start(
      `void Promise.reject(new Error("a broken invariant")); setInterval(() => {}, 1000);`,
    );
    expect(await once(child, "exit")).toEqual([1, null]);
    expect(output()).toContain("a broken invariant");
  });

  it("prints a remedy if the node was never started on this host", async () => {
    const { child, output } = start("");
    expect(await once(child, "exit")).toEqual([69, null]);
    expect(output()).toContain("systemctl start quorate");
  });
});
