/** The hosts of the twin test, all with stock Debian 13: a cluster of three, and two on which Quorate is not installed. */
import { QuorateError } from "@quorate/contracts";
import { LAB_NODES } from "../../configuration.ts";
import { type DebianHost, SHARED_DIRECTORY } from "../../debian/debian-host.ts";
import { DebianHosts } from "../../debian/debian-hosts.ts";
import { ROOT } from "../../paths.ts";
import { installOnDebian, type Release } from "../../releases.ts";
import { pick } from "../steps.ts";
import { wordsOf } from "./facts.ts";
import { compileGuest } from "./guest.ts";
import { NOT_DRAWN } from "./not-drawn.ts";
import { OPERATIONS, SLOW_PORT } from "./operations.ts";
import { DISKS, ROLES } from "./twin.ts";

export type TwinBed = {
  hosts: DebianHosts;
  /** `quorate up` numbers them from 1. */
  cluster: readonly DebianHost[];
  plain: readonly DebianHost[];
  guest: Buffer;
  tokenMs: number;
};

const PLAIN_NODES = [
  { id: 9, address: "172.31.223.49" },
  { id: 10, address: "172.31.223.51" },
];

/** libvirt does not take a tmpfs for shared, and refuses to migrate between hosts with the same board UUID. */
const PREPARE_HOST = `
echo 'shared_filesystems = ["${SHARED_DIRECTORY}"]' >> /etc/libvirt/qemu.conf
echo 'host_uuid_source = "machine-id"' >> /etc/libvirt/libvirtd.conf
systemctl restart libvirtd
for rule in 'qdisc add dev eth0 root handle 1: htb' 'class add dev eth0 parent 1: classid 1:1 htb rate 4mbit' \\
  'filter add dev eth0 parent 1: protocol ip u32 match ip dport ${SLOW_PORT} 0xffff flowid 1:1'; do
  tc $rule
  echo "  up tc $rule" >> /etc/network/interfaces
done`;

/** With so long a wait, neither an outage nor a busy computer causes a failover. A power cut shortens it. */
const CONFIGURE = `
quorate config show | sed 's|^machines {|&\\nrelocate_after: 300000\\nshutdown_grace: 5000\\nshared_mount {\\npath: ${SHARED_DIRECTORY}\\n}|' > /tmp/new.conf
quorate config apply /tmp/new.conf`;

export async function startTwinBed(release: Release | null, tokenMs: number): Promise<TwinBed> {
  const guest = await compileGuest();
  const guests = ROLES.length * DISKS.length;
  const hosts = await DebianHosts.start({ root: ROOT, suite: "trixie", later: PLAIN_NODES, guests });
  const [cluster, plain] = [hosts.hosts.slice(0, LAB_NODES.length), hosts.hosts.slice(LAB_NODES.length)];
  try {
    const first = pick(cluster, 0);
    await requireEveryCommand(first);
    await Promise.all([hosts.follow("install", cluster), ...plain.map((host) => host.boot())]);
    await Promise.all(hosts.hosts.map((host) => host.run(PREPARE_HOST)));
    if (release !== null) await installOnDebian(cluster, release);
    const addresses = cluster.map(({ address }) => address).join(" ");
    await first.run(`quorate up ${addresses} --token ${tokenMs} --yes${CONFIGURE}`, { timeoutMs: 300_000 });
  } catch (error) {
    await hosts.stop();
    throw error;
  }
  return { hosts, cluster, plain, guest, tokenMs };
}

async function requireEveryCommand(host: DebianHost): Promise<void> {
  const help = await host.run(
    "virsh 'help domain; help monitor; help snapshot; help checkpoint; help backup'",
  );
  const offered = new Set(help.match(/(?<=^ {4})\S+/gm));
  const known = new Set([...Object.keys(OPERATIONS), ...Object.values(NOT_DRAWN).flatMap(wordsOf)]);
  const unmatched = [...offered.symmetricDifference(known)];
  if (unmatched.length === 0) return;
  throw new QuorateError(
    "TOOL_FAILED",
    `only one of virsh and the twin test has ${unmatched.join(", ")}`,
    "Update operations.ts or not-drawn.ts in packages/lab/src/soak/twins.",
  );
}
