/** Compares what libvirt's tools start or have changed with what Quorate has prepared (ADR 77). */
import type { Element } from "@xmldom/xmldom";
import { child, children, layersOf, targetOf } from "../definition/disk-layers.ts";
import { withoutAnyErrorDefaults } from "../definition/error-defaults.ts";
import { domainText, parseDomain } from "../definition/parse-domain.ts";
import { readDefinition } from "../definition/read-definition.ts";
import { disksOf, isReplacedByAnother } from "../definition/running-disks.ts";
import { isSameDefinition } from "../definition/same-definition.ts";
import { isVmLink } from "../definition/vm-number.ts";
import { attribute, devicesOf, textAt } from "../definition/xml-elements.ts";
import { firmwareOf } from "../firmware/firmware-files.ts";
import { bootFilePaths } from "../hypervisor/boot-files.ts";
import { restoreDisks, storageOf } from "../storage/kinds.ts";
import { chainOf, SOURCE, topOf, userLabelOf } from "./persistent-definition.ts";

/**
 * Names a part of `xml` for which the gates, the storage or the firmware files of `prepared` are not set up, or returns
 * null if it may be started in the place of `prepared`. Throws QuorateError DEFINITION_BROKEN.
 */
export function unpreparedPart(xml: string, prepared: string): string | null {
  const known = new Set(partsOf(withoutAnyErrorDefaults(prepared)).map(({ key }) => key));
  const found = partsOf(withoutAnyErrorDefaults(xml)).find(({ key }) => !known.has(key));
  if (found !== undefined) return found.name;
  const named = disksOf(parseDomain(restoreDisks(prepared), SOURCE));
  for (const [target, disk] of disksOf(parseDomain(restoreDisks(xml), SOURCE)))
    if (lacksLayers(disk, named.get(target) ?? disk)) return `the backing chain of disk ${target}`;
  return null;
}

/** A saved state omits the backing images that libvirt has found in the headers. It finds plain files there again. */
function lacksLayers(disk: Element, named: Element): boolean {
  const omitted = layersOf(named).slice(layersOf(disk).length);
  if (omitted.length === 0) return false;
  const arePlain = omitted.every((layer) => layer.type === "file" && storageOf(layer) === null);
  return !arePlain || !chainOf(named).startsWith(`${chainOf(disk)}\n`);
}

function partsOf(xml: string): { name: string; key: string }[] {
  const domain = parseDomain(xml, SOURCE);
  const part = (name: string, ...values: unknown[]) => ({ name, key: JSON.stringify([name, values]) });
  const attributes = (element: Element | null, ...names: string[]) =>
    names.map((name) => attribute(element, name));
  const { uuid, obstacles } = readDefinition(restoreDisks(xml), SOURCE);
  const label = userLabelOf(domain);
  return [
    part("its UUID", uuid),
    part("its user", attribute(label, "type"), textAt(label, "label")),
    ...[...disksOf(domain)].map(([target, disk]) =>
      part(
        `disk ${target}`,
        topOf(disk),
        attributes(child(disk, "driver"), "cache", "error_policy", "rerror_policy"),
        ["readonly", "shareable"].map((tag) => child(disk, tag) === null),
      ),
    ),
    ...devicesOf(domain, "interface").map((nic) =>
      part(
        "a NIC",
        attributes(child(nic, "source"), "network", "bridge", "dev").find((each) => each !== ""),
        attributes(child(nic, "target"), "dev").filter(isVmLink),
      ),
    ),
    ...bootFilePaths(domain).map((path) => part("a boot file", path)),
    ...(firmwareOf(xml)?.files ?? []).map(({ path }) => part("its UEFI variables or TPM", path)),
    ...obstacles.map((obstacle) => part("a device that no lease fences", obstacle)),
  ];
}

/**
 * Whether libvirt has only followed an external snapshot or its merge in the running VM. The record follows those by
 * itself, even without a quorum. Throws QuorateError DEFINITION_BROKEN.
 */
export function isOnlyNewChain(before: string, after: string, live: string): boolean {
  const parsed = (xml: string) => parseDomain(restoreDisks(xml), SOURCE);
  const [old, now] = [parsed(before), parsed(after)];
  const [oldDisks, running] = [disksOf(old), disksOf(parsed(live))];
  for (const disk of disksOf(now).values()) {
    const [was, runs] = [oldDisks.get(targetOf(disk)), running.get(targetOf(disk))];
    if (was === undefined || chainOf(was) === chainOf(disk)) continue;
    if (runs === undefined || topOf(runs) !== topOf(disk) || isReplacedByAnother(was, disk)) return false;
    for (const each of [was, disk]) {
      each.removeAttribute("type");
      child(each, "driver")?.removeAttribute("type");
      for (const image of ["source", "backingStore"].flatMap((tag) => children(each, tag)))
        each.removeChild(image);
    }
  }
  return isSameDefinition(domainText(old), domainText(now));
}
