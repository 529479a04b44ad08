/**
 * An emulated host's disk for VM images. It is apart from the system disk, sparse, and loses its cache at a power cut.
 *
 * The file system is on a loop device without direct I/O. The kernel's page cache of the disk below is then a volatile
 * write cache: a flush empties it, and a power cut loses it.
 */
export const IMAGE_DIRECTORY = "/var/lib/libvirt/images";
export const IMAGE_DISK_SIZE = "1T";
/** Prints the host's loop devices, except this disk's. */
export const OTHER_LOOP_DEVICES = "losetup --list --noheadings | grep -v ' /dev/vd'";

export type SectorBytes = 512 | 4096;

/** A script that formats the disk, and mounts it now and at every boot. */
export function installImageDisk(device: string, sectorBytes: SectorBytes): string {
  // Few inodes and no initialisation keep the work small, and the disk's file too.
  const format =
    "-b 4096 -N 131072 -m 0 -O sparse_super2,^resize_inode -J size=16 -E nodiscard,lazy_journal_init=1";
  return `mkfs.ext4 -q ${format} ${device}
cat > /etc/systemd/system/image-disk.service <<'END'
[Unit]
DefaultDependencies=no
Before=local-fs.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=sh -ec 'modprobe loop; losetup --sector-size ${sectorBytes} /dev/loop0 ${device}; mount -o noinit_itable /dev/loop0 ${IMAGE_DIRECTORY}'
[Install]
WantedBy=local-fs.target
END
systemctl enable --quiet --no-reload image-disk; systemctl start image-disk
rmdir ${IMAGE_DIRECTORY}/lost+found; chmod 711 ${IMAGE_DIRECTORY}
`;
}
