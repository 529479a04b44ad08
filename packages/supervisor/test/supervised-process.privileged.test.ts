import { type ChildProcess, fork, spawn } from "node:child_process";
import { once } from "node:events";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { identifyProcess, isAlive, type ProcessIdentity, pidFilePath, readPidFile } from "@quorate/runtime";
import { mentioning, temporaryDirectory, until } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { lastLogMessage, RETAINED_LOGS, openLog, rotateLog, rotateLogs } from "../src/log-file.ts";
import type { Program } from "../src/programs.ts";
import { findRunning, SupervisedProcess } from "../src/supervised-process.ts";

let directory: string;
let paths: { runDir: string; stateDir: string };
let supervised: SupervisedProcess[];
let supervisors: ChildProcess[];
const seen = {
  started: [] as number[],
  adopted: [] as number[],
  renewed: [] as [number, number][],
  ended: [] as string[],
  waits: [] as number[],
};

beforeEach(() => {
  directory = temporaryDirectory();
  paths = { runDir: join(directory, "run"), stateDir: join(directory, "state") };
  mkdirSync(join(paths.runDir, "pids"), { recursive: true });
  mkdirSync(join(paths.stateDir, "log"), { recursive: true });
  supervised = [];
  supervisors = [];
  for (const list of Object.values(seen)) list.length = 0;
});

afterEach(async () => {
  for (const child of supervisors) child.kill("SIGKILL");
  const running = readPidFile(pidFilePath(paths.runDir, "napper"));
  await Promise.all(supervised.map((one) => one.stop(1000)));
  if (running !== null && isAlive(running)) process.kill(running.pid, "SIGKILL");
  rmSync(directory, { recursive: true, force: true });
});

const PLAIN = { urgent: false, hasSuccessors: false, content: () => [""] };

function napper(script = `exec sleep 1000.${process.pid}`): Program {
  return { name: "napper", command: "/bin/sh", args: ["-c", script], environment: {}, ...PLAIN };
}

function supervise(program: Program): SupervisedProcess {
  const one = new SupervisedProcess(program, paths, {
    started: (_name, { pid }) => seen.started.push(pid),
    adopted: (_name, { pid }) => seen.adopted.push(pid),
    renewed: (_name, { pid }, previous) => seen.renewed.push([previous, pid]),
    ended: (_name, _pid, how, restartInMs) => {
      seen.ended.push(how);
      seen.waits.push(restartInMs);
    },
  });
  supervised.push(one);
  one.start(findRunning([program], paths.runDir).get(program.name) ?? null);
  return one;
}

function current(one: SupervisedProcess): ProcessIdentity {
  if (one.current === null) throw new Error("nothing runs");
  return one.current;
}

describe("supervised process", () => {
  it("is restarted at once when killed, and has a pid file", async () => {
    const one = supervise(napper());
    const first = current(one);
    expect(readPidFile(pidFilePath(paths.runDir, "napper"))).toEqual(first);
    process.kill(first.pid, "SIGKILL");
    await until("a second one", () => one.current !== null && one.current.pid !== first.pid);
    expect(seen.waits).toEqual([0]);
    expect(seen.ended).toEqual(["killed by SIGKILL"]);
    expect(readPidFile(pidFilePath(paths.runDir, "napper"))).toEqual(current(one));
  });

  // Only root may set the timer slack of another process.
  it("gets the timer slack that its program specifies", () => {
    const { pid } = current(supervise({ ...napper(), timerSlackUs: 5000 }));
    expect(readFileSync(`/proc/${pid}/timerslack_ns`, "utf8")).toBe("5000000\n");
  });

  it("backs off when it keeps exiting, and reports its last log message", async () => {
    supervise(napper('echo \'{"message":"the port is taken.","hint":"Free it."}\'; exit 7'));
    await until("three ends", () => seen.ended.length >= 3);
    expect(seen.waits.slice(0, 3)).toEqual([0, 100, 300]);
    expect(seen.ended[0]).toBe("exit 7: the port is taken. Free it.");
  });

  it("reports a full disk when the log is not writable, and never a message of an earlier incarnation", async () => {
    const log = join(paths.stateDir, "log", "napper.log");
    writeFileSync(log, "all was well\n");
    supervise(napper("exit 1"));
    await until("an end", () => seen.ended.length >= 1);
    expect(seen.ended[0]).toBe("exit 1");
    rmSync(log);
    // /dev/full refuses writes like a file on a full disk.
    symlinkSync("/dev/full", log);
    const before = seen.ended.length;
    await until("two more ends", () => seen.ended.length >= before + 2);
    expect(seen.ended.at(-1)).toMatch(mentioning("exit 1", "log", "full"));
  });

  it("reports a missing program, and keeps trying", async () => {
    supervise({ ...napper(), command: "/nowhere/napper" });
    await until("an end", () => seen.ended.length >= 2);
    expect(seen.ended[0]).toContain("ENOENT");
  });

  it("is stopped by SIGTERM, and by SIGKILL if it ignores that", async () => {
    const gentle = supervise(napper());
    const first = current(gentle);
    await gentle.stop(5000);
    expect(isAlive(first)).toBe(false);
    expect(existsSync(pidFilePath(paths.runDir, "napper"))).toBe(false);
    const stubborn = supervise(napper(`trap '' TERM; echo deaf; exec sleep 1000.${process.pid}`));
    const second = current(stubborn);
    await until("the trap", () => readFileSync(stubborn.logFile, "utf8").includes("deaf"));
    await stubborn.stop(50);
    expect(isAlive(second)).toBe(false);
  });

  it("survives a kill -9 of its supervisor, and is adopted by the next one", async () => {
    const script = join(directory, "supervisor.ts");
    const module = join(import.meta.dirname, "../src/supervised-process.ts");
    writeFileSync(
      script,
      `import { SupervisedProcess } from ${JSON.stringify(module)};
       const one = new SupervisedProcess(${JSON.stringify(napper())}, ${JSON.stringify(paths)},
         { started() { process.send("up"); }, adopted() {}, ended() {} });
       one.start(null);
       setInterval(() => {}, 1000);`,
    );
    const supervisor = fork(script, { stdio: "inherit" });
    supervisors.push(supervisor);
    await once(supervisor, "message");
    supervisor.kill("SIGKILL");
    await once(supervisor, "exit");
    const orphan = readPidFile(pidFilePath(paths.runDir, "napper"));
    expect(orphan).not.toBeNull();

    const next = supervise(napper());
    expect(current(next)).toEqual(orphan);
    expect(next.needsPolling).toBe(true);
    expect(seen.adopted).toEqual([orphan?.pid]);
    expect(seen.started).toEqual([]);

    process.kill(current(next).pid, "SIGKILL");
    await until("noticed and started again", () => {
      next.poll();
      return seen.started.length === 1;
    });
    expect(next.needsPolling).toBe(false);
  });

  /** A minimal service. When it becomes active it logs its pid, and whether another instance is active too. */
  const service = (rest = ""): Program => {
    const script = join(directory, "service.ts");
    const runtime = JSON.stringify(join(import.meta.dirname, "../../runtime/src/process/successor.ts"));
    writeFileSync(
      script,
      `import { appendFileSync, existsSync, rmSync, writeFileSync } from "node:fs";
       import { waitForTakeover } from ${runtime};
       ${rest}
       await waitForTakeover(() => Promise.resolve());
       const held = ${JSON.stringify(join(directory, "held"))};
       console.log(process.pid, existsSync(held) ? "beside another" : "alone");
       writeFileSync(held, "");
       process.on("SIGUSR2", () => { rmSync(held); process.exit(0); });
       setInterval(() => {}, 1000);`,
    );
    return { ...napper(), command: process.execPath, args: [script], hasSuccessors: true };
  };
  const logLines = (one: SupervisedProcess) => readFileSync(one.logFile, "utf8").trim().split("\n");
  const { signal } = new AbortController();
  /** The time that a Node process may need to start on a busy computer. */
  const START_LIMIT_MS = 30_000;

  it("is replaced by a preloaded successor, which begins only after it has exited", async () => {
    const one = supervise(service());
    const first = current(one);
    await until("the first", () => logLines(one)[0] === `${first.pid} alone`, { timeoutMs: START_LIMIT_MS });
    await one.replace(await one.load(signal));
    const second = current(one);
    expect(isAlive(first)).toBe(false);
    expect(readPidFile(pidFilePath(paths.runDir, "napper"))).toEqual(second);
    await until("the second", () => logLines(one)[1] === `${second.pid} alone`, {
      timeoutMs: START_LIMIT_MS,
    });
    expect(seen.renewed).toEqual([[first.pid, second.pid]]);
    expect(seen.ended).toEqual([]);
    process.kill(second.pid, "SIGKILL");
    await until("a third", () => one.current !== null && one.current.pid !== second.pid);
    expect(seen.ended).toEqual(["killed by SIGKILL"]);
  });

  it("is replaced by its standby when it is killed, and stops the standby when it stops", async () => {
    const loaded = join(directory, "loaded");
    const one = supervise(service(`appendFileSync(${JSON.stringify(loaded)}, process.pid + "\\n");`));
    const loadedPids = () => readFileSync(loaded, "utf8").trim().split("\n").map(Number);
    const first = current(one);
    await until("the first", () => logLines(one)[0] === `${first.pid} alone`, { timeoutMs: START_LIMIT_MS });
    await one.loadStandby(signal);
    await one.loadStandby(signal);
    const [, standby, ...more] = loadedPids();
    expect(more).toEqual([]);
    expect(logLines(one)).toHaveLength(1);

    rmSync(pidFilePath(paths.runDir, "napper"));
    expect(findRunning([one.program], paths.runDir).get("napper")).toEqual(first);

    process.kill(first.pid, "SIGKILL");
    await until("the standby begins", () => logLines(one)[1]?.startsWith(`${standby} `) === true);
    expect(seen.started).toEqual([first.pid, standby]);
    expect(readPidFile(pidFilePath(paths.runDir, "napper"))?.pid).toBe(standby);

    await one.loadStandby(signal);
    const next = identifyProcess(loadedPids()[2] ?? 0);
    expect(next).not.toBeNull();
    await one.stop(5000);
    await until("the standby ends", () => next !== null && !isAlive(next));
  });

  it("keeps running when its successor fails to load or is aborted", async () => {
    const one = supervise(service());
    const first = current(one);
    await until("the first", () => logLines(one)[0] === `${first.pid} alone`, { timeoutMs: START_LIMIT_MS });
    service('console.log("a part is missing"); process.exit(3);');
    await expect(one.load(signal)).rejects.toThrow("exit 3: a part is missing");
    service("await new Promise(() => setInterval(() => {}, 1000));");
    const ending = new AbortController();
    const loading = one.load(ending.signal);
    setTimeout(() => ending.abort(), 300);
    await expect(loading).rejects.toThrow("interrupted");
    service();
    const late = new AbortController();
    const waiting = await one.load(late.signal);
    late.abort();
    await until("its end", () => waiting?.child.signalCode === "SIGKILL");
    expect(current(one)).toEqual(first);
    expect(isAlive(first)).toBe(true);
    expect(seen.ended).toEqual([]);
  });

  it("is not taken for another user's process with the same arguments", () => {
    const program = { ...napper(), command: "sleep", args: [`1001.${process.pid}`] };
    const other = spawn(program.command, program.args, { uid: 65_534, cwd: "/" });
    supervisors.push(other);
    expect(findRunning([program], paths.runDir).size).toBe(0);
    expect(findRunning([{ ...program, uid: 65_534 }], paths.runDir).get("napper")?.pid).toBe(other.pid);
  });

  it("is recognised by its arguments when its pid file is lost", async () => {
    const first = supervise(napper());
    const identity = current(first);
    await until("sleeping", () => readFileSync(`/proc/${identity.pid}/cmdline`, "utf8").startsWith("sleep"));
    rmSync(pidFilePath(paths.runDir, "napper"));
    const program: Program = {
      name: "napper",
      command: "sleep",
      args: [`1000.${process.pid}`],
      environment: {},
      ...PLAIN,
    };
    const second = supervise(program);
    expect(current(second)).toEqual(identity);
  });
});

describe("log files", () => {
  it("are rotated by copy and truncate, with three old files, while the writer continues", () => {
    const path = join(directory, "x.log");
    const writer = openLog(path);
    for (let round = 1; round <= 5; round++) {
      writeFileSync(writer, `round ${round} ${"x".repeat(100)}\n`);
      expect(rotateLog(path, 1000)).toBe(false);
      expect(rotateLog(path, 100)).toBe(true);
    }
    writeFileSync(writer, "now\n");
    expect(readFileSync(path, "utf8")).toBe("now\n");
    expect(readFileSync(`${path}.1`, "utf8")).toContain("round 5");
    expect(readFileSync(`${path}.${RETAINED_LOGS}`, "utf8")).toContain("round 3");
    expect(existsSync(`${path}.${RETAINED_LOGS + 1}`)).toBe(false);
    expect(lastLogMessage(path)).toBe("now");
    expect(lastLogMessage(join(directory, "none"))).toBe("");
  });

  it("are rotated for the managed service too, which the supervisor does not start", () => {
    const log = join(directory, "log");
    mkdirSync(log, { recursive: true });
    for (const name of ["membership", "managed-service"]) writeFileSync(join(log, `${name}.log`), "12345\n");
    writeFileSync(join(log, "small.log"), "1\n");
    rotateLogs(log, 5);
    expect(readdirSync(log).sort()).toEqual([
      "managed-service.log",
      "managed-service.log.1",
      "membership.log",
      "membership.log.1",
      "small.log",
    ]);
    expect(readFileSync(join(log, "managed-service.log"), "utf8")).toBe("");
  });

  it("are truncated even if the copy cannot be written", () => {
    const path = join(directory, "x.log");
    writeFileSync(path, "12345\n");
    // A directory cannot be overwritten, so it simulates a disk that refuses writes.
    mkdirSync(join(`${path}.1`, "in the way"), { recursive: true });
    mkdirSync(`${path}.2`);
    mkdirSync(join(`${path}.2`, "in the way"));
    expect(rotateLog(path, 5)).toBe(true);
    expect(readFileSync(path, "utf8")).toBe("");
  });
});
