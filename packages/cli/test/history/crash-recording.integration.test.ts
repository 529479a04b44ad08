/**
 * A service with a real core crashes on an assertion in that core. Its crash recording must replay to the same error.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { crashRecordings } from "@quorate/runtime";
import { mentioning } from "@quorate/testing";
import { afterEach, beforeEach, expect, it } from "vitest";
import { replay } from "../../src/commands/history/recording.ts";

let directory: string;
let run: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "quorate-crash-"));
  run = join(directory, "run");
  mkdirSync(run);
  const bus = { url: "nats://127.0.0.1:1", user: "a", password: "b" };
  writeFileSync(join(run, "bus.json"), JSON.stringify(bus));
  const node = {
    nodeId: 2,
    clusterName: "crashing",
    stateDir: directory,
    runDir: run,
    keysDir: directory,
    configFile: "x",
    busPort: 1,
    healthBase: 0,
  };
  writeFileSync(join(run, "node.json"), JSON.stringify(node));
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

const source = (path: string) => JSON.stringify(join(import.meta.dirname, "../../..", path));

/** Runs a service that steps the evaluator's core `ticks` times, and then gives it an unknown input. */
async function crash(ticks: number): Promise<{ code: unknown; printed: string }> {
  const script = join(directory, "main.ts");
  writeFileSync(
    script,
    `import { InputRecorder, runService } from ${source("runtime/src/index.ts")};
     import { initialState, startQuorum, stepQuorum } from ${source("core-quorum/src/index.ts")};
     import { hostConfig } from ${source("corosync-conf/src/index.ts")};
     const nodes = [2, 4, 8].map((id) => \` node {\\n  ring0_addr: 10.0.0.\${id}\\n  nodeid: \${id}\\n }\`).join("\\n");
     const text = \`totem {\\n config_version: 1\\n cluster_name: C\\n transport: udpu\\n}\\nnodelist {\\n\${nodes}\\n}\\n\`;
     await runService("quorum-evaluator", async ({ nodeId }) => {
       const config = hostConfig(text, "cluster.conf");
       const ref = { term: 0, version: 1, digest: "ab".repeat(32) };
       const boot = { nowUs: 1, bootId: "00000000000000aa", seed: 1 };
       let state = startQuorum(initialState(config, ref, nodeId), boot);
       const recorder = new InputRecorder({ service: "quorum-evaluator", node: nodeId });
       const step = (input, nowUs) => {
         ({ state } = recorder.run(state, { input, nowUs }, () => stepQuorum(state, input, nowUs)));
       };
       for (let tick = 1; tick <= ${ticks}; tick++) step({ kind: "tick", drainedUs: 0 }, tick * 20000);
       setImmediate(() => step({ kind: "unheard-of", drainedUs: 0 }, ${ticks + 1} * 20000));
       await new Promise((resolve) => setTimeout(resolve, 60000));
     });`,
  );
  const args = [script, "--node-id", "2", "--state-dir", directory, "--run-dir", run];
  const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "pipe"] });
  let printed = "";
  for (const stream of [child.stdout, child.stderr])
    stream.on("data", (part: Buffer) => void (printed += part));
  const [code] = await once(child, "exit");
  return { code, printed };
}

it("replays to the same error, and the log names the file", { timeout: 60_000 }, async () => {
  const { code, printed } = await crash(300);
  expect(code).toBe(1);
  const [left, ...more] = crashRecordings(directory);
  expect(more).toEqual([]);
  expect(left?.service).toBe("quorum-evaluator");
  const path = left?.path ?? "";
  expect(printed).toContain(path);
  expect(statSync(path).mode & 0o777).toBe(0o600);
  const { text, exit, json } = replay(path, false);
  expect(text).toMatch(/cluster crashing.*\nnode 2 quorum-evaluator: 301 steps, .*equal, digest/);
  expect(text).toMatch(mentioning("crashed", "last step", "unheard-of"));
  expect(exit).toBe(0);
  expect(json).toMatchObject({ equal: true });
  // A crash recording has a digest like any other, so truncation is detected.
  const bytes = readFileSync(path);
  writeFileSync(path, bytes.subarray(0, bytes.length - 10));
  expect(() => replay(path, false)).toThrow(mentioning("damaged"));
});

it("still exits when the recording cannot be written", { timeout: 60_000 }, async () => {
  writeFileSync(join(directory, "crash"), "in the way");
  chmodSync(join(directory, "crash"), 0o400);
  const { code, printed } = await crash(3);
  expect(code).toBe(1);
  expect(printed).toMatch(/not kept: .*EEXIST/);
});
