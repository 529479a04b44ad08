// Fetches packages of any Debian suite and architecture. apt keeps its lists in a directory of ours and verifies them
// as usual, so this needs no root and changes nothing on this computer.
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { userInfo } from "node:os";
import { basename, join } from "node:path";
import { sources } from "../setup/steps/apt-mirrors.ts";
import type { Architecture } from "./elf.ts";

const KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg";

/** The fields of a package in apt's lists. */
export type DebianPackage = Record<"Package" | "Version" | "Filename" | "Size", string> & {
  "Built-Using"?: string;
  "Static-Built-Using"?: string;
};

export class DebianArchive {
  readonly #cache: string;
  readonly #options: string[];
  /** What apt could not fetch. A suite may have no updates, so this matters only if a package is missing. */
  readonly #problems: string;

  /** Without a suite, it uses this computer's own sources. */
  constructor(cache: string, suite: string | undefined, architecture: Architecture) {
    const directory = join(cache, `${suite ?? "own"}-${architecture}`);
    mkdirSync(join(directory, "lists/partial"), { recursive: true });
    const settings = [
      `APT::Architecture=${architecture}`,
      `APT::Architectures=${architecture}`,
      `APT::Sandbox::User=${userInfo().username}`,
      "APT::Default-Release=",
      "Acquire::Languages=none",
      `Dir::State::Lists=${directory}/lists`,
      "Dir::State::status=/dev/null",
      `Dir::Cache=${directory}`,
      // Debian's container images turn this cache off, and each query would then parse the lists again.
      "Dir::Cache::pkgcache=pkgcache.bin",
    ];
    if (suite !== undefined) {
      const list = join(directory, "sources.list");
      writeFileSync(list, sources(suite).replaceAll(/^deb /gm, `deb [signed-by=${KEYRING}] `));
      settings.push(`Dir::Etc::SourceList=${list}`, "Dir::Etc::SourceParts=/dev/null");
    }
    this.#cache = cache;
    this.#options = settings.flatMap((setting) => ["-o", setting]);
    this.#problems = spawnSync("apt-get", [...this.#options, "-qq", "update"], { encoding: "utf8" }).stderr;
  }

  /** Returns the newest version of each package that matches a name or an apt pattern. Throws if none does. */
  find(pattern: string): [DebianPackage, ...DebianPackage[]] {
    const args = [...this.#options, "--no-all-versions", "show", pattern];
    const [first, ...others] = spawnSync("apt-cache", args, { encoding: "utf8" })
      .stdout.split("\n\n")
      .filter((paragraph) => paragraph.startsWith("Package: "))
      .map((paragraph) => [...paragraph.matchAll(/^(\S+): (.*)$/gm)].map(([, key, value]) => [key, value]))
      .map((fields) => Object.fromEntries(fields) as DebianPackage);
    if (first === undefined) throw new Error(`apt finds no ${pattern}.\n${this.#problems}`.trim());
    return [first, ...others];
  }

  /** Returns a directory with the package's files. Each version is fetched once. */
  unpack({ Package, Version, Filename }: DebianPackage): string {
    const target = join(this.#cache, basename(Filename, ".deb"));
    if (existsSync(target)) return target;
    const cwd = mkdtempSync(join(this.#cache, "next-"));
    try {
      const download = [...this.#options, "-qq", "download", `${Package}=${Version}`];
      const { status, stderr } = spawnSync("apt-get", download, { cwd, encoding: "utf8" });
      if (status !== 0) throw new Error(stderr.trim());
      execFileSync("sh", ["-c", "dpkg-deb --extract ./*.deb files"], { cwd, stdio: "pipe" });
      renameSync(join(cwd, "files"), target);
    } finally {
      rmSync(cwd, { recursive: true, force: true });
    }
    return target;
  }
}
