import { type Element, XMLSerializer } from "@xmldom/xmldom";
import { child, type DiskLayer, layersOf, pathOf } from "../../definition/disk-layers.ts";
import { parseDomain } from "../../definition/parse-domain.ts";
import { attribute, devicesOf } from "../../definition/xml-elements.ts";
import { marksOf, mayHaveMarks, setMarks } from "../marks.ts";
import { bypassPageCache } from "../page-cache.ts";
import type { StorageKind, StorageMark } from "../storage-kind.ts";
import { imageOf, type SanImage, storageName, withReserved } from "./san-marks.ts";

/** LUNs that the host's kernel connects to, and thick logical volumes on them. Reservations fence them (ADR 56). */
export const san: StorageKind = {
  name: "san",
  needsAllHosts: true,
  identify(layer, marks) {
    const image = imageIn(layer, marks);
    if (image === null) return null;
    const name = storageName(image.luns);
    return {
      ...{ kind: "san", name },
      fencing: image.isReserved && !mayRegisterItself(layer) ? "storage" : "none",
      imageId: image.volume || `${name}/${image.partition}`,
      ...(image.volume === "" ? {} : { appearsAtStart: true }),
    };
  },
  obstacle(layer, marks) {
    if (mayRegisterItself(layer))
      return "lets the guest send reservation commands, so no reservation can fence it. A failover needs a power device or a watchdog";
    const name = storageName(imageIn(layer, marks)?.luns ?? []);
    return `is on a SAN whose reservations are not tested. A failover needs a power device, a watchdog, or: quorate storage test ${name} --scratch DEVICE`;
  },
  whyLocal: (layer, marks) => markIn(layer, marks)?.["obstacle"] ?? null,
  dependsOnConfig: (xml) => mayHaveMarks(xml) && xml.includes("luns="),
  applyConfig(xml, { luns: listed = [] }) {
    const domain = parseDomain(xml, "the definition");
    const marks = marksOf(domain, "san");
    const isListed = (mark: StorageMark) => imageOf(mark)?.luns.every((lun) => listed.includes(lun)) === true;
    if (marks.every((mark) => isListed(mark) === (imageOf(mark)?.isReserved === true))) return xml;
    setMarks(
      domain,
      "san",
      marks.map((mark) => withReserved(mark, isListed(mark))),
    );
    return new XMLSerializer().serializeToString(domain);
  },
  rewrite(domain, marks) {
    for (const disk of devicesOf(domain, "disk"))
      if (layersOf(disk).some((layer) => imageIn(layer, marks) !== null)) bypassPageCache(disk);
  },
};

function markIn({ source }: DiskLayer, marks: readonly StorageMark[]): StorageMark | undefined {
  return marks.find(({ path }) => path === pathOf(source));
}

function imageIn(layer: DiskLayer, marks: readonly StorageMark[]): SanImage | null {
  return imageOf(markIn(layer, marks) ?? {});
}

/** A guest that may register a key could undo its own host's fence. */
function mayRegisterItself({ source }: DiskLayer): boolean {
  const disk = source.parentNode as Element;
  const isUnfiltered = attribute(disk, "rawio") === "yes" || attribute(disk, "sgio") === "unfiltered";
  return isUnfiltered || child(source, "reservations") !== null;
}
