/** The configuration and command line of the libvirtd that each host with guests runs. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { domainXml, guestsOf } from "./guests.ts";

/**
 * PID 1 keeps libvirtd running. It accepts live migrations over plain TCP, which is safe on the lab's private network.
 */
export const LIBVIRTD_COMMAND = ["/usr/sbin/libvirtd", "--listen"];

/** Writes libvirtd's configuration and the guests' definitions to a host's disk. */
export function writeGuestFiles(
  hostDirectory: string,
  host: { id: number; address: string },
  count: number,
): void {
  const definitions = join(hostDirectory, "etc/vms");
  mkdirSync(definitions, { recursive: true });
  for (const guest of guestsOf(count))
    writeFileSync(join(definitions, `${guest.name}.xml`), domainXml(guest));
  writeLibvirtFiles(hostDirectory, host);
}

/** Writes only libvirtd's configuration. */
export function writeLibvirtFiles(hostDirectory: string, host: { id: number; address: string }): void {
  const libvirt = join(hostDirectory, "libvirt/etc");
  mkdirSync(libvirt, { recursive: true });
  writeFileSync(join(libvirt, "libvirtd.conf"), libvirtdConf(host.id));
  writeFileSync(join(libvirt, "qemu.conf"), qemuConf(host.address));
}

function libvirtdConf(id: number): string {
  // All lab hosts would share the computer's UUID, and libvirt would refuse a migration as one to the same host.
  const uuid = `51554f52-4154-4500-9000-${id.toString(16).padStart(12, "0")}`;
  return `listen_tls = 0
listen_tcp = 1
auth_tcp = "none"
auth_unix_rw = "none"
unix_sock_group = "root"
host_uuid = "${uuid}"
log_outputs = "3:file:/var/log/libvirt/libvirtd.log"
`;
}

function qemuConf(address: string): string {
  // Users and file ownership are Debian's defaults. AppArmor, cgroups and virtlogd are off because they need a complete
  // host.
  return `security_driver = "none"
namespaces = []
cgroup_controllers = []
stdio_handler = "file"
migration_address = "0.0.0.0"
migration_host = "${address}"
`;
}
