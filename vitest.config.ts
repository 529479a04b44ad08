// A test file's suffix decides which project runs it: NAME.test.ts is a unit test, and NAME.PROJECT.test.ts belongs to PROJECT.
import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { parseEnv } from "node:util";
import { defineConfig, type TestUserConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";

const setupFile = (name: string) => join(import.meta.dirname, "packages/testing/src", name);
const testFiles = (suffix: string) => [`{packages,services,deploy}/*/test/**/*${suffix}.test.ts`];

/** vitest's default of one second would be a bound on wall-clock time. This timeout only catches hangs. */
const patientPolls = { expect: { poll: { timeout: 30_000 } } };

/** Node runs the TypeScript itself. Vite's module runner loads more slowly, and turns each use of an import into a call. */
const nativeModules = { experimental: { viteModuleRunner: false, nodeLoader: false } };

/** These tests mostly wait for a lease to end or a process to start, so there are more workers than cores. */
const parallel = {
  ...patientPolls,
  ...nativeModules,
  maxWorkers: availableParallelism() + 2,
  testTimeout: 60_000,
  hookTimeout: 20_000,
  setupFiles: [setupFile("fixed-seed.ts")],
};

/** These tests measure time or keep a core busy, so only one file runs at a time. */
const serial = (timeoutMs: number) => ({
  ...patientPolls,
  fileParallelism: false,
  testTimeout: timeoutMs,
  hookTimeout: timeoutMs,
});

/** These tests start no process, open no socket and need no root. pure-setup.ts fails a test that tries. */
const pure = {
  maxWorkers: availableParallelism(),
  // Files share a process, so that a module is loaded and optimised once.
  isolate: false,
  ...nativeModules,
  setupFiles: [setupFile("fixed-seed.ts"), setupFile("pure-setup.ts")],
  // The timeouts allow for running in the background, with a tenth of a core.
  testTimeout: 900_000,
  hookTimeout: 900_000,
};

const nodeFlags = parseEnv(readFileSync(join(import.meta.dirname, "deploy/setup/node-flags.env"), "utf8"));

const suffixed: Record<string, TestUserConfig> = {
  simulation: {
    ...pure,
    execArgv: nodeFlags["SIMULATOR_FLAGS"]?.split(/\s+/) ?? [],
  },
  mutations: { ...serial(3_600_000), experimental: pure.experimental },
  integration: parallel,
  privileged: parallel,
  smoke: serial(120_000),
  lab: serial(120_000),
  vms: { ...serial(120_000), fileParallelism: true, maxWorkers: 2 },
  qemu: serial(120_000),
  hosts: serial(240_000),
  containers: serial(240_000),
  emulated: serial(600_000),
  extended: serial(240_000),
  distributions: serial(400_000),
  ceph: serial(240_000),
  selinux: serial(1_800_000),
  storage: serial(1_800_000),
};

export const projectNames = ["unit", ...Object.keys(suffixed)];

/** The options of the unit tests. vitest.package.config.ts reuses them for a single package. */
export const unit = {
  ...pure,
  exclude: ["**/node_modules/**", ...Object.keys(suffixed).map((name) => `**/*.${name}.test.ts`)],
};

/** These files are short but slow. Started last, each would run alone while the other workers idle. */
const SLOW_FILES = /\/(firmware\.vms|(firmware|killed-writer)\.integration|vm-gate\.privileged)\.test\.ts$/;

/** On a clean clone vitest knows no durations, and starts the largest files first. */
class SlowFirstSequencer extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification) => (SLOW_FILES.test(moduleId) ? 0 : 1);
    return (await super.sort(files)).toSorted((one, other) => rank(one) - rank(other));
  }
}

export default defineConfig({
  test: {
    sequence: { sequencer: SlowFirstSequencer },
    projects: [
      { test: { ...unit, name: "unit", include: testFiles("") } },
      ...Object.entries(suffixed).map(([name, options], index) => ({
        test: { ...options, name, include: testFiles(`.${name}`), sequence: { groupOrder: index + 1 } },
      })),
    ],
  },
});
