import { spawn } from "node:child_process";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory, until } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { logLine } from "../src/commands/history/process-log.ts";
import { runProgramAs } from "./run-program.ts";

const MAIN = join(import.meta.dirname, "../src/main.ts");

const quorate = (args: string[]) => runProgramAs(undefined, args);

let stateDir: string;
let where: string[];

beforeAll(() => {
  stateDir = temporaryDirectory();
  where = ["--run-dir", stateDir];
  mkdirSync(join(stateDir, "log"));
  const paths = { stateDir, runDir: stateDir, keysDir: stateDir, configFile: join(stateDir, "cluster.conf") };
  const node = { nodeId: 4, clusterName: "VMmanager", ...paths, busPort: 4222, healthBase: 0 };
  writeFileSync(join(stateDir, "node.json"), JSON.stringify(node));
});

afterAll(() => rmSync(stateDir, { recursive: true, force: true }));

describe("quorate log", () => {
  it("merges the processes' logs by time, and formats them", async () => {
    const at = (second: number) => `2026-11-22T10:00:0${second}.000Z`;
    const entry = { level: "info", service: "membership", node: 4 };
    const first = JSON.stringify({ ...entry, time: at(1), message: "one" });
    const third = JSON.stringify({ ...entry, time: at(3), message: "three", hint: "Look.", port: 5 });
    writeFileSync(join(stateDir, "log", "membership.log"), `${first}\n${third}\n`);
    writeFileSync(
      join(stateDir, "log", "quorum-evaluator.log"),
      `${JSON.stringify({ ...entry, time: at(2), message: "two" })}\n`,
    );
    const { out } = await quorate(["log", "--raw", ...where]);
    expect(out).toBe(
      `${at(1)} membership info: one\n${at(2)} quorum-evaluator info: two\n` +
        `${at(3)} membership info: three What to do: Look. (port=5)\n`,
    );
    expect((await quorate(["log", "-n", "1", "quorum-evaluator", ...where])).out).toContain("two");
    expect((await quorate(["log", "nobody", ...where])).code).toBe(64);
    expect(logLine("nats-server", "[7] 2026/11/22 16:52:45.889961 [INF] Ready").text).toContain(
      "nats-server inf: Ready",
    );
  });

  it("continues in the older files after a recent rotation", async () => {
    const at = (second: number) => `2026-11-22T11:00:0${second}.000Z`;
    const entry = (second: number, message: string) =>
      `${JSON.stringify({ level: "info", time: at(second), message })}\n`;
    const path = join(stateDir, "log", "rotated.log");
    writeFileSync(`${path}.2`, entry(1, "one"));
    writeFileSync(`${path}.1`, entry(2, "two") + entry(3, "three"));
    writeFileSync(path, entry(4, "four"));
    const log = async (limit: number) => (await quorate(["log", "rotated", "-n", `${limit}`, ...where])).out;
    const messages = (out: string) => [...out.matchAll(/info: (\w+)/g)].map((match) => match[1]);
    expect(messages(await log(1))).toEqual(["four"]);
    expect(messages(await log(2))).toEqual(["three", "four"]);
    expect(messages(await log(9))).toEqual(["one", "two", "three", "four"]);
  });

  it("follows across a rotation without losing the lines written just before it", async () => {
    const path = join(stateDir, "log", "followed.log");
    const raw = (message: string) => `${JSON.stringify({ level: "info", message })}\n`;
    writeFileSync(path, raw("first"));
    const child = spawn(process.execPath, [MAIN, "log", "-f", "followed", ...where], {
      env: { ...process.env, QUORATE_CALLED_AS: "quorate" },
      stdio: ["ignore", "pipe", "inherit"],
    });
    let out = "";
    child.stdout.setEncoding("utf8").on("data", (part: string) => {
      out += part;
    });
    await until("the first line", () => out.includes("first"), { timeoutMs: 60_000 });
    writeFileSync(`${path}.1`, raw("first") + raw("second"));
    writeFileSync(path, "");
    await until("the line before the rotation", () => out.includes("second"));
    writeFileSync(path, raw("third"));
    await until("the line after it", () => out.includes("third"));
    child.kill("SIGTERM");
    expect(out.match(/first|second|third/g)).toEqual(["first", "second", "third"]);
  }, 90_000);
});
