import type { Document, Element } from "@xmldom/xmldom";
import { child } from "../definition/disk-layers.ts";

/**
 * Makes QEMU bypass the host's page cache for a disk. The cache would keep a fenced VM's writes and serve stale reads, a
 * write that fails there cannot be retried, and libvirt refuses a live migration with it.
 */
export function bypassPageCache(disk: Element): void {
  const driver = child(disk, "driver") ?? (disk.ownerDocument as Document).createElement("driver");
  if (driver.parentNode === null) disk.appendChild(driver);
  if (!driver.hasAttribute("name")) driver.setAttribute("name", "qemu");
  const writesThrough = ["writethrough", "directsync"].includes(driver.getAttribute("cache") ?? "");
  driver.setAttribute("cache", writesThrough ? "directsync" : "none");
}
