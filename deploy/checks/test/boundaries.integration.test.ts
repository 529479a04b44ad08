// These tests prove that the import boundaries are enforced. They plant forbidden imports in a copy of the sources, and
// the commands that `npm test` runs must reject them.
import { spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";

const root = dirname(dirname(dirname(import.meta.dirname)));
const sources = [
  ".gitignore",
  ".oxlintrc.json",
  "deploy",
  "package.json",
  "packages",
  "pnpm-lock.yaml",
  "pnpm-workspace.yaml",
  "services",
  "tsconfig.json",
  "turbo.json",
];

let copy = "";

beforeAll(() => {
  copy = mkdtempSync(join(tmpdir(), "quorate-boundaries-"));
  for (const name of sources) {
    cpSync(join(root, name), join(copy, name), {
      recursive: true,
      verbatimSymlinks: true,
      filter: (path) => !/\/(dist|\.turbo)$/.test(path),
    });
  }
  symlinkSync(join(root, "node_modules"), join(copy, "node_modules"));
}, 120_000);

afterAll(() => {
  rmSync(copy, { recursive: true, force: true });
});

function run(command: string, ...args: readonly string[]): { exitCode: number | null; output: string } {
  const end = spawnSync(command, args, {
    cwd: copy,
    encoding: "utf8",
    env: { ...process.env, QUORATE_ROOT: copy },
  });
  return { exitCode: end.status, output: end.stdout + end.stderr };
}

/** Changes or creates a file until the test ends. The tests share one copy, because copying takes seconds. */
function plant(file: string, change: (text: string) => string): void {
  const path = join(copy, file);
  const before = existsSync(path) ? readFileSync(path, "utf8") : null;
  writeFileSync(path, change(before ?? ""));
  onTestFinished(() => (before === null ? rmSync(path) : writeFileSync(path, before)));
}

function plantImport(file: string, specifier: string): void {
  plant(
    file,
    (text) => `${text}\nimport * as planted from ${JSON.stringify(specifier)};\nexport { planted };\n`,
  );
}

function plantDependency(packageDirectory: string, dependency: string): void {
  plant(join(packageDirectory, "package.json"), (text) => {
    const manifest = JSON.parse(text) as { dependencies?: Record<string, string> };
    manifest.dependencies = { ...manifest.dependencies, [dependency]: "workspace:*" };
    return JSON.stringify(manifest);
  });
}

function lintPlanted(text: string): { exitCode: number | null; output: string } {
  const file = "packages/core-quorum/src/planted.ts";
  plant(file, () => `${text}\n`);
  return run("oxlint", file);
}

test("the untouched copy passes", () => {
  expect(run("turbo", "boundaries").output).toContain("no issues found");
  expect(run("node", "deploy/checks/dependencies.ts")).toMatchObject({ exitCode: 0, output: "" });
  const harmless = 'import * as contracts from "@quorate/contracts";\nexport { contracts };';
  expect(lintPlanted(harmless)).toMatchObject({ exitCode: 0 });
});

test("an import of a package that is not a dependency is refused", () => {
  plantImport("packages/core-quorum/src/index.ts", "@quorate/core-membership");
  const end = run("turbo", "boundaries");
  expect(end.exitCode).toBe(1);
  expect(end.output).toContain("cannot import package `@quorate/core-membership`");
});

test("a relative import that leaves the package is refused", () => {
  plantImport("services/membership/src/main.ts", "../../quorum-evaluator/src/main.ts");
  const end = run("turbo", "boundaries");
  expect(end.exitCode).toBe(1);
  expect(end.output).toContain("leaves the package");
});

test("declaring a forbidden package as a dependency is refused", () => {
  plantDependency("services/membership", "@quorate/core-failover");
  const end = run("node", "deploy/checks/dependencies.ts");
  expect(end.exitCode).toBe(1);
  expect(end.output).toContain(
    "services/membership/package.json: @quorate/core-failover is not for this room",
  );
});

test("a service may not use another service", () => {
  plantDependency("services/membership", "@quorate/quorum-evaluator");
  expect(run("node", "deploy/checks/dependencies.ts").exitCode).toBe(1);
});

test("circular imports are refused, even of types", () => {
  const files = ["packages/sim/src", "packages/cli/src", "services/membership/src"].map((directory) => {
    const plantType = (name: string, other: string) =>
      plant(
        join(directory, `${name}.ts`),
        () =>
          `import type { ${other} } from "./${other}.ts";\nexport type ${name} = { next: ${other} | null };\n`,
      );
    plantType("One", "Two");
    plantType("Two", "Three");
    plantType("Three", "One");
    return `${directory}/One.ts`;
  });
  const { output } = run("oxlint", "--format=unix", ...files);
  for (const file of files) expect(output).toMatch(new RegExp(`${file}:.*no-cycle`));
});

test("an npm package that the table does not allow is refused", () => {
  plantDependency("packages/core-quorum", "zod");
  const end = run("node", "deploy/checks/dependencies.ts");
  expect(end.exitCode).toBe(1);
  expect(end.output).toContain("packages/core-quorum/package.json: zod is not for this room");
});

test.each([
  ["node:*", "no-restricted-imports", 'import { readFileSync } from "node:fs";\nexport { readFileSync };'],
  [
    "a builtin without its prefix",
    "no-restricted-imports",
    'import { readFileSync } from "fs";\nexport { readFileSync };',
  ],
  [
    "the runtime",
    "no-restricted-imports",
    'import * as runtime from "@quorate/runtime";\nexport { runtime };',
  ],
  [
    "another core",
    "no-restricted-imports",
    'import * as other from "@quorate/core-config";\nexport { other };',
  ],
  ["a lazy import of node:*", "no-restricted-imports", 'export const planted = () => import("node:fs");'],
  ["the wall clock", "no-restricted-globals", "export const planted = () => Date.now();"],
  ["the other clock", "no-restricted-globals", "export const planted = () => performance.now();"],
  ["a timer", "no-restricted-globals", "export const planted = () => setTimeout(() => {}, 1);"],
  ["chance", "no-restricted-properties", "export const planted = () => Math.random();"],
  ["a promise", "no-restricted-globals", "export const planted = () => Promise.resolve(1);"],
  ["an async function", "no-async-await", "export async function planted() {\n  return 1;\n}"],
  ["the process", "no-restricted-globals", "export const planted = () => process.pid;"],
  ["the global object", "no-restricted-globals", "export const planted = () => globalThis.Date;"],
])("a core may not use %s", (_what, rule, text) => {
  const end = lintPlanted(text);
  expect(end.output).toContain(rule);
  expect(end.exitCode).toBe(1);
});

test("the internals of libraries and of Node are refused", () => {
  const lines = [
    'export { setTransportFactory } from "nats";',
    'export { symbols } from "pino";',
    'export { dlopen } from "node:ffi";',
    'export { deep } from "fastify/lib/symbols.js";',
    'export { scoped } from "@nats-io/nats-core/lib/protocol.js";',
    'export { internal } from "@nats-io/nats-core/internal";',
    'export const natives = process.binding("natives");',
    "export const definition = (schema: { _zod: unknown }) => schema._zod;",
  ];
  const file = "packages/runtime/src/planted.ts";
  plant(file, () => `${lines.join("\n")}\n`);
  const { output } = run("oxlint", "--format=unix", file);
  for (const [index, line] of lines.entries())
    expect(output, line).toMatch(new RegExp(`${file}:${index + 1}:.*no-(restricted|underscore)`));
});
