import { spawn } from "node:child_process";
import { closeSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { LogOutput } from "../src/telemetry/log-output.ts";

let directory: string;
beforeEach(() => {
  directory = temporaryDirectory();
});
afterEach(() => rmSync(directory, { recursive: true }));

describe("a log line that cannot be written", () => {
  it("does not end the process that logs", async () => {
    const script = `
      import { createLogger } from ${JSON.stringify(join(import.meta.dirname, "../src/telemetry/logger.ts"))};
      const logger = createLogger({ service: "test", node: 2 });
      for (let line = 0; line < 100; line += 1) logger.info({ line }, "to a disk without room");
      setTimeout(() => process.exit(5), 1);
    `;
    const full = openSync("/dev/full", "w");
    const child = spawn(process.execPath, ["--input-type=module", "--eval", script], {
      stdio: ["ignore", full, "inherit"],
    });
    closeSync(full);
    expect(await new Promise((resolve) => child.once("exit", resolve))).toBe(5);
  });

  it("is counted, and reported with the next line that can", () => {
    const path = join(directory, "log");
    const causes: string[] = [];
    const lostLine = (count: number, why: string) => {
      causes.push(why);
      return `lost ${count}\n`;
    };
    // A read-only descriptor refuses writes. It accepts them once its number is reused for a writable file.
    writeFileSync(path, "");
    const descriptor = openSync(path, "r");
    const output = new LogOutput(descriptor, lostLine);
    output.write("one\n");
    output.write("two\n");
    closeSync(descriptor);
    expect(openSync(path, "a")).toBe(descriptor);
    output.write("three\n");
    output.write("four\n");
    closeSync(descriptor);
    expect(readFileSync(path, "utf8")).toBe("lost 2\nthree\nfour\n");
    expect(new Set(causes)).toEqual(new Set(["EBADF"]));
  });
});

describe("a log in a file", () => {
  it("is written by another thread, and is complete and in order once the process has exited", async () => {
    const script = `
      import { fstatSync } from "node:fs";
      import { createLogger } from ${JSON.stringify(join(import.meta.dirname, "../src/telemetry/logger.ts"))};
      const logger = createLogger({ service: "test", node: 2 });
      logger.info("first");
      logger.info("bytes by then: " + fstatSync(1).size);
      while (fstatSync(1).size === 0) await new Promise(setImmediate);
      logger.info("last");
      process.exit(0);
    `;
    const path = join(directory, "log");
    const file = openSync(path, "a");
    const child = spawn(process.execPath, ["--input-type=module", "--eval", script], {
      stdio: ["ignore", file, "inherit"],
      timeout: 20_000,
    });
    closeSync(file);
    await new Promise((resolve) => child.once("exit", resolve));
    expect(readFileSync(path, "utf8").match(/(?<="message":")[^"]*/g)).toEqual([
      "first",
      "bytes by then: 0",
      "last",
    ]);
  });

  it("buffers a megabyte while the disk hangs, and counts the lines beyond that", () => {
    const path = join(directory, "log");
    const file = openSync(path, "a");
    const output = new LogOutput(file, (count) => `lost ${count}\n`);
    const line = `${"x".repeat(1023)}\n`;
    for (let count = 0; count < 1030; count += 1) output.writeAsync(line);
    output.flush();
    closeSync(file);
    expect(readFileSync(path, "utf8").slice(1024 * line.length)).toBe("lost 6\n");
  });
});
