// Provides the newest nats-server in Debian's archive, with the Go libraries that are linked into it (ADR 102).
import { globSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Component, Program } from "./component.ts";
import { DebianArchive, type DebianPackage } from "./debian-archive.ts";
import { type Architecture, requireRunsOn } from "./elf.ts";
import { GO_LIBRARY, goModule, NATS_MODULE } from "./go-modules.ts";

/** The newest comes first. The last one is this computer's own. */
const SUITES = ["forky", "trixie", undefined];

/** Debian's names of licences are not SPDX's. One that is missing here is only in the notices. */
const SPDX: Record<string, string> = {
  "Apache-2.0": "Apache-2.0",
  "BSD-3-clause": "BSD-3-Clause",
  "BSD-3-Clause": "BSD-3-Clause",
  Expat: "MIT",
  Go: "BSD-3-Clause",
  MIT: "MIT",
};

/** Debian's testing suite may drop a package, or link it against a newer glibc. The next suite is used then. */
export function newestNatsServer(root: string, architecture: Architecture): Program {
  for (const suite of SUITES) {
    try {
      const archive = new DebianArchive(join(root, ".toolchain/debian-archive"), suite, architecture);
      return natsServerOf(archive, architecture);
    } catch (error) {
      const source = suite === undefined ? "this computer's apt" : `Debian ${suite}`;
      process.stderr.write(`warning: cannot use the nats-server of ${source}: ${(error as Error).message}\n`);
    }
  }
  throw new Error("no nats-server could be fetched. Supply one with --nats-server DIRECTORY.");
}

function natsServerOf(archive: DebianArchive, architecture: Architecture): Program {
  const [server] = archive.find("nats-server");
  const directory = archive.unpack(server);
  const [path = "usr/sbin/nats-server"] = globSync("usr/*bin/nats-server", { cwd: directory });
  const file = join(directory, path);
  requireRunsOn(file, architecture);
  // Debian builds without Go's modules, so only this field says what is linked in.
  const builtUsing = server["Static-Built-Using"] ?? server["Built-Using"];
  if (builtUsing === undefined) throw new Error("its package does not list its Go libraries");
  const parts = [...builtUsing.matchAll(/(\S+) \(= ([^)]+)\)/g)].map(([, source = "", version = ""]) =>
    libraryOf(archive, source, version),
  );
  return {
    ...goModule(NATS_MODULE, upstream(server.Version)),
    ...origin(directory, "nats-server", server.Version),
    name: "nats-server",
    file,
    parts,
  };
}

/** The notice is that of the library's current package, because the archive keeps no older ones. */
function libraryOf(archive: DebianArchive, source: string, debianVersion: string): Component {
  const isGo = /^golang-[\d.]+$/.test(source);
  const packages = archive.find(`?source-package(^${source.replaceAll(/[.+]/g, "[$&]")}$)`);
  const isWanted = ({ Package }: DebianPackage) => (isGo ? Package === source : Package.endsWith("-dev"));
  const directory = archive.unpack(packages.find(isWanted) ?? packages[0]);
  const version = upstream(debianVersion);
  const name = isGo ? GO_LIBRARY : modulePath(directory, version);
  return { ...goModule(name, version), ...origin(directory, source, debianVersion) };
}

/** Removes Debian's epoch, its suffix for repacked sources and its revision: `1:0.49.0+dfsg-1` is 0.49.0. */
function upstream(debianVersion: string): string {
  return debianVersion.replace(/^\d+:/, "").replace(/([+~](ds|dfsg).*|-[^-]*)$/, "");
}

function modulePath(directory: string, version: string): string {
  const files = globSync("**/{go.mod,*.go}", { cwd: join(directory, "usr/share/gocode/src") });
  const [top] = files.map((file) => dirname(file)).sort((a, b) => a.length - b.length);
  if (top === undefined) throw new Error(`${directory} has no Go module`);
  // From version 2 on, a module's path ends with its major version.
  const major = Number.parseInt(version, 10);
  return top.replace(/\/v\d+$/, "") + (major < 2 ? "" : `/v${major}`);
}

function origin(directory: string, source: string, debianVersion: string): Partial<Component> {
  const [file] = globSync(join(directory, "usr/share/doc/*/copyright"));
  if (file === undefined) throw new Error(`${directory} has no copyright file`);
  const text = readFileSync(file, "utf8");
  // Debian only refers to the common licences, which other systems do not have at that path.
  const common = [...new Set(text.match(/\/usr\/share\/common-licenses\/[\w.-]*\w/g))];
  const licence = /^Files:\s+\*$(?:\n.+)*?\nLicense: ([^~\n]+)/m.exec(text)?.[1] ?? "";
  return {
    notice: [text, ...common.map((path) => `${path}:\n${readFileSync(path, "utf8")}`)].join("\n"),
    properties: { "debian-source": `${source} ${debianVersion}` },
    ...(SPDX[licence] !== undefined && { licence: SPDX[licence] }),
  };
}
