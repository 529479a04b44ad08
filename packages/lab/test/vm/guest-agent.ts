/** A lab guest that also runs Debian's QEMU guest agent, with a file system that the agent can freeze, and a clock that it can set. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { domainXml, type Guest } from "../../src/guest/guests.ts";
import { buildInitrd, INITRD_FILE } from "../../src/guest/image.ts";
import { ROOT } from "../stand-in-plan.ts";

const INIT = `#!/bin/busybox sh
/bin/busybox --install -s /bin
mount -t devtmpfs devtmpfs /dev; mount -t proc proc /proc; mount -t sysfs sysfs /sys
for module in $(cat /modules/order); do insmod /modules/$module.ko; done
mkdir /mnt /run; mke2fs /dev/vda 1024; mount -t ext4 /dev/vda /mnt
mkdir -p /sbin; ln -s /bin/busybox /sbin/hwclock
printf '#!/bin/sh\\n' > /sbin/shutdown; chmod +x /sbin/shutdown
exec qemu-ga --path $(ls /dev/vport*) --statedir /run
`;
const MODULES = [
  ...["virtio_ring", "virtio", "virtio_pci_legacy_dev", "virtio_pci_modern_dev", "virtio_pci"],
  ...["virtio_blk", "virtio_console"],
];
const CHANNEL = "<channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel>";

/** Writes the guest's initramfs into the lab's image directory, and returns its definition. It overwrites its disk, and hangs when it is shut down. */
export async function guestWithAgent(imageDirectory: string, guest: Guest): Promise<string> {
  const parts = { init: Buffer.from(INIT), modules: MODULES, programs: ["/usr/sbin/qemu-ga"], files: [] };
  writeFileSync(join(imageDirectory, `${INITRD_FILE}-agent`), await buildInitrd(ROOT, parts));
  return domainXml(guest)
    .replace("</initrd>", "-agent</initrd>")
    .replace(/<memory unit='MiB'>\d+/, "<memory unit='MiB'>128")
    .replace("</devices>", `${CHANNEL}</devices>`);
}
