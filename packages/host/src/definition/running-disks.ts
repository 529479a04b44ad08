import { type Document, type Element, XMLSerializer } from "@xmldom/xmldom";
import { child, children, dataStoresOf, keyOfLayer, layersOf, networksOf, targetOf } from "./disk-layers.ts";
import { parseDomain } from "./parse-domain.ts";
import { applyResolvedVolumes } from "./libvirt-volumes.ts";
import { storageOf } from "../storage/kinds.ts";
import { cephSourcesOf, setNetworkHosts } from "../storage/ceph/network-hosts.ts";

/**
 * Updates the definition to the disks that the VM really uses, or returns null if it names them already. Other tools
 * change them without Quorate: a backup's snapshot adds a layer, a merge removes it, and a block copy switches to other
 * storage. Starting from the old disks would roll the guest's data back.
 * `ran` is the definition with which the VM was last known to run. A disk that differs between `ran` and `xml` was
 * changed on purpose for the next start, and is left alone.
 */
export function followDisks(xml: string, live: string, ran: string | null): string | null {
  const known = ran === null ? null : disksOf(parseDomain(ran, "the definition"));
  return replaceDisks(xml, live, (disk, now) => {
    if (isNamed(disk, now)) return false;
    const before = known?.get(targetOf(disk));
    const isSame = before !== undefined && keysOf(before)[0] === keysOf(disk)[0];
    return isSame || sharesLayer(disk, now);
  });
}

/**
 * Keeps snapshot layers when a VM is redefined. If the new definition names a backing image of the previous one, which
 * is the image that its author knows, the snapshot file stays on top. Returns null if no disk is affected.
 * `deleted` has the paths of top images that are known to be gone.
 */
export function keepSnapshots(xml: string, before: string, deleted: readonly string[] = []): string | null {
  return replaceDisks(xml, before, (disk, known) => {
    const [top] = keysOf(disk);
    return top !== undefined && keysOf(known).indexOf(top) > 0 && !deleted.includes(keysOf(known)[0] ?? "");
  });
}

/**
 * Updates the definition with which the VM was started to its current disks, with the hot-plugged ones and without
 * the detached ones. Returns null if unchanged.
 */
export function runningDisks(ran: string, live: string): string | null {
  const replaced = followDisks(ran, live, ran);
  const domain = parseDomain(replaced ?? ran, "the definition");
  const known = disksOf(domain);
  const running = parseDomain(live, "the running VM");
  const hotplugged = [...disksOf(running)].filter(([target]) => !known.has(target));
  const targets = new Set(disksOf(running).keys());
  const detached = [...known].filter(([target, disk]) => !targets.has(target) && !isReplicated(disk));
  const devices = child(domain, "devices");
  if (hotplugged.length + detached.length === 0 || devices === null) return replaced;
  for (const [, disk] of detached) devices.removeChild(disk);
  for (const [, disk] of hotplugged) {
    const copy = (domain.ownerDocument as Document).importNode(disk, true);
    for (const tag of ["mirror", "alias", "address"])
      for (const each of children(copy, tag)) copy.removeChild(each);
    dropIndexes(copy);
    devices.appendChild(copy);
  }
  return new XMLSerializer().serializeToString(domain);
}

/** Its device stays primary for as long as the VM runs, attached or not. */
function isReplicated(disk: Element): boolean {
  return layersOf(disk).some((layer) => storageOf(layer)?.kind === "replicated");
}

/** Whether the running disk `now` has no image in common with the defined one at its target. */
export function isReplacedByAnother(disk: Element, now: Element): boolean {
  return !sharesLayer(disk, now);
}

function replaceDisks(
  xml: string,
  others: string,
  isReplaced: (disk: Element, other: Element) => boolean,
): string | null {
  const domain = parseDomain(xml, "the definition");
  const actual = parseDomain(others, "the VM as it is");
  applyResolvedVolumes(actual, domain);
  const found = disksOf(actual);
  let isChanged = false;
  for (const [target, disk] of disksOf(domain)) {
    const other = found.get(target);
    if (other === undefined || !isReplaced(disk, other)) continue;
    replaceSource(disk, other);
    isChanged = true;
  }
  return isChanged ? new XMLSerializer().serializeToString(domain) : null;
}

/** Returns the hard disks and LUNs, by their device name in the guest. */
export function disksOf(domain: Element): Map<string, Element> {
  const devices = child(domain, "devices");
  const disks = devices === null ? [] : children(devices, "disk");
  const written = disks.filter((disk) => ["disk", "lun", ""].includes(disk.getAttribute("device") ?? ""));
  return new Map(written.filter((disk) => layersOf(disk).length > 0).map((disk) => [targetOf(disk), disk]));
}

function keysOf(disk: Element): string[] {
  return layersOf(disk).map(keyOfLayer);
}

/**
 * Whether `disk` already describes `now`. Backing images may be left to the image headers, except network ones, which
 * the gates must know.
 */
function isNamed(disk: Element, now: Element): boolean {
  const [named, found] = [keysOf(disk), keysOf(now)];
  // Libvirt finds a data store in the image's header, too.
  const storesOf = (each: Element) => dataStoresOf(each).map(keyOfLayer).join("\n");
  if (dataStoresOf(now).length > 0 && storesOf(disk) !== storesOf(now)) return false;
  if (named.length > 1 || layersOf(now).some(({ type }, index) => index > 0 && type === "network"))
    return named.join("\n") === found.join("\n");
  return named[0] === found[0];
}

function sharesLayer(disk: Element, now: Element): boolean {
  const found = keysOf(now);
  return keysOf(disk).some((key) => found.includes(key));
}

/** Gives `disk` the images of `now`. */
export function replaceSource(disk: Element, now: Element): void {
  // The disk was switched within the same process, which is still restricted to these networks.
  const networks =
    cephSourcesOf(disk)
      .map(networksOf)
      .find(({ length }) => length > 0) ?? [];
  disk.setAttribute("type", now.getAttribute("type") ?? "file");
  const format = child(now, "driver")?.getAttribute("type") ?? null;
  if (format !== null) {
    const document = disk.ownerDocument as Document;
    const driver = child(disk, "driver") ?? document.createElement("driver");
    disk.appendChild(driver);
    driver.setAttribute("name", driver.getAttribute("name") ?? "qemu");
    driver.setAttribute("type", format);
  }
  for (const tag of ["source", "backingStore"]) {
    for (const old of children(disk, tag)) disk.removeChild(old);
    const found = child(now, tag);
    if (found === null) continue;
    const copy = (disk.ownerDocument as Document).importNode(found, true);
    dropIndexes(copy);
    disk.appendChild(copy);
  }
  for (const source of cephSourcesOf(disk)) setNetworkHosts(source, networks);
}

/** Removes the `index` attributes with which libvirt numbers the images of a running domain. */
function dropIndexes(element: Element): void {
  element.removeAttribute("index");
  for (const tag of ["source", "backingStore", "dataStore"])
    for (const each of children(element, tag)) dropIndexes(each);
}
