/**
 * A qcow2 image that the storage host exports as raw bytes, so that the VM's own QEMU can keep snapshots in it. The
 * guests' usual exports are too small for a snapshot with memory.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { invariant } from "@quorate/contracts";
import { command, inNamespaces } from "../../src/command.ts";
import { type GuestDisk, parseGuestDisk } from "../../src/guest/disk.ts";
import { DISK_BYTES, guestOf, MAX_GUESTS, STORAGE_ADDRESS } from "../../src/guest/guests.ts";
import type { LabRecord } from "../../src/record.ts";

const PORT = guestOf(MAX_GUESTS).diskPort + 1;
/** An image cannot grow over NBD, so the file has room for snapshots from the start. */
const FILE_SIZE = "1G";

export type Qcow2Export = {
  /** The value of virt-xml's `--disk`. */
  diskOption: string;
  /** Returns the disk as the guest sees it now. */
  read: () => Promise<GuestDisk>;
};

/** The export ends with the storage host. */
export async function exportQcow2({ storage, dataDir }: LabRecord, name: string): Promise<Qcow2Export> {
  invariant(storage !== null, "a bed with guests has a storage host");
  const run = (script: string) => command(inNamespaces(storage.init.pid, "all", ["sh", "-ec", script]));
  const image = join(dataDir, "storage", `${name}.qcow2`);
  const copy = `${image}.raw`;
  await run(`qemu-img create -f qcow2 ${image} ${DISK_BYTES}
    truncate --size ${FILE_SIZE} ${image}
    qemu-nbd --fork --persistent --shared=0 --format=raw --cache=writethrough \\
      --bind=${STORAGE_ADDRESS} --port=${PORT} --export-name=${name} ${image} > /dev/null`);
  const server = `source.host.name=${STORAGE_ADDRESS},source.host.port=${PORT}`;
  return {
    diskOption: `source.protocol=nbd,${server},source.name=${name},driver.type=qcow2,bus=virtio`,
    read: async () => {
      await run(`qemu-img convert --force-share -f qcow2 -O raw ${image} ${copy}`);
      return parseGuestDisk(readFileSync(`/proc/${storage.init.pid}/root${copy}`));
    },
  };
}
