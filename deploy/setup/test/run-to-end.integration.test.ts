// Ctrl-C must stop the lab once and let it clean up, regardless of which processes send the signal and how often.
import { type ChildProcessByStdio, spawn, spawnSync } from "node:child_process";
import { mkdtempDisposableSync, readFileSync, realpathSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { createInterface, type Interface } from "node:readline";
import type { Readable } from "node:stream";
import { afterEach, describe, expect, test } from "vitest";

const root = dirname(dirname(dirname(import.meta.dirname)));
const module = join(root, "deploy/setup/steps/run-to-end.ts");

/**
 * This program prints its pid and then each signal. It exits 200 ms after the first signal, as if it were cleaning up.
 */
const program = `
let count = 0;
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) {
  process.on(signal, () => {
    count += 1;
    console.log("got " + signal);
    if (count === 1) setTimeout(() => { console.log("cleaned up after " + count); process.exit(7); }, 200);
  });
}
setInterval(() => {}, 1000);
console.log("pid " + process.pid);
`;

const launcher = `
import { runToEnd } from ${JSON.stringify(module)};
process.exitCode = await runToEnd(process.execPath, ["-e", ${JSON.stringify(program)}]);
`;

let started: ChildProcessByStdio<null, Readable, null> | undefined;

afterEach(() => {
  started?.kill("SIGKILL");
  started = undefined;
});

async function start(): Promise<{ launcher: ChildProcessByStdio<null, Readable, null>; lines: Interface }> {
  started = spawn(process.execPath, ["--input-type=module", "-e", launcher], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  const lines = createInterface({ input: started.stdout });
  await new Promise((resolve) => lines.once("line", resolve));
  return { launcher: started, lines };
}

async function restOf(lines: Interface): Promise<readonly string[]> {
  const received: string[] = [];
  lines.on("line", (line) => received.push(line));
  await new Promise((resolve) => lines.once("close", resolve));
  return received;
}

describe("runToEnd", () => {
  test.each(["SIGINT", "SIGTERM", "SIGHUP"] as const)(
    "%s twice at once reaches the program once",
    async (signal) => {
      const { launcher: process, lines } = await start();
      const exitCode = new Promise((resolve) => process.once("close", resolve));
      process.kill(signal);
      process.kill(signal);
      expect(await restOf(lines)).toEqual([`got ${signal}`, "cleaned up after 1"]);
      expect(await exitCode).toBe(7);
    },
  );

  test("the program gets SIGTERM if its parent is killed", async () => {
    const { launcher: process, lines } = await start();
    process.kill("SIGKILL");
    // The number of signals that the program prints depends on timing.
    const rest = await restOf(lines);
    expect(rest[0]).toBe("got SIGTERM");
    expect(rest.at(-1)).toMatch(/^cleaned up after /);
  });
});

describe("launch", () => {
  test("passes the arguments and the name that it was called by", () => {
    const args = ["deploy/setup/test/fixtures/show-launch.ts", "corolistener", "-l", "a b"];
    const end = spawnSync(join(root, "deploy/setup/launch"), args, { encoding: "utf8" });
    expect(JSON.parse(end.stdout)).toEqual({ calledAs: "corolistener", args: ["-l", "a b"] });
  });

  test.each([
    ["packages/cli/bin/quorate", "echo v25.9.0", "v25.9.0"],
    ["packages/lab/bin/quorate-lab", "echo v8.17.0", "v8.17.0"],
    ["deploy/setup/run-node", "exit 127", "no working Node"],
  ])("%s refuses a Node that does `%s`", (program, script, found) => {
    using directory = mkdtempDisposableSync(join(tmpdir(), "quorate-launch-"));
    writeFileSync(join(directory.path, "node"), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    const env = { PATH: `${directory.path}:/usr/bin:/bin` };
    expect(spawnSync(join(root, program), ["--help"], { encoding: "utf8", env })).toMatchObject({
      status: 1,
      stdout: "",
      stderr: `Quorate needs Node 26 or later, but PATH has ${found}.\n`,
    });
  });

  test("the set-up links the CLI under all of its names", () => {
    const { bin } = JSON.parse(readFileSync(join(root, "packages/cli/package.json"), "utf8")) as {
      bin: Record<string, string>;
    };
    expect(bin).toEqual({
      corolistener: "bin/quorate",
      "corosync-quorumtool": "bin/quorate",
      quorate: "bin/quorate",
    });
    for (const name of Object.keys(bin)) {
      expect(realpathSync(join(root, "node_modules/.bin", name))).toBe(
        join(root, "packages/cli/bin/quorate"),
      );
    }
  });

  test("a link to the launcher under another name runs the same program", () => {
    using directory = mkdtempDisposableSync(join(tmpdir(), "quorate-launch-"));
    const link = join(directory.path, "corolistener");
    symlinkSync(join(root, "packages/cli/bin/quorate"), link);
    const end = spawnSync(link, ["--version"], { encoding: "utf8" });
    expect(end.stdout + end.stderr).toContain(readFileSync(join(root, "VERSION"), "utf8"));
  });
});
