import type { Element } from "@xmldom/xmldom";
import { nvramOf } from "../firmware/firmware-files.ts";
import { child } from "./disk-layers.ts";
import { textOf } from "./parse-domain.ts";
import { devicesOf } from "./xml-elements.ts";

/** The files other than disks that QEMU keeps open for writing: UEFI variables, and persistent memory. */
export function otherWrittenFilesOf(domain: Element): string[] {
  const os = child(domain, "os");
  const loader = os && child(os, "loader");
  const memory = devicesOf(domain, "memory").flatMap((each) => child(each, "source") ?? []);
  return [
    nvramOf(domain, textOf(domain, "name") ?? "")?.path,
    loader?.getAttribute("readonly") === "no" ? loader.textContent?.trim() : null,
    ...memory.map((source) => textOf(source, "path")),
  ].flatMap((path) => (path?.startsWith("/") === true ? path : []));
}
