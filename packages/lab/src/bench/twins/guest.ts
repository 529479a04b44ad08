/** The twins' guest: Debian 12 with PostgreSQL, which deploy/setup/steps/database-guest.sh builds. */
import { copyFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { command } from "../../command.ts";
import type { DebianHosts } from "../../debian/debian-hosts.ts";
import { devicesXml, nbdDiskXml } from "../../guest/devices-xml.ts";
import { BIOS_INTERRUPTS, FAST_BOOT, type Guest, guestOf, STORAGE_ADDRESS } from "../../guest/guests.ts";
import { diskPath } from "../../guest/storage-host.ts";
import { ROOT } from "../../paths.ts";

export const MANAGED = guestOf(1);
export const TWIN = guestOf(2);

const IMAGE = join(ROOT, ".toolchain/database-guest");
export const ROOT_DISK = join(IMAGE, "root.img");
const BOOT_DIRECTORY = "/var/lib/libvirt/boot";

/**
 * Only commits write to the disk. A background write during an outage would start TCP's doubling pauses between host
 * and storage at a chance moment, and the twins' waits would then differ by seconds for no reason.
 */
const NO_BACKGROUND_WRITES = "rootflags=commit=86400 sysctl.vm.dirty_writeback_centisecs=0";

export function diskBytes(): number {
  return statSync(ROOT_DISK).size;
}

/** Writes the system to the guests' disks, and gives each host what it needs to boot them. */
export async function installGuests(
  { hosts, network }: DebianHosts,
  guests: readonly Guest[],
): Promise<void> {
  for (const guest of guests) {
    const disk = diskPath(network.record(), guest);
    await command(["dd", `if=${ROOT_DISK}`, `of=${disk}`, "bs=1M", "conv=sparse,notrunc"]);
  }
  for (const host of hosts) {
    for (const file of ["vmlinuz", "initrd"]) {
      copyFileSync(join(IMAGE, file), host.pathOf(join(BOOT_DIRECTORY, file)));
    }
  }
}

export function guestXml({ name, uuid, mac, address, diskPort }: Guest, memoryMib = 256): string {
  const others = `    <serial type='pty'><log file='/var/log/libvirt/qemu/${name}-serial.log' append='on'/></serial>
    <channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel>
`;
  return `<domain type='qemu'>
  <name>${name}</name>
  <uuid>${uuid}</uuid>
  <memory unit='MiB'>${memoryMib}</memory>
  <vcpu>1</vcpu>
  <os>
    <type arch='x86_64' machine='pc'>hvm</type>
    <kernel>${BOOT_DIRECTORY}/vmlinuz</kernel>
    <initrd>${BOOT_DIRECTORY}/initrd</initrd>
    <cmdline>root=/dev/vda rootfstype=ext4 rw address=${address}/24 ${NO_BACKGROUND_WRITES} ${FAST_BOOT.join(" ")} ${BIOS_INTERRUPTS}</cmdline>
  </os>
  <features><acpi/></features>
  <!-- With rdrand the guest does not wait for entropy. -->
  <cpu mode='custom' match='exact' check='none'>
    <model fallback='forbid'>qemu64</model>
    <feature policy='require' name='rdrand'/>
  </cpu>
${devicesXml(nbdDiskXml(name, STORAGE_ADDRESS, diskPort), mac, others)}
</domain>
`;
}
