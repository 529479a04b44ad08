/**
 * libvirt attaches a disk or medium as it was given, and QEMU cannot change its settings afterwards. So what the process's
 * defaults do not cover is prepared when the guest continues in a new process (ADR 92).
 */
import type { Element } from "@xmldom/xmldom";
import { restoreDisks, rewriteDisks, storageOf, withMarksOf } from "../storage/kinds.ts";
import { child, layersOf } from "./disk-layers.ts";
import {
  disksWithoutPolicy,
  hasErrorDefaults,
  withErrorDefaults,
  withoutErrorDefaults,
} from "./error-defaults.ts";
import { mediumOf } from "./host-differences.ts";
import { domainText, parseDomain } from "./parse-domain.ts";
import { isStartedOutside, makeMediumOptional, prepareDisks } from "./prepare-definition.ts";
import { hostImagesOf } from "./read-disks.ts";
import { disksOf } from "./running-disks.ts";
import { numberOf } from "./running-nics.ts";
import { attribute, devicesOf } from "./xml-elements.ts";

const SOURCE = "the running VM";
export const PREPARED_SETTINGS = ["cache", "error_policy", "rerror_policy"];

/** The targets of the disks that pass errors on to the guest, or use the page cache, although a start prevents that. */
export function unpreparedDisks(live: string, definition: string): string[] {
  const domain = parseDomain(live, SOURCE);
  if (hasErrorDefaults(live))
    for (const disk of disksWithoutPolicy(domain))
      child(disk, "driver")?.setAttribute("error_policy", "stop");
  return [...preparedDrivers(withoutErrorDefaults(domainText(domain)), definition).keys()];
}

/**
 * Returns a running VM's XML for its next process, or null if it needs no change. An image that was added since the
 * start, such as a backup's overlay, may still have the administrator's path, which that process would open before it
 * is confined. `definition` knows the storage of the disks.
 */
export function withPreparedDisks(
  live: string,
  definition = live,
  hasDefaults = hasErrorDefaults(live),
): string | null {
  const plain = withoutErrorDefaults(live);
  const prepared = withPreparedImages(plain, definition);
  if (prepared === null && hasDefaults === hasErrorDefaults(live)) return null;
  return hasDefaults ? withErrorDefaults(prepared ?? plain) : (prepared ?? plain);
}

function withPreparedImages(live: string, definition: string): string | null {
  const restored = restoreDisks(live);
  const domain = parseDomain(restored, SOURCE);
  rewriteDisks(domain, numberOf(domain));
  const rewritten = domainText(domain);
  const disks = disksOf(domain);
  const drivers = preparedDrivers(restored, definition);
  for (const [target, disk] of disks)
    for (const name of PREPARED_SETTINGS) {
      const value = attribute(drivers.get(target), name);
      if (value !== "") child(disk, "driver")?.setAttribute(name, value);
    }
  for (const disk of devicesOf(domain, "disk")) if (mediumOf(disk) !== null) makeMediumOptional(disk);
  const pathsOf = (each: Element) => JSON.stringify(hostImagesOf(each).map(({ path }) => path));
  const prepared = domainText(domain);
  const isSame =
    drivers.size === 0 && prepared === rewritten && pathsOf(domain) === pathsOf(parseDomain(live, SOURCE));
  return isSame ? null : prepared;
}

/** The `<driver>` that a start would give each disk that has another one. */
function preparedDrivers(live: string, definition: string): Map<string, Element | null> {
  const domain = parseDomain(withMarksOf(definition, live), SOURCE);
  if (isStartedOutside(domain)) return new Map();
  // A replicated disk cannot be attached, and its local copy serves it through an outage.
  const disks = [...disksOf(domain)].filter(([, disk]) =>
    layersOf(disk).every((layer) => storageOf(layer)?.kind !== "replicated"),
  );
  // Reads follow `error_policy` unless they have a policy of their own.
  const settingsOf = (disk: Element) =>
    ["cache", "error_policy"].map((name) => attribute(child(disk, "driver"), name)).join();
  const before = disks.map(([, disk]) => settingsOf(disk));
  prepareDisks(domain, numberOf(domain));
  const changed = disks.filter(([, disk], index) => settingsOf(disk) !== before[index]);
  return new Map(changed.map(([target, disk]) => [target, child(disk, "driver")]));
}
