import { type Element, XMLSerializer } from "@xmldom/xmldom";
import { parseDomain } from "../definition/parse-domain.ts";
import { readUuid } from "../definition/read-definition.ts";
import { hostImagesOf } from "../definition/read-disks.ts";
import { vmNumber } from "../definition/vm-number.ts";
import { restoreDisks, rewriteDisks } from "./kinds.ts";

/**
 * Returns a running VM's XML for the target of a live migration, or null if it can migrate unchanged. An image that was
 * added since the start, such as a backup's overlay, may still have the administrator's path. The target would open that
 * before its process is confined.
 */
export function withMigratedDisks(live: string): string | null {
  const domain = parseDomain(restoreDisks(live), "the running VM");
  rewriteDisks(domain, vmNumber(readUuid(domain, "the VM", "the running VM")));
  const pathsOf = (each: Element) => JSON.stringify(hostImagesOf(each).map(({ path }) => path));
  if (pathsOf(domain) === pathsOf(parseDomain(live, "the running VM"))) return null;
  return new XMLSerializer().serializeToString(domain);
}
