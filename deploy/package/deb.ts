// Builds the package for Debian and Ubuntu.
import { createHash } from "node:crypto";
import { cpSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join, relative } from "node:path";
import { gzipSync } from "node:zlib";
import type { Program } from "./component.ts";
import type { Architecture } from "./elf.ts";
import type { Release } from "./release.ts";
import { FEATURES, pack, type Plan, saveIn, stage } from "./stage.ts";

const MAINTAINER = "Quorate maintainers <quorate@noreply.invalid>";

/** These programs read only /etc. */
const CONFFILES = {
  "needrestart.conf": "/etc/needrestart/conf.d/quorate.conf",
  "ufw.ini": "/etc/ufw/applications.d/quorate",
};

export function debName(version: string, architecture: Architecture): string {
  return `quorate_${version}_${architecture}.deb`;
}

export async function buildDeb(plan: Plan, output: string): Promise<Program[]> {
  const { root, tree, release } = plan;
  const bundled = await stage(plan, "vendor-completions");
  const save = saveIn.bind(null, tree);
  save("usr/share/doc/quorate/changelog.gz", gzipSync(changelog(release), { level: 9 }));
  save("usr/share/lintian/overrides/quorate", readFileSync(join(import.meta.dirname, "lintian-overrides")));

  const files = filesIn(tree);
  const sums = files.map((file) => {
    const sum = createHash("md5").update(readFileSync(file)).digest("hex");
    return `${sum}  ${relative(tree, file)}\n`;
  });
  const kilobytes = files.reduce((sum, file) => sum + Math.ceil(statSync(file).size / 1024), 0);
  save("DEBIAN/control", control(plan, kilobytes));
  save("DEBIAN/md5sums", sums.join(""));
  cpSync(join(import.meta.dirname, "maintainer-scripts"), join(tree, "DEBIAN"), { recursive: true });
  for (const [name, path] of Object.entries(CONFFILES))
    save(path, readFileSync(join(root, "deploy/integration", name)));
  save("DEBIAN/conffiles", `${Object.values(CONFFILES).join("\n")}\n`);
  // xz would save a sixth of the size but take ten times as long.
  pack(plan, "dpkg-deb", ["--root-owner-group", "-Zgzip", "-z6", "--build", tree, output]);
  return bundled;
}

/**
 * Generates the control file. It depends on the libraries that Node links against and the tools that Quorate calls.
 * libvirt is only suggested, because a VM host already has it. Without `Host-Keys`, the `quorate upgrade` of 1.1.0
 * would take the cluster back to the common key.
 */
function control({ architecture, release, natsServer }: Plan, kilobytes: number): string {
  const bus = natsServer === undefined ? "nats-server, " : "";
  return `Package: quorate
Version: ${release.version}
Host-Keys: yes
Features: ${FEATURES.join(" ")}
Architecture: ${architecture}
Maintainer: ${MAINTAINER}
Installed-Size: ${kilobytes}
Depends: iproute2, libatomic1, libc6 (>= 2.36), libgcc-s1, libstdc++6, ${bus}nftables (>= 1.0.6)
Suggests: acl, dmsetup, drbd-utils, fence-agents, iputils-arping, libvirt-daemon-system, lvm2, nfs-common, nfs4-acl-tools, sg3-utils
Section: admin
Priority: optional
Description: high availability for virtual-machine hosts
 Hosts watch each other. When one dies, the others agree on a master,
 which takes the cluster's address, starts the management service and the
 virtual machines of the dead host, and distributes the configuration.
 .
 It reads corosync's configuration file and answers to corosync-quorumtool and
 corolistener.
`;
}

function changelog({ version, epoch }: Release): string {
  const date = new Date(epoch * 1000).toUTCString().replace("GMT", "+0000");
  return `quorate (${version}) stable; urgency=medium

  * Built from the sources that the version names. See CHANGELOG.md.

 -- ${MAINTAINER}  ${date}
`;
}

/** Lists all regular files in a fixed order. */
function filesIn(directory: string): string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .sort();
}
