import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { describe, expect, it, onTestFinished } from "vitest";
import { lockPrograms } from "../src/lock-programs.ts";
import { RealTimeProcess } from "../src/real-time-process.ts";

const PRIORITY = 3;
const isPermitted = spawnSync("chrt", ["--rr", "1", "true"]).status === 0;

/** A process with several threads, which runs each line that it reads and prints the result. */
async function startNode() {
  const script = `require("readline").createInterface({ input: process.stdin })
    .on("line", async (line) => console.log(String(await eval(line)).trim()))`;
  const child = spawn(process.execPath, ["-e", script], { stdio: ["pipe", "pipe", "inherit"] });
  onTestFinished(() => void child.kill("SIGKILL"));
  const run = async (line: string) => {
    child.stdin.write(`${line}\n`);
    return String(await once(child.stdout, "data"));
  };
  await run("0");
  return { pid: child.pid ?? 0, run };
}

/** The distinct real-time priorities of a process's threads. */
function prioritiesOf(pid: number): number[] {
  const priorities = readdirSync(`/proc/${pid}/task`).map((thread) =>
    Number(readFileSync(`/proc/${pid}/task/${thread}/stat`, "utf8").split(" ")[39]),
  );
  return [...new Set(priorities)];
}

describe("real-time scheduling", () => {
  it("covers every thread and no child, or is reported as refused", async () => {
    const { pid, run } = await startNode();
    const scheduling = new RealTimeProcess(PRIORITY);
    scheduling.reconcile(pid, 0);
    // The first asynchronous file operation starts libuv's threads.
    await run(`fs.promises.stat("/")`);
    scheduling.reconcile(pid, 1000);
    expect(prioritiesOf(pid)).toEqual([isPermitted ? PRIORITY : 0]);
    expect(scheduling.refusal).toBe(isPermitted ? null : "Operation not permitted");
    expect(await run(`child_process.execSync("chrt --pid $$")`)).toContain("SCHED_OTHER");
    scheduling.release(pid);
    expect(prioritiesOf(pid)).toEqual([0]);
  });

  it("is taken from a process that exceeds its allowance, and returned later", async () => {
    const { pid, run } = await startNode();
    const scheduling = new RealTimeProcess(PRIORITY);
    scheduling.reconcile(pid, 0);
    // The work is done at ordinary priority, so that it does not starve other tests.
    scheduling.release(pid);
    await run(
      "for (const from = process.cpuUsage(); Object.values(process.cpuUsage(from)).reduce((a, b) => a + b) < 2.1e6; );",
    );
    if (isPermitted) execFileSync("chrt", ["--rr", "--all-tasks", "--pid", String(PRIORITY), String(pid)]);
    scheduling.reconcile(pid, 1);
    expect([scheduling.isOverLimit, prioritiesOf(pid)]).toEqual([true, [0]]);
    scheduling.reconcile(pid, 60_000);
    expect([scheduling.isOverLimit, prioritiesOf(pid)]).toEqual([false, [isPermitted ? PRIORITY : 0]]);
  });
});

describe("locking programs", () => {
  function lock(programs: readonly string[]) {
    const results: (string | null)[] = [];
    const helper = lockPrograms(programs, (failure) => results.push(failure));
    onTestFinished(() => void helper.kill());
    return { pid: helper.pid ?? 0, results };
  }

  it("locks a program with its libraries, and reports the end of the lock", async () => {
    const { pid, results } = lock(["/bin/sh"]);
    await expect.poll(() => results, { timeout: 30_000 }).toEqual([null]);
    const locked = readFileSync(`/proc/${pid}/smaps`, "utf8")
      .split(/^(?=[\da-f]+-)/m)
      .filter((mapping) => /^VmFlags:.* lo /m.test(mapping));
    expect(locked).toContainEqual(expect.stringContaining("sh\n"));
    expect(locked).toContainEqual(expect.stringContaining("/libc.so"));
    process.kill(pid);
    await expect.poll(() => results, { timeout: 30_000 }).toEqual([null, expect.stringContaining("ended")]);
  });

  it("names a program that it cannot lock", async () => {
    const { results } = lock(["/nonexistent"]);
    await expect.poll(() => results, { timeout: 30_000 }).toEqual([expect.stringContaining("/nonexistent")]);
  });
});
