/** Converts between a stored definition and the persistent one that libvirt's tools show, edit and start (ADR 77). */
import type { Document, Element } from "@xmldom/xmldom";
import { child, children, keyOfLayer, layersOf, targetOf } from "../definition/disk-layers.ts";
import { domainText, parseDomain } from "../definition/parse-domain.ts";
import { prepareDefinition } from "../definition/prepare-definition.ts";
import { readDefinition, readUuid } from "../definition/read-definition.ts";
import { disksOf, isReplacedByAnother } from "../definition/running-disks.ts";
import { isSameDefinition } from "../definition/same-definition.ts";
import { isVmLink, isVmUser, vmNumber } from "../definition/vm-number.ts";
import { attribute, devicesOf, parseLibvirtXml, textAt } from "../definition/xml-elements.ts";
import { firmwareOf } from "../firmware/firmware-files.ts";
import { bootFilePaths, withBootFileCopies } from "../hypervisor/boot-files.ts";
import { restoreDisks, withMarksOf } from "../storage/kinds.ts";

const SOURCE = "libvirt's definition";

/** It has the VM's own user, taps and disk paths, so the gates hold even a start that no hook has checked. */
export function persistentDefinition(stored: string): string {
  const number = vmNumber(readUuid(parseDomain(stored, SOURCE), "the VM", SOURCE));
  return withBootFileCopies(prepareDefinition(stored, { number }));
}

/** Whether XML that libvirt has printed stems from `persistentDefinition`. It does not parse, so any size will do. */
export function hasOwnUser(xml: string): boolean {
  return isVmUser(Number(/^ {4}<label>\+(\d+):/m.exec(xml)?.[1]));
}

/** Returns an edited persistent definition as `vm define` takes it. Throws QuorateError DEFINITION_BROKEN. */
export function editedDefinition(xml: string): string {
  const domain = parseDomain(restoreDisks(xml), SOURCE);
  const label = userLabelOf(domain);
  if (label !== null && hasOwnUser(xml)) domain.removeChild(label);
  for (const nic of devicesOf(domain, "interface"))
    for (const target of children(nic, "target"))
      if (isVmLink(attribute(target, "dev"))) nic.removeChild(target);
  return domainText(domain);
}

/**
 * Names a part of `xml` for which the gates, the storage or the firmware files of `prepared` are not set up, or returns
 * null if it may be started in the place of `prepared`. Throws QuorateError DEFINITION_BROKEN.
 */
export function unpreparedPart(xml: string, prepared: string): string | null {
  const known = new Set(partsOf(prepared).map(({ key }) => key));
  const found = partsOf(xml).find(({ key }) => !known.has(key));
  if (found !== undefined) return found.name;
  const named = disksOf(parseDomain(prepared, SOURCE));
  for (const [target, disk] of disksOf(parseDomain(xml, SOURCE)))
    if (layersOf(disk).length < layersOf(named.get(target) ?? disk).length)
      return `the backing chain of disk ${target}`;
  return null;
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
  const chainOf = (disk: Element) => layersOf(disk).map(keyOfLayer).join("\n");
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

/**
 * A revert starts the definition in the snapshot, which may be older than the VM's adoption, its name or its kind of
 * storage. Returns the snapshot with that definition prepared, or byte for byte if it is. `resolve` looks up its networks.
 */
export async function preparedSnapshot(
  xml: string,
  stored: string,
  resolve: (definition: string) => Promise<string>,
): Promise<string> {
  const snapshot = parseLibvirtXml(xml);
  const document = snapshot.ownerDocument as Document;
  const name = textAt(parseDomain(stored, SOURCE), "name");
  let isChanged = false;
  for (const embedded of ["domain", "inactiveDomain"].flatMap((tag) => children(snapshot, tag))) {
    const domain = renamedElement(document, embedded, "domain");
    const hasName = textAt(domain, "name") === name;
    for (const each of children(domain, "name")) each.textContent = name;
    const text = domainText(domain);
    const prepared = persistentDefinition(withMarksOf(stored, await resolve(restoreDisks(text))));
    if (hasName && unpreparedPart(text, prepared) === null) continue;
    snapshot.replaceChild(
      renamedElement(document, parseDomain(prepared, SOURCE), embedded.tagName),
      embedded,
    );
    isChanged = true;
  }
  return isChanged ? domainText(snapshot) : xml;
}

function renamedElement(document: Document, element: Element, tag: string): Element {
  const copy = document.createElement(tag);
  for (const { name, value } of element.attributes) copy.setAttribute(name, value);
  for (const node of element.childNodes) copy.appendChild(document.importNode(node, true));
  return copy;
}

function userLabelOf(domain: Element): Element | null {
  return children(domain, "seclabel").find((each) => attribute(each, "model") === "dac") ?? null;
}

function topOf(disk: Element): string | undefined {
  return layersOf(disk).map(keyOfLayer)[0];
}
