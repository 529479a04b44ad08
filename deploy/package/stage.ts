// Lays out the files that the Debian package and the RPM have in common.
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { gzipSync } from "node:zlib";
import { cliOutput } from "../../packages/cli/src/index.ts";
import {
  LIMITED_TOKENS_FEATURE,
  MAINTENANCE_FEATURE,
  ROUTES_FEATURE,
  VM_FEATURES,
} from "../../packages/contracts/src/index.ts";
import { documentationPages } from "./documentation.ts";
import { copyright } from "./licences.ts";
import { manualPages } from "./manual-pages.ts";
import type { Architecture } from "./node-release.ts";
import type { Release } from "./release.ts";

export const FEATURES = [
  "host-keys",
  ROUTES_FEATURE,
  MAINTENANCE_FEATURE,
  LIMITED_TOKENS_FEATURE,
  ...VM_FEATURES,
];

const INTEGRATION = {
  "firewalld.xml": "usr/lib/firewalld/services/quorate.xml",
  "network-manager.conf": "usr/lib/NetworkManager/conf.d/50-quorate.conf",
};

export interface Plan {
  root: string;
  /** The directory to create. It must not exist yet. */
  tree: string;
  /** The directory of the unpacked Node release for this architecture. */
  node: string;
  architecture: Architecture;
  release: Release;
}

export async function stage({ root, tree, node, release }: Plan, zshDirectory: string): Promise<void> {
  const programs = join(tree, "usr/lib/quorate");
  mkdirSync(dirname(programs), { recursive: true });
  execFileSync(join(import.meta.dirname, "programs.sh"), [programs, join(node, "bin/node")]);
  const link = (path: string, to: string) => {
    mkdirSync(join(tree, dirname(path)), { recursive: true });
    symlinkSync(to, join(tree, path));
  };
  const save = saveIn.bind(null, tree);
  save("usr/lib/quorate/VERSION", `${release.version}\n`);

  // One program serves all three names. Debian's corosync installs its tool in /usr/sbin, so while both packages are
  // installed, root finds corosync's first.
  link("usr/bin/quorate", "../lib/quorate/packages/cli/bin/quorate");
  link("usr/bin/corolistener", "quorate");
  link("usr/bin/corosync-quorumtool", "quorate");

  const units = join(root, "deploy/systemd");
  for (const name of ["quorate.service", "quorate-gates.service", "quorate-witness.service"]) {
    save(`usr/lib/systemd/system/${name}`, readFileSync(join(units, name)));
  }
  save(
    "usr/lib/systemd/system/system.slice.d/10-quorate.conf",
    readFileSync(join(units, "system-slice.conf")),
  );
  save("usr/share/bash-completion/completions/quorate", await cliOutput("completion", "bash"));
  save(`usr/share/zsh/${zshDirectory}/_quorate`, await cliOutput("completion", "zsh"));
  save("usr/share/fish/vendor_completions.d/quorate.fish", await cliOutput("completion", "fish"));
  for (const [name, text] of await manualPages(root, release)) {
    save(`usr/share/man/man${name.slice(-1)}/${name}.gz`, gzipSync(text, { level: 9 }));
  }
  link("usr/share/man/man1/corolistener.1.gz", "quorate.1.gz");
  link("usr/share/man/man1/corosync-quorumtool.1.gz", "quorate.1.gz");

  for (const [name, path] of Object.entries(INTEGRATION))
    save(path, readFileSync(join(root, "deploy/integration", name)));

  const docDirectory = "usr/share/doc/quorate";
  cpSync(join(root, "docs"), join(tree, docDirectory), { recursive: true });
  for (const [path, text] of documentationPages(root)) save(`${docDirectory}/${path}`, text);
  cpSync(join(root, "deploy/monitoring"), join(tree, docDirectory, "examples"), { recursive: true });
  cpSync(join(root, "deploy/ansible"), join(tree, docDirectory, "examples/ansible"), { recursive: true });
  save(`${docDirectory}/examples/update`, readFileSync(join(root, "deploy/integration/update.sh")));
  save(`${docDirectory}/examples/node.env`, readFileSync(join(units, "node.env.example")));
  save(`${docDirectory}/copyright`, copyright(bundles(root), node));
  mkdirSync(join(tree, "etc/quorate"), { recursive: true });
  mkdirSync(join(tree, "var/cache/quorate"), { recursive: true });
}

export function saveIn(tree: string, path: string, content: string | Uint8Array): void {
  mkdirSync(join(tree, dirname(path)), { recursive: true });
  writeFileSync(join(tree, path), content);
}

/** Runs the program that packs the tree. The result depends neither on the umask nor on the time. */
export function pack({ tree, release }: Plan, program: string, args: readonly string[]): void {
  execFileSync("chmod", ["-R", "u=rwX,go=rX", tree]);
  const env = { ...process.env, SOURCE_DATE_EPOCH: String(release.epoch) };
  execFileSync(program, args, { env, stdio: ["ignore", "ignore", "pipe"] });
}

function bundles(root: string): string[] {
  const services = readdirSync(join(root, "services")).sort();
  const programs = ["packages/cli", "packages/console", ...services.map((name) => `services/${name}`)];
  return programs.flatMap((program) => {
    const directory = join(root, program, "dist");
    return readdirSync(directory)
      .filter((name) => name.endsWith(".js"))
      .map((name) => join(directory, name));
  });
}
