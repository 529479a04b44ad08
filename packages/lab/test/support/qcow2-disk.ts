import { readFileSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { command } from "../../src/command.ts";
import { guestOf } from "../../src/guest/guests.ts";
import { diskPath } from "../../src/guest/storage-host.ts";
import { guestImageDirectory } from "../../src/host.ts";
import type { ProductLab } from "../product-lab.ts";

/** Gives vm1 a large qcow2 disk. An image on NBD cannot grow, and each snapshot holds the guest's memory. */
export async function formatAsQcow2(product: ProductLab): Promise<void> {
  const record = product.lab.record();
  const [disk, empty] = [diskPath(record, guestOf(1)), join(guestImageDirectory(record), "empty.qcow2")];
  await command(["qemu-img", "create", "-f", "qcow2", empty, "64M"]);
  writeFileSync(disk, readFileSync(empty));
  truncateSync(disk, 2 ** 30);
  // qemu-nbd reads the size once. The storage host starts it again.
  const server = parseInt(
    readFileSync(`/proc/${record.storage?.init.pid}/task/${record.storage?.init.pid}/children`, "utf8"),
    10,
  );
  process.kill(server);
}
