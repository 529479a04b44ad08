// Provides the Node release to bundle, and describes it. By default it is the version in the toolchain's lock file.
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type Component, type Program, purl } from "./component.ts";
import { ARCHITECTURES, type Architecture, OWN_ARCHITECTURE, requireRunsOn } from "./elf.ts";

const OLDEST_MAJOR = 26;
const VERSION_HEADER = "include/node/node_version.h";
/** These entries of `process.versions` are not libraries. */
const NO_LIBRARIES = new Set(["node", "modules", "napi", "unicode"]);
const FULL_NAMES: Record<string, string> = { ares: "c-ares", tz: "tzdata", uv: "libuv" };
const FROM_NPM = new Set(["acorn", "amaro", "undici"]);

interface Lock {
  packages: Record<string, { version: string; integrity: string }>;
}

/**
 * Returns the directory of the unpacked release, including its licence. It is fetched from npm if the toolchain does
 * not have it.
 */
export function nodeDirectory(root: string, architecture: Architecture): string {
  const name = `node-linux-${ARCHITECTURES[architecture]}`;
  const lock = JSON.parse(
    readFileSync(join(root, "deploy/setup/toolchain/package-lock.json"), "utf8"),
  ) as Lock;
  const entry = lock.packages[`node_modules/${name}`];
  if (entry === undefined) throw new Error(`the toolchain's lock file has no ${name}`);
  const own = join(root, ".toolchain/node_modules", name);
  if (existsSync(own)) return own;
  const directory = join(root, ".toolchain/nodes", `${name}-${entry.version}`);
  if (!existsSync(directory)) fetchNode(`${name}@${entry.version}`, entry.integrity, directory);
  return directory;
}

/** Describes an unpacked release. Throws if it does not suit a package for this architecture. */
export function describeNode(root: string, directory: string, architecture: Architecture): Program {
  const file = join(directory, "bin/node");
  const missing = ["bin/node", "LICENSE", VERSION_HEADER].find((path) => !existsSync(join(directory, path)));
  if (missing !== undefined)
    throw new Error(`--node: ${directory} lacks ${missing}. Name an unpacked release.`);
  requireRunsOn(file, architecture);
  const version = versionIn(directory);
  if (Number.parseInt(version, 10) < OLDEST_MAJOR) {
    throw new Error(`--node: ${directory} has Node ${version}. Supply ${OLDEST_MAJOR} or later.`);
  }
  // Only a running Node tells its libraries' versions. A release has the same ones on every architecture.
  const runnable = architecture === OWN_ARCHITECTURE ? directory : nodeDirectory(root, OWN_ARCHITECTURE);
  if (versionIn(runnable) !== version) {
    throw new Error(`--node: ${file} must run to list its libraries. Build on an ${architecture} computer.`);
  }
  const { versions, lts, variables } = ask(join(runnable, "bin/node"));
  if (Object.entries(variables).some(([name, value]) => name.startsWith("node_shared") && value === true)) {
    throw new Error(
      `--node: ${file} needs shared libraries that a host may lack. Supply an official release.`,
    );
  }
  return {
    name: "nodejs",
    version,
    purl: purl("generic", "node", version),
    cpe: `cpe:2.3:a:nodejs:node.js:${version}:*:*:*:*:*:*:*`,
    licence: "MIT",
    notice: readFileSync(join(directory, "LICENSE"), "utf8"),
    properties: { lts: lts ?? "no" },
    file,
    // A library that was not built in has an empty version.
    parts: Object.entries(versions)
      .filter(([name, number]) => number !== "" && !NO_LIBRARIES.has(name))
      .map(([name, number]) => library(name, number)),
  };
}

function versionIn(directory: string): string {
  const header = readFileSync(join(directory, VERSION_HEADER), "utf8");
  const numbers = header.matchAll(/^#define NODE_(?:MAJOR|MINOR|PATCH)_VERSION (\d+)/gm);
  return [...numbers].map(([, number]) => number).join(".");
}

function ask(node: string): { versions: Record<string, string>; lts?: string; variables: object } {
  const facts =
    "{ versions: process.versions, lts: process.release.lts, variables: process.config.variables }";
  const answer = execFileSync(node, ["--print", `JSON.stringify(${facts})`], { encoding: "utf8" });
  return JSON.parse(answer) as ReturnType<typeof ask>;
}

function library(key: string, version: string): Component {
  const name = FULL_NAMES[key] ?? key;
  return {
    name,
    version,
    purl: purl(FROM_NPM.has(name) ? "npm" : "generic", name, version),
    ...(name === "openssl" && { cpe: `cpe:2.3:a:openssl:openssl:${version}:*:*:*:*:*:*:*` }),
  };
}

function fetchNode(what: string, integrity: string, directory: string): void {
  process.stderr.write(`fetching ${what}\n`);
  const next = `${directory}.next`;
  rmSync(next, { recursive: true, force: true });
  mkdirSync(next, { recursive: true });
  // The checkout's .npmrc would hide why it fails.
  const output = execFileSync(
    "npm",
    ["pack", what, "--json", "--loglevel=warn", "--pack-destination", next],
    {
      encoding: "utf8",
      stdio: ["ignore", "pipe", "pipe"],
    },
  );
  const [packed] = JSON.parse(output) as { filename: string }[];
  const archive = join(next, packed?.filename ?? "");
  const [algorithm = "", expected] = integrity.split(/-(.*)/);
  if (createHash(algorithm).update(readFileSync(archive)).digest("base64") !== expected) {
    throw new Error(`${what} is not what the toolchain's lock file names`);
  }
  execFileSync("tar", ["-xf", archive, "-C", next, "--strip-components=1", "--no-same-owner"]);
  rmSync(archive);
  renameSync(next, directory);
}
