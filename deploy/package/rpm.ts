// Builds the package for Enterprise Linux, which has no nats-server, so one is always bundled.
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import type { Program } from "./component.ts";
import { type Architecture, GLIBC_MINOR } from "./elf.ts";
import { NEWEST } from "./nats-server.ts";
import { FEATURES, pack, type Plan, stage } from "./stage.ts";

const RPM_ARCHITECTURES = { amd64: "x86_64", arm64: "aarch64" };

export function rpmName(version: string, architecture: Architecture): string {
  return `quorate-${version}-1.${RPM_ARCHITECTURES[architecture]}.rpm`;
}

export async function buildRpm(plan: Plan, output: string): Promise<Program[]> {
  const { tree, architecture, release } = plan;
  const bundled = await stage({ ...plan, natsServer: plan.natsServer ?? NEWEST }, "site-functions");
  replaceLinkByLauncher(join(tree, "usr/bin/quorate"));

  const directory = dirname(output);
  const read = (path: string) => readFileSync(join(import.meta.dirname, path), "utf8");
  const spec = join(directory, "quorate.spec");
  const script = (_: string, name: string) =>
    read(`maintainer-scripts/${name.toLowerCase()}`).replaceAll("%", "%%");
  writeFileSync(spec, read("quorate.spec").replaceAll(/@(PREINST|PRERM)@/g, script));
  const macros = {
    _topdir: directory,
    _dbpath: join(directory, "db"),
    _rpmdir: directory,
    _rpmfilename: basename(output),
    tree,
    quorate_version: release.version,
    glibc_version: `2.${GLIBC_MINOR}`,
    // An RPM version has no hyphen, and a tilde marks a pre-release.
    bundled: bundled
      .map(({ name, version }) => `bundled(${name}) = ${version.replaceAll("-", "~")}`)
      .join(" "),
    features: FEATURES.map((name) => `quorate(feature-${name})`).join(" "),
  };
  const defines = Object.entries(macros).flatMap(([name, value]) => ["--define", `${name} ${value}`]);
  pack(plan, "rpmbuild", [
    "-bb",
    "--quiet",
    "--target",
    `${RPM_ARCHITECTURES[architecture]}-linux`,
    ...defines,
    spec,
  ]);
  return bundled;
}

/** SELinux chooses a service's domain by the label of its program, and takes a file below /usr/lib for a library. */
function replaceLinkByLauncher(path: string): void {
  const launcher = readFileSync(path, "utf8").replace(
    /^directory=.*/m,
    "directory=/usr/lib/quorate/packages/cli/bin",
  );
  rmSync(path);
  writeFileSync(path, launcher, { mode: 0o755 });
}
