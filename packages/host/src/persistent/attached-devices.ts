/** A saved state or a snapshot has the devices that were attached to the running VM, as they were given (ADR 92). */
import { child, keyOfLayer, layersOf } from "../definition/disk-layers.ts";
import { PREPARED_SETTINGS } from "../definition/hotplugged-disks.ts";
import { domainText, parseDomain } from "../definition/parse-domain.ts";
import { disksOf } from "../definition/running-disks.ts";
import { numberOf, tapIndexOf, tapOf } from "../definition/running-nics.ts";
import { isVmLink, tapName } from "../definition/vm-number.ts";
import { attribute, devicesOf } from "../definition/xml-elements.ts";
import { restoreDisks, rewriteDisks, storageOf } from "../storage/kinds.ts";
import { chainOf, SOURCE } from "./persistent-definition.ts";

/**
 * Removes from `xml` what could as well be attached a moment after the start of `prepared`, and is then dealt with in
 * the same way. `disks` lists the targets of the removed disks. Throws QuorateError DEFINITION_BROKEN.
 */
export function withoutAttachedDevices(xml: string, prepared: string): { xml: string; disks: string[] } {
  const domain = parseDomain(xml, SOURCE);
  const number = numberOf(domain);
  for (const nic of devicesOf(domain, "interface"))
    if (!isVmLink(tapOf(nic))) nic.parentNode?.removeChild(nic);
  for (const [index, nic] of devicesOf(domain, "interface").entries())
    if (tapIndexOf(nic, number) !== null) child(nic, "target")?.setAttribute("dev", tapName(number, index));
  const known = disksOf(parseDomain(prepared, SOURCE));
  const disks = attachedDisks(xml, prepared);
  for (const [target, disk] of disksOf(domain)) {
    if (disks.includes(target)) disk.parentNode?.removeChild(disk);
    const named = known.get(target);
    if (named === undefined) continue;
    for (const name of PREPARED_SETTINGS)
      child(disk, "driver")?.setAttribute(name, attribute(child(named, "driver"), name));
  }
  return { xml: domainText(domain), disks };
}

/** Leaves out a disk that needs another path, a storage that is not set up, or an image of a prepared disk. */
function attachedDisks(xml: string, prepared: string): string[] {
  const known = disksOf(parseDomain(restoreDisks(prepared), SOURCE));
  const layers = [...known.values()].flatMap(layersOf);
  const images = new Set(layers.map(keyOfLayer));
  const storages = new Set(layers.map((layer) => storageOf(layer)?.name));
  const domain = parseDomain(restoreDisks(xml), SOURCE);
  const added = [...disksOf(domain)].filter(
    ([target, disk]) =>
      !known.has(target) &&
      layersOf(disk).every((layer) => {
        const storage = layer.type === "network" ? null : storageOf(layer);
        return !images.has(keyOfLayer(layer)) && (storage === null || storages.has(storage.name));
      }),
  );
  rewriteDisks(domain, numberOf(domain));
  const given = new Set([...disksOf(parseDomain(xml, SOURCE)).values()].map(chainOf));
  return added.flatMap(([target, disk]) => (given.has(chainOf(disk)) ? target : []));
}
