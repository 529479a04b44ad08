// Checks a built package as a reviewer would, with the system's tools.
import { execFileSync } from "node:child_process";
import { globSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { expect, onTestFinished } from "vitest";

export const ROOT = join(import.meta.dirname, "../../..");

export interface Listed {
  name: string;
  version: string;
  purl: string;
  hashes?: { content: string }[];
  properties?: { name: string; value: string }[];
}

export function scratch(): string {
  const directory = mkdtempSync(join(tmpdir(), "quorate-package-test-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

export function shell(script: string, cwd: string, env: NodeJS.ProcessEnv = {}): string {
  const options = { cwd, env: { ...process.env, LC_ALL: "C", ...env }, stdio: "pipe" } as const;
  return execFileSync("sh", ["-ec", script], options).toString().trim();
}

/** Returns the package in dist that matches, which the set-up has built. */
export function built(pattern: string): string {
  const [file] = globSync(join(ROOT, "dist", pattern));
  if (file === undefined) throw new Error(`there is no dist/${pattern}. Run: npm run package`);
  return file;
}

/** Makes a key without a passphrase in a keyring of its own. Returns the environment in which gpg finds it. */
export function throwAwayKey(name: string): NodeJS.ProcessEnv {
  const home = scratch();
  const env = { GNUPGHOME: home };
  onTestFinished(() => void shell("gpgconf --kill all", home, env));
  shell(`gpg --batch --passphrase '' --quick-generate-key ${name} rsa2048 sign never`, home, env);
  return env;
}

export function listedIn(sbom: string): Listed[] {
  return (JSON.parse(readFileSync(sbom, "utf8")) as { components: Listed[] }).components;
}

/** Compares the checksums, the SBOM and the notices with the package, which is unpacked in `tree`. */
export function expectDescribed(file: string, tree: string): { listed: Listed[]; notices: string } {
  const name = basename(file);
  expect(shell(`sha256sum -c ${name}.sha256`, dirname(file))).toBe(`${name}: OK\n${name}.cdx.json: OK`);
  shell(`cmp ${file}.cdx.json usr/share/doc/quorate/sbom.cdx.json`, tree);
  const listed = listedIn(`${file}.cdx.json`);
  const notices = readFileSync(join(tree, "usr/share/doc/quorate/copyright"), "utf8");

  const isElf = (path: string) => shell(`head -c 4 '${path}' | tail -c 3`, tree) === "ELF";
  const programs = shell("find . -type f -perm -100", tree).split("\n").filter(isElf);
  const hashes = programs.map((path) => shell(`sha256sum ${path}`, tree).slice(0, 64));
  expect(listed.flatMap((one) => one.hashes?.[0]?.content ?? []).sort()).toEqual(hashes.sort());

  const node = (expression: string) => shell(`usr/lib/quorate/node --print ${expression}`, tree);
  const find = (wanted: string) => listed.find((one) => one.name === wanted);
  expect(find("nodejs")?.version).toBe(node("process.versions.node"));
  expect(find("nodejs")?.properties).toEqual([{ name: "quorate:lts", value: node("process.release.lts") }]);
  for (const library of ["openssl", "llhttp", "sqlite", "v8"])
    expect(find(library)?.version).toBe(node(`process.versions.${library}`));
  expect(notices).toContain("OpenSSL, located at deps/openssl");

  for (const library of ["fastify", "@nats-io/nats-core", "preact", "@novnc/novnc"])
    expect(notices).toContain(`==== ${library} ${find(library)?.version} ====`);
  expect(notices).toContain("Mozilla Public License Version 2.0");
  expect(find("vitest")).toBeUndefined();
  return { listed, notices };
}
