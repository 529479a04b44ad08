/** Checks that the container test bed cleans up after itself. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { allPids, waitUntil } from "../../src/processes.ts";
import { ROOT } from "../stand-in-plan.ts";

const HOSTS = join(ROOT, "packages/lab/src/docker/docker-hosts.ts");

/** Returns the pids of the Docker daemons and namespace holders of every test bed, including those of other runs. */
function dockers(): number[] {
  return allPids().filter((pid) => {
    try {
      return readFileSync(`/proc/${pid}/cmdline`, "utf8").includes("\0/quorate-docker-");
    } catch {
      return false;
    }
  });
}

it("nothing is left of the hosts when the tests are killed", async () => {
  const before = new Set(dockers());
  const script = `import { DockerHosts } from "${HOSTS}";
    await DockerHosts.start({ root: "${ROOT}", directory: "${ROOT}" });
    console.log("up");
    setInterval(() => {}, 1000);`;
  const tests = spawn(process.execPath, ["--input-type=module", "--eval", script], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  await once(tests.stdout, "data");
  const started = dockers().filter((pid) => !before.has(pid));
  tests.kill("SIGKILL");
  expect(started.length).toBeGreaterThanOrEqual(4);
  expect(await waitUntil(() => !dockers().some((pid) => started.includes(pid)), 60_000)).toBe(true);
});
