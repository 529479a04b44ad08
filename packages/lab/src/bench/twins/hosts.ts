/** Three stock Debian 12 hosts with two networks: management, by which they are named, and vmbr0 for guests and storage. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { QuorateError } from "@quorate/contracts";
import { commandAt } from "../../command.ts";
import { VIP } from "../../configuration.ts";
import type { DebianHost } from "../../debian/debian-host.ts";
import type { DebianHosts } from "../../debian/debian-hosts.ts";
import { WRAP_QEMU } from "../../guest/image.ts";
import { ASSETS } from "../../paths.ts";
import { installOnDebian, type Release } from "../../releases.ts";
import { bridgeOf, ipBatch, removeLinks } from "../../switch.ts";
import { installGuests, MANAGED, TWIN } from "./guest.ts";

export type ClusterPlan = { release?: Release; token?: number; hasAddress: boolean };

export const LONG = { timeoutMs: 300_000 };

/** What `quorate up` chooses for hosts with libvirt, unless they are busy. */
export const DEFAULT_TOKEN_MS = 1000;

/** libvirt refuses to migrate between hosts with the same board UUID. */
const OWN_UUID = `echo 'host_uuid_source = "machine-id"' >> /etc/libvirt/libvirtd.conf; systemctl restart libvirtd`;
/** The client repeats a segment every second, or TCP's doubling pauses would hide when a guest is back. Linux 6.15 has this. */
const STEADY_RETRIES = "limit=/proc/sys/net/ipv4/tcp_rto_max_ms; [ ! -e $limit ] || echo 1000 > $limit";

const managementAddress = (host: DebianHost) => `10.1.0.${host.id}`;
/** The switches' ends of a host's cables. */
export const managementPort = (host: DebianHost) => `h${host.id}-eth1`;
export const portsOf = (host: DebianHost) => [`h${host.id}`, managementPort(host)];

/** A host needs this after each boot. */
export async function plugManagement(bed: DebianHosts, host: DebianHost): Promise<void> {
  await removeLinks(bed.network.switchPid(), [managementPort(host)]);
  await host.plug("eth1", bridgeOf(1));
  await host.run(`ip address add ${managementAddress(host)}/24 dev eth1`);
}

export async function formCluster(
  bed: DebianHosts,
  { release, token, hasAddress }: ClusterPlan,
): Promise<void> {
  await ipBatch(bed.network.switchPid(), [`link add ${bridgeOf(1)} up type bridge`]);
  await commandAt(bed.network.clientPid(), ["sh", "-c", STEADY_RETRIES]);
  await Promise.all([bed.follow("install"), installGuests(bed, [MANAGED, TWIN])]);
  for (const host of bed.hosts) {
    await plugManagement(bed, host);
    await host.run(OWN_UUID);
    await host.run(WRAP_QEMU, { input: readFileSync(join(ASSETS, "guest-emulator.sh")) });
  }
  if (release !== undefined) await installOnDebian(bed.hosts, release);
  const up = ["quorate up --yes", ...bed.hosts.map(managementAddress)];
  if (token !== undefined) up.push(`--token ${token}`);
  if (hasAddress) up.push(`--address ${VIP}/24`);
  const output = (await bed.hosts[0]?.run(up.join(" "), LONG)) ?? "";
  process.stderr.write(output.match(/^(Ring|Token) .*\n/gm)?.join("") ?? "");
  if (Number(/^Token +(\d+)/m.exec(output)?.[1]) === (token ?? DEFAULT_TOKEN_MS)) return;
  const hint = "Repeat it when the computer is less busy, or give --token.";
  throw new QuorateError(
    "TOOL_FAILED",
    "the cluster has another token than these samples are kept for",
    hint,
  );
}
