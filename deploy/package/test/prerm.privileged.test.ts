import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { expect, it } from "vitest";

const ROOT = join(import.meta.dirname, "../../..");

/** A host of its own: empty directories where the script writes, and a systemd in which no unit is active. */
const HOST = `mount -t tmpfs none /run; mount -t tmpfs none /var/lib
for directory in /etc/libvirt /etc/systemd; do [ ! -d $directory ] || mount -t tmpfs none $directory; done
mkdir -p /run/systemd/system /run/bin /run/quorate/lock
printf '#!/bin/sh\\n[ "$1" = stop ]' | tee /run/bin/systemctl > /run/bin/deb-systemd-invoke
printf '#!/bin/sh\\nexec "%s" "%s" "$@"' "$1" "$2/packages/cli/dist/main.js" > /run/bin/quorate
chmod +x /run/bin/*; PATH=/run/bin:$PATH
nft 'add table ip quorate; add table arp quorate; add table ip other'`;

function tablesAfter(command: string) {
  const script = `${HOST}\n${command} >&2\nnft list tables`;
  const prerm = join(ROOT, "deploy/package/maintainer-scripts/prerm");
  const args = ["--net", "--mount", "sh", "-ec", script, prerm, process.execPath, ROOT];
  const { status, stdout, stderr } = spawnSync("unshare", args, { encoding: "utf8" });
  expect(status, stderr).toBe(0);
  return stdout.match(/\S+ \S+$/gm)?.toSorted();
}

it("the package's removal deletes Quorate's tables, and no other", () => {
  expect(tablesAfter('sh "$0" remove')).toEqual(["ip other"]);
});

it.each([
  [
    "a removal while libvirt is down and may still have a managed VM's domain",
    'mkdir -p /var/lib/quorate/machines/domains; touch /var/lib/quorate/machines/domains/1.state; sh "$0" remove',
  ],
  ["an upgrade", 'sh "$0" upgrade'],
  ["a removal beside a node in a container", 'flock /run/quorate/lock sh "$0" remove'],
])("%s leaves the tables", (_, command) => {
  expect(tablesAfter(command)).toEqual(["arp quorate", "ip other", "ip quorate"]);
});
