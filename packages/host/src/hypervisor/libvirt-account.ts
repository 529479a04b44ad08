import { statSync } from "node:fs";
import { DEBIAN_LIBVIRT_USER } from "../definition/vm-number.ts";

/**
 * Whenever its daemon starts, libvirt gives these directories to the `user` and `group` of qemu.conf. The first is on
 * tmpfs, where a stat cannot block. The second survives a boot.
 */
export const OWNED_DIRECTORIES = ["/run/libvirt/qemu/slirp", "/var/lib/libvirt/qemu"];

/**
 * Returns the user and group of a VM that is started outside Quorate. `virsh capabilities` names them too, but the gates
 * are loaded at boot, before libvirt may start.
 */
export function libvirtAccount(directories = OWNED_DIRECTORIES): { user: number; group: number } {
  for (const directory of directories) {
    try {
      const { uid, gid } = statSync(directory);
      return { user: uid, group: gid };
    } catch {
      // libvirt has not created it yet.
    }
  }
  return { user: DEBIAN_LIBVIRT_USER, group: DEBIAN_LIBVIRT_USER };
}
