/** Lab hosts that run the previous release, and their upgrade to this checkout's. */
import { execFileSync } from "node:child_process";
import { copyFileSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { hostDir } from "./host.ts";
import type { Lab } from "./lab.ts";
import { ROOT } from "./paths.ts";
import type { LabPlan } from "./plan.ts";
import type { ShellHost } from "./test-bed.ts";

/** The releases from which a running cluster is upgraded. */
export const RELEASES = ["1.1.0"] as const;
export type Release = (typeof RELEASES)[number];

const COMMITS: Record<Release, string> = { "1.1.0": "a7e66e5a" };

/** Each host has its own copy of the programs on its disk, so that hosts can be upgraded one by one. */
const PROGRAMS = "program";
const QUORATE = `/etc/quorate/${PROGRAMS}/packages/cli/bin/quorate`;

export function withRelease(plan: LabPlan, release: Release): LabPlan {
  const replaced = (argv: string[]) => argv.map((arg) => (arg === plan.quorate[0] ? QUORATE : arg));
  const hosts = plan.hosts.map((host) => {
    const directory = join(plan.dataDir, String(host.id), "etc", PROGRAMS);
    mkdirSync(join(directory, "node_modules/.bin"), { recursive: true });
    symlinkSync(process.execPath, join(directory, "node_modules/.bin/node"));
    unpack(release, directory);
    const { prepare, run } = host.program;
    return { ...host, program: { ...host.program, prepare: prepare.map(replaced), run: replaced(run) } };
  });
  return { ...plan, hosts, quorate: [QUORATE] };
}

/**
 * Replaces the programs of a host that `withRelease` planned, file by file as dpkg does. The next supervisor adopts the
 * running services and restarts them one by one.
 */
export async function install(lab: Lab, id: number, version: Release | "checkout"): Promise<void> {
  const disk = join(hostDir(lab.record(), id), "etc");
  const staging = mkdtempSync(join(disk, "staging-"));
  const source = join(staging, PROGRAMS);
  if (version === "checkout") {
    execFileSync(join(ROOT, "deploy/package/programs.sh"), [source, process.execPath]);
    // With a Node of its own, the launcher would write its cache outside the lab.
    rmSync(join(source, "node"));
    copyFileSync(join(ROOT, "deploy/setup/run-node"), join(source, "deploy/setup/run-node"));
  } else {
    mkdirSync(source);
    unpack(version, source);
  }
  for (const entry of readdirSync(source, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    const file = join(entry.parentPath, entry.name);
    const target = join(disk, relative(staging, file));
    mkdirSync(dirname(target), { recursive: true });
    renameSync(file, target);
  }
  rmSync(staging, { recursive: true });
  await lab.signalNamed(id, "supervisor", "SIGKILL");
}

/** Replaces the programs on Debian hosts that have this checkout's package, and do not run it yet. */
export async function installOnDebian(hosts: readonly ShellHost[], release: Release): Promise<void> {
  const input = programsOf(release);
  for (const host of hosts) await host.run("tar -x -C /usr/lib/quorate", { input });
}

/** Makes ~/released.deb from ~/quorate.deb, with the programs, version and features of the release. */
export async function makeReleasedPackage(host: ShellHost, release: Release): Promise<void> {
  const script = `dpkg-deb --raw-extract ~/quorate.deb /tmp/released; cd /tmp/released
tar -x -C usr/lib/quorate; rm -f DEBIAN/md5sums
sed -i -E "s/^Version: .*/Version: $(cat usr/lib/quorate/VERSION)/; /^Features:/s/ safe-defaults//" DEBIAN/control
dpkg-deb --build -Zgzip -z1 . ~/released.deb; cd; rm -r /tmp/released`;
  await host.run(script, { input: programsOf(release) });
}

function archiveOf(release: Release): string {
  return join(ROOT, "packages/contracts/test/released", COMMITS[release], "program.tar.xz");
}

function programsOf(release: Release): Buffer {
  return execFileSync("xzcat", [archiveOf(release)], { maxBuffer: 1e9 });
}

function unpack(release: Release, directory: string): void {
  execFileSync("tar", ["-xJf", archiveOf(release), "-C", directory]);
}
