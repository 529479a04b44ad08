/** Converts between a stored definition and the persistent one that libvirt's tools show, edit and start (ADR 77). */
import type { Document, Element } from "@xmldom/xmldom";
import { children, keyOfLayer, layersOf } from "../definition/disk-layers.ts";
import { withoutErrorDefaults } from "../definition/error-defaults.ts";
import { domainText, parseDomain } from "../definition/parse-domain.ts";
import { prepareDefinition } from "../definition/prepare-definition.ts";
import { readUuid } from "../definition/read-definition.ts";
import { hostImagesOf } from "../definition/read-disks.ts";
import { disksOf } from "../definition/running-disks.ts";
import { isVmLink, isVmUser, vmNumber, vmUser } from "../definition/vm-number.ts";
import { attribute, devicesOf, readWithoutMetadata, textAt } from "../definition/xml-elements.ts";
import { restoreBootFiles, withBootFileCopies } from "../hypervisor/boot-files.ts";
import { restoreDisks, unmarkDisks } from "../storage/kinds.ts";

export const SOURCE = "libvirt's definition";

/** The result has the VM's own user, taps and disk paths, so the gates also cover a start that no hook has checked. */
export function persistentDefinition(stored: string): string {
  const number = vmNumber(readUuid(parseDomain(stored, SOURCE), "the VM", SOURCE));
  return withBootFileCopies(prepareDefinition(stored, { number }));
}

/** Whether the domain has the user that Quorate derives from its UUID. A clone has another UUID, and so does not. */
export function hasOwnUser(xml: string): boolean {
  const domain = readWithoutMetadata(xml);
  if (domain === null) return false;
  const user = vmUser(vmNumber(textAt(domain, "uuid")));
  return textAt(userLabelOf(domain), "label").startsWith(`+${user}:`);
}

/** Returns an edited persistent definition as `vm define` takes it. Throws QuorateError DEFINITION_BROKEN. */
export function editedDefinition(xml: string): string {
  const domain = parseDomain(restoreDisks(withoutErrorDefaults(xml)), SOURCE);
  const label = userLabelOf(domain);
  if (label !== null && isVmUser(parseInt(textAt(label, "label") ?? "", 10))) domain.removeChild(label);
  for (const nic of devicesOf(domain, "interface"))
    for (const target of children(nic, "target"))
      if (isVmLink(attribute(target, "dev"))) nic.removeChild(target);
  return domainText(domain);
}

/** What libvirt starts without Quorate. It keeps the MAC addresses and the cache modes with which the VM has run. */
export function plainDefinition(stored: string): string {
  return withoutPreparation(restoreBootFiles(persistentDefinition(stored), stored));
}

export function withoutPreparation(xml: string): string {
  const domain = parseDomain(editedDefinition(xml), SOURCE);
  unmarkDisks(domain);
  return domainText(domain);
}

/** Returns `xml` with the disks whose images differ between two other definitions, as the second has them. */
export function withChangedDisks(xml: string, before: string, after: string): string {
  const domain = parseDomain(xml, SOURCE);
  const [old, now] = [disksOf(parseDomain(before, SOURCE)), disksOf(parseDomain(after, SOURCE))];
  for (const [target, disk] of disksOf(domain)) {
    const [was, next] = [old.get(target), now.get(target)];
    if (
      was === undefined ||
      next === undefined ||
      topOf(disk) !== topOf(was) ||
      chainOf(was) === chainOf(next)
    )
      continue;
    disk.parentNode?.replaceChild((domain.ownerDocument as Document).importNode(next, true), disk);
  }
  return domainText(domain);
}

/** Returns `xml` with the NICs of `other` in the place of its own. */
export function withNicsOf(other: string, xml: string): string {
  const domain = parseDomain(xml, SOURCE);
  const [devices] = children(domain, "devices");
  for (const nic of devicesOf(domain, "interface")) devices?.removeChild(nic);
  for (const nic of devicesOf(parseDomain(other, SOURCE), "interface"))
    devices?.appendChild((domain.ownerDocument as Document).importNode(nic, true));
  return domainText(domain);
}

/** How many written images follow this one in a domain that libvirt has printed, or null if it does not write to it. */
export function imagesAfter(xml: string, path: string): number | null {
  // Most domains are ruled out without parsing.
  if (!path.split(/[&<>'"]/).every((part) => xml.includes(part))) return null;
  const written = hostImagesOf(parseDomain(xml, SOURCE)).filter(({ isWritten }) => isWritten);
  const index = written.toReversed().findIndex((image) => image.path === path);
  return index < 0 ? null : index;
}

export function userLabelOf(domain: Element): Element | null {
  return children(domain, "seclabel").find((each) => attribute(each, "model") === "dac") ?? null;
}

export function topOf(disk: Element): string | undefined {
  return layersOf(disk).map(keyOfLayer)[0];
}

export function chainOf(disk: Element): string {
  return layersOf(disk).map(keyOfLayer).join("\n");
}
