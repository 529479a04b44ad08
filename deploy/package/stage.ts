// Lays out the files that the Debian package and the RPM have in common.
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { gzipSync } from "node:zlib";
import { cliOutput } from "../../packages/cli/src/index.ts";
import { NODE_FEATURES, VM_FEATURES } from "../../packages/contracts/src/index.ts";
import type { Program } from "./component.ts";
import { type Contents, layOutContents } from "./contents.ts";
import { documentationPages } from "./documentation.ts";
import { manualPages } from "./manual-pages.ts";

/** The `quorate upgrade` of 1.1.0 refuses a package that lacks a feature which is in use. */
export const FEATURES = ["host-keys", ...NODE_FEATURES, ...VM_FEATURES];

const INTEGRATION = {
  "firewalld.xml": "usr/lib/firewalld/services/quorate.xml",
  "network-manager.conf": "usr/lib/NetworkManager/conf.d/50-quorate.conf",
};

export const DOC_DIRECTORY = "usr/share/doc/quorate";

export interface Plan extends Contents {
  /** The directory to create. It must not exist yet. */
  tree: string;
}

/** Returns the third-party programs that it has bundled. */
export async function stage(plan: Plan, zshDirectory: string): Promise<Program[]> {
  const { root, tree, release } = plan;
  const bundled = layOutContents(plan, {
    programs: join(tree, "usr/lib/quorate"),
    documents: join(tree, DOC_DIRECTORY),
  });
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
  for (const name of ["quorate", "quorate-disks", "quorate-gates", "quorate-witness"]) {
    save(`usr/lib/systemd/system/${name}.service`, readFileSync(join(units, `${name}.service`)));
  }
  save(
    "usr/lib/systemd/system/system.slice.d/10-quorate.conf",
    readFileSync(join(units, "system-slice.conf")),
  );
  save("usr/lib/quorate/detach-disks.sh", readFileSync(join(units, "detach-disks.sh")));
  save("usr/lib/sysusers.d/quorate.conf", readFileSync(join(units, "sysusers.conf")));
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

  cpSync(join(root, "docs"), join(tree, DOC_DIRECTORY), { recursive: true });
  for (const [path, text] of documentationPages(root)) save(`${DOC_DIRECTORY}/${path}`, text);
  cpSync(join(root, "deploy/monitoring"), join(tree, DOC_DIRECTORY, "examples"), { recursive: true });
  cpSync(join(root, "deploy/ansible"), join(tree, DOC_DIRECTORY, "examples/ansible"), { recursive: true });
  save(`${DOC_DIRECTORY}/examples/update`, readFileSync(join(root, "deploy/integration/update.sh")));
  save(`${DOC_DIRECTORY}/examples/node.env`, readFileSync(join(units, "node.env.example")));
  mkdirSync(join(tree, "etc/quorate"), { recursive: true });
  mkdirSync(join(tree, "var/cache/quorate"), { recursive: true });
  return bundled;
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
