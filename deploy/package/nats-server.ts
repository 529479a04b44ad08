// Provides the nats-server to bundle: Debian's newest, or one that the builder supplies.
import { execFileSync } from "node:child_process";
import { existsSync, globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Component, Program } from "./component.ts";
import { newestNatsServer } from "./debian-nats-server.ts";
import { type Architecture, OWN_ARCHITECTURE, requireRunsOn } from "./elf.ts";
import { goModule, NATS_MODULE, readGoModules } from "./go-modules.ts";

export const NEWEST = "newest";

/** `source` is NEWEST or a directory. */
export function natsServer(root: string, source: string, architecture: Architecture): Program {
  return source === NEWEST ? newestNatsServer(root, architecture) : supplied(source, architecture);
}

/** The directory is an unpacked release. The notices of each library are in `vendor/MODULE`, where `go mod vendor` puts them. */
function supplied(directory: string, architecture: Architecture): Program {
  const file = join(directory, "nats-server");
  const notice = noticesIn(directory);
  if (!existsSync(file) || notice === undefined) {
    throw new Error(`--nats-server: ${directory} lacks nats-server or LICENSE. Name an unpacked release.`);
  }
  requireRunsOn(file, architecture);
  const { main, parts } = readGoModules(readFileSync(file));
  if (main?.name !== NATS_MODULE) {
    throw new Error(
      `--nats-server: ${file} does not list the Go modules of nats-server. Supply an official release.`,
    );
  }
  // Go records "(devel)" if it does not know the tag.
  const version = /^\d/.test(main.version) ? main.version : askVersion(file, architecture);
  const withNotice = (part: Component): Component => {
    const place = join(directory, "vendor", part.name);
    const text = noticesIn(place);
    if (text !== undefined) return { ...part, notice: text };
    process.stderr.write(`warning: the notice of ${part.name} is left out. Put it into ${place}/LICENSE.\n`);
    return part;
  };
  return {
    ...goModule(NATS_MODULE, version),
    name: "nats-server",
    licence: "Apache-2.0",
    file,
    notice,
    parts: parts.map(withNotice),
  };
}

function askVersion(file: string, architecture: Architecture): string {
  if (architecture !== OWN_ARCHITECTURE) {
    throw new Error(
      `--nats-server: ${file} must run to tell its version. Build on an ${architecture} computer.`,
    );
  }
  return execFileSync(file, ["--version"], { encoding: "utf8" })
    .trim()
    .replace(/^nats-server: v/, "");
}

function noticesIn(directory: string): string | undefined {
  const files = globSync("{LICEN[CS]E,NOTICE,COPYING,PATENTS}*", { cwd: directory }).sort();
  return files.map((file) => readFileSync(join(directory, file), "utf8")).join("\n") || undefined;
}
