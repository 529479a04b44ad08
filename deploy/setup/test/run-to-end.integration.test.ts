// Ctrl-C must stop the lab once and let it clean up, regardless of which processes send the signal and how often.
import { type ChildProcessByStdio, spawn, spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, realpathSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { createInterface, type Interface } from "node:readline";
import type { Readable } from "node:stream";
import { afterEach, describe, expect, test } from "vitest";

const root = dirname(dirname(dirname(import.meta.dirname)));
const module = join(root, "deploy/setup/steps/run-to-end.mjs");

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
  test("runs a file under a recent enough Node, and passes the name that it was called by", () => {
    // If the set-up fetched no Node, the launcher must find the system's.
    const isFetched = existsSync(join(root, ".toolchain/node_modules/.bin/node"));
    const path = isFetched ? "/usr/bin:/bin" : `${dirname(process.execPath)}:/usr/bin:/bin`;
    const end = spawnSync(
      join(root, "deploy/setup/launch"),
      ["deploy/setup/test/fixtures/show-launch.mjs", "corolistener", "-l", "a b"],
      { encoding: "utf8", env: { ...process.env, PATH: path } },
    );
    const shown = JSON.parse(end.stdout) as { major: number; calledAs: string; args: string[] };
    expect(shown).toMatchObject({ calledAs: "corolistener", args: ["-l", "a b"] });
    expect(shown.major).toBeGreaterThanOrEqual(26);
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
    const directory = mkdtempSync(join(tmpdir(), "quorate-launch-"));
    try {
      symlinkSync(join(root, "packages/cli/bin/quorate"), join(directory, "corolistener"));
      const version = readFileSync(join(root, "VERSION"), "utf8");
      const end = spawnSync(join(directory, "corolistener"), ["--version"], { encoding: "utf8" });
      expect(end.stdout + end.stderr).toContain(version);
    } finally {
      rmSync(directory, { recursive: true, force: true });
    }
  });
});
