import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { build } from "rolldown";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { buildVersion } from "../steps/version.ts";

const checkout = join(import.meta.dirname, "../../..");
let root: string;

function write(path: string, text: string): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), text);
}

/** Commits everything, and returns the abbreviated hash. */
function commit(date: string): string {
  const env = { PATH: process.env["PATH"], GIT_COMMITTER_DATE: date };
  const git = (...args: string[]) => execFileSync("git", args, { cwd: root, env, encoding: "utf8" });
  git("init", "--quiet");
  git("add", "--all");
  git("-c", "user.name=Test", "-c", "user.email=test@example.org", "commit", "--allow-empty", "-m", "Test");
  return git("rev-parse", "HEAD").slice(0, 8);
}

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "quorate-version-"));
  write("package.json", '{ "version": "1.0.0", "type": "module" }');
  write("packages/one/src/main.ts", "first");
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

describe("the version of a build", () => {
  test("names the commit and its time in UTC", () => {
    const hash = commit("2027-01-02T04:04:05+01:00");
    expect(buildVersion(root)).toBe(`1.0.0+20270102.030405.g${hash}`);
  });

  test("differs for each uncommitted change, including a new file", () => {
    commit("2027-01-02T03:04:05Z");
    const versions = [buildVersion(root)];
    for (const [path, text] of [
      ["packages/one/src/new.ts", "first"],
      ["packages/one/src/new.ts", "second"],
      ["packages/one/src/main.ts", "second"],
    ] as const) {
      write(path, text);
      versions.push(buildVersion(root));
    }
    expect(new Set(versions).size).toBe(4);
  });

  test("without git depends on the sources, and not on what a build writes", () => {
    const first = buildVersion(root);
    write("VERSION", first);
    write("packages/one/dist/main.js", "bundle");
    write("packages/one/.turbo/turbo-build.log", "log");
    expect(buildVersion(root)).toBe(first);
    write("packages/one/src/main.ts", "second");
    expect(buildVersion(root)).not.toBe(first);
  });

  test("does not name the commit of a repository around the sources", () => {
    write("unpacked/package.json", '{ "version": "1.0.0" }');
    commit("2027-01-02T03:04:05Z");
    expect(buildVersion(join(root, "unpacked"))).toMatch(/^1\.0\.0\+0\.source\.[0-9a-f]{8}$/);
  });

  test("is newer for dpkg than the released package and than earlier commits", () => {
    const versions = ["0.1.0+20261226.072039", buildVersion(root)];
    commit("2027-01-02T03:04:05Z");
    versions.push(buildVersion(root));
    write("packages/one/src/main.ts", "second");
    versions.push(buildVersion(root));
    commit("2027-01-02T03:04:06Z");
    versions.push(buildVersion(root));
    for (const [index, newer] of versions.slice(1).entries()) {
      const end = spawnSync("dpkg", ["--compare-versions", versions[index] ?? "", "lt", newer]);
      expect([end.status, String(end.stderr)], newer).toEqual([0, ""]);
    }
  });
});

test("a running bundle keeps its version when another is installed", async () => {
  const bundle = "services/one/dist/main.js";
  const input = join(checkout, "packages/runtime/src/version.ts");
  await build({ input, platform: "node", output: { file: join(root, bundle) } });
  write("VERSION", "1.0.0+old\n");
  const script = `const { QUORATE_VERSION, installedVersion } = await import("./${bundle}");
    (await import("node:fs")).writeFileSync("VERSION", "1.0.0+new\\n");
    console.log(QUORATE_VERSION, installedVersion());`;
  const output = execFileSync(process.execPath, ["--input-type=module", "--eval", script], { cwd: root });
  expect(String(output)).toBe("1.0.0+old 1.0.0+new\n");
});
