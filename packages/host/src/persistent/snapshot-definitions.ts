/** Rewrites the definitions in a snapshot's metadata, which a revert starts. */
import type { Document, Element } from "@xmldom/xmldom";
import { child, children, layersOf, pathOf } from "../definition/disk-layers.ts";
import { hasErrorDefaults, withErrorDefaults, withoutErrorDefaults } from "../definition/error-defaults.ts";
import { domainText, parseDomain } from "../definition/parse-domain.ts";
import { disksOf } from "../definition/running-disks.ts";
import { attribute, parseLibvirtXml, renamedElement, textAt } from "../definition/xml-elements.ts";
import { restoreBootFiles } from "../hypervisor/boot-files.ts";
import { withBackingImages } from "../storage/backing-images.ts";
import { restoreDisks, withMarksOf } from "../storage/kinds.ts";
import { marksOf } from "../storage/marks.ts";
import { withoutPrivatePaths } from "../storage/nfs/exports.ts";
import { DEVICE_DIRECTORY, deviceOf, setSource } from "../storage/replicated/replicated.ts";
import type { BackingImages } from "../storage/storage-kind.ts";
import { unpreparedPart } from "./compare-definitions.ts";
import { namedBackingImages } from "./external-snapshots.ts";
import { persistentDefinition, SOURCE, withoutPreparation } from "./persistent-definition.ts";

/**
 * A snapshot may be older than the VM's adoption, its name or its kind of storage. Returns the snapshot with prepared
 * definitions, or byte for byte if they are prepared already. `resolve` looks up a definition's networks.
 */
export function preparedSnapshot(
  xml: string,
  stored: string,
  resolve: (definition: string) => Promise<string>,
): Promise<string> {
  const current = parseDomain(stored, SOURCE);
  const name = textAt(current, "name");
  // A start on NFS needs whole chains, and libvirt drops them from a snapshot when it deletes the parent.
  const backing: BackingImages = marksOf(current, "nfs").length > 0 ? namedBackingImages(current) : new Map();
  return withDefinitions(withPlainMemoryPath(xml), async (domain) => {
    const hasName = textAt(domain, "name") === name;
    for (const each of children(domain, "name")) each.textContent = name;
    const text = domainText(domain);
    const own = withBackingImages(await resolve(withoutErrorDefaults(withOwnPaths(domain, stored))), backing);
    const prepared = persistentDefinition(withMarksOf(stored, own));
    if (!hasName || unpreparedPart(text, prepared) !== null) return withErrorDefaults(prepared);
    return hasErrorDefaults(text) ? null : withErrorDefaults(text);
  });
}

/** libvirt opens the memory's file before the hook, when the VM's own mount is missing or about to be replaced. */
function withPlainMemoryPath(xml: string): string {
  const snapshot = parseLibvirtXml(xml);
  const memory = child(snapshot, "memory");
  const file = attribute(memory, "file");
  if (withoutPrivatePaths(file) === file) return xml;
  memory?.setAttribute("file", withoutPrivatePaths(file));
  return domainText(snapshot);
}

/** Returns the snapshot as plain libvirt can revert to it, and byte for byte if it can already. */
export function plainSnapshot(xml: string, stored: string): Promise<string> {
  return withDefinitions(withoutPrivatePaths(xml), (domain) => {
    const text = domainText(domain);
    const plain = withoutPreparation(restoreBootFiles(withOwnPaths(domain, stored), stored));
    return Promise.resolve(plain === text ? null : plain);
  });
}

/** After `vm unreplicate` a disk may be the second copy, whose path the snapshot's marks do not have. */
function withOwnPaths(domain: Element, stored: string): string {
  const current = parseDomain(stored, SOURCE);
  const [disks, devices] = [disksOf(current), marksOf(current, "replicated").map(deviceOf)];
  const isGone = (path: string) => path.startsWith(`${DEVICE_DIRECTORY}/`) && !devices.includes(path);
  for (const [target, disk] of disksOf(domain)) {
    const [layer, now] = [disk, disks.get(target)].map((each) => each && layersOf(each).at(-1));
    if (layer !== undefined && now !== undefined && isGone(pathOf(layer.source)))
      setSource(layer, now.type, pathOf(now.source));
  }
  return restoreDisks(domainText(domain));
}

/** `rewrite` gets a copy of each definition, and returns null to keep it. */
async function withDefinitions(xml: string, rewrite: (domain: Element) => Promise<string | null>) {
  const snapshot = parseLibvirtXml(xml);
  const document = snapshot.ownerDocument as Document;
  let isChanged = false;
  for (const embedded of ["domain", "inactiveDomain"].flatMap((tag) => children(snapshot, tag))) {
    const next = await rewrite(renamedElement(document, embedded, "domain"));
    if (next === null) continue;
    snapshot.replaceChild(renamedElement(document, parseDomain(next, SOURCE), embedded.tagName), embedded);
    isChanged = true;
  }
  return isChanged ? domainText(snapshot) : xml;
}
