import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { DebianHost } from "../../src/debian/debian-host.ts";
import { type Guest, kernelArguments, STORAGE_ADDRESS } from "../../src/guest/guests.ts";
import {
  buildGuestImage,
  EMULATOR_FILE,
  INITRD_FILE,
  KERNEL_FILE,
  WRAP_QEMU,
} from "../../src/guest/image.ts";
import { ROOT } from "../stand-in-plan.ts";

/** libvirt's directory for boot files. */
const BOOT_DIRECTORY = "/var/lib/libvirt/boot";

/** Copies the guests' boot files to these hosts. */
export async function copyGuestImage(hosts: readonly DebianHost[]): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "quorate-guest-"));
  try {
    await buildGuestImage(ROOT, directory);
    for (const file of [KERNEL_FILE, INITRD_FILE]) {
      const input = readFileSync(join(directory, file));
      for (const host of hosts) await host.run(`cat > ${BOOT_DIRECTORY}/${file}`, { input });
    }
    const input = readFileSync(join(directory, EMULATOR_FILE));
    for (const host of hosts) await host.run(WRAP_QEMU, { input });
  } finally {
    rmSync(directory, { recursive: true });
  }
}

/**
 * The definition that virt-install writes on Debian 12 without KVM for `--import --boot kernel=…`, including all its
 * default devices.
 */
export function installedXml(name: string, guest: Guest): string {
  return `<domain type="qemu">
  <name>${name}</name>
  <uuid>${guest.uuid}</uuid>
  <metadata>
    <libosinfo:libosinfo xmlns:libosinfo="http://libosinfo.org/xmlns/libvirt/domain/1.0">
      <libosinfo:os id="http://debian.org/debian/12"/>
    </libosinfo:libosinfo>
  </metadata>
  <memory>131072</memory>
  <currentMemory>131072</currentMemory>
  <vcpu>1</vcpu>
  <os>
    <type arch="x86_64" machine="q35">hvm</type>
    <boot dev="hd"/>
    <kernel>${BOOT_DIRECTORY}/${KERNEL_FILE}</kernel>
    <initrd>${BOOT_DIRECTORY}/${INITRD_FILE}</initrd>
    <cmdline>${kernelArguments(guest)}</cmdline>
  </os>
  <features>
    <acpi/>
    <apic/>
  </features>
  <!-- rdrand: without it the guest's first second is two. -->
  <cpu mode="custom" match="exact" check="none">
    <model fallback="forbid">qemu64</model>
    <feature policy="require" name="rdrand"/>
  </cpu>
  <clock offset="utc">
    <timer name="rtc" tickpolicy="catchup"/>
    <timer name="pit" tickpolicy="delay"/>
    <timer name="hpet" present="no"/>
  </clock>
  <pm>
    <suspend-to-mem enabled="no"/>
    <suspend-to-disk enabled="no"/>
  </pm>
  <devices>
    <emulator>/usr/bin/qemu-system-x86_64</emulator>
    <disk type="network" device="disk">
      <driver name="qemu" type="raw"/>
      <source protocol="nbd" name="${guest.name}">
        <host name="${STORAGE_ADDRESS}" port="${guest.diskPort}"/>
      </source>
      <target dev="vda" bus="virtio"/>
    </disk>
    <controller type="usb" model="qemu-xhci" ports="15"/>
    <controller type="pci" model="pcie-root"/>
${'    <controller type="pci" model="pcie-root-port"/>\n'.repeat(14)}    <interface type="bridge">
      <source bridge="vmbr0"/>
      <mac address="${guest.mac}"/>
      <model type="virtio"/>
    </interface>
    <console type="pty"/>
    <channel type="unix">
      <source mode="bind"/>
      <target type="virtio" name="org.qemu.guest_agent.0"/>
    </channel>
    <input type="tablet" bus="usb"/>
    <graphics type="vnc" port="-1"/>
    <video>
      <model type="virtio"/>
    </video>
    <memballoon model="virtio"/>
    <rng model="virtio">
      <backend model="random">/dev/urandom</backend>
    </rng>
  </devices>
</domain>
`;
}
