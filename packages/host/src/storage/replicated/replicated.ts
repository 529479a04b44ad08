/** Local disks that DRBD replicates to a second host. The VM opens the DRBD device instead of its file (ADR 57). */
import { QuorateError, type Replication, replicatedStorage } from "@quorate/contracts";
import { type Element, XMLSerializer } from "@xmldom/xmldom";
import { type DiskLayer, layersOf, pathOf } from "../../definition/disk-layers.ts";
import { parseDomain } from "../../definition/parse-domain.ts";
import { devicesOf } from "../../definition/xml-elements.ts";
import { bypassPageCache } from "../page-cache.ts";
import { marksOf } from "../marks.ts";
import type { HostImage, StorageKind, StorageMark } from "../storage-kind.ts";

/** It has a link to each DRBD device while that is primary. */
export const DEVICE_DIRECTORY = "/dev/quorate";

export const replicated: StorageKind = {
  name: "replicated",
  needsAllHosts: true,

  identify(layer, marks) {
    const mark = markOf(layer, marks);
    if (mark === undefined) return null;
    // The lease stops only the network. The next owner stops the writes, by dropping DRBD's connection.
    const name = replicatedStorage(mark["replication"] ?? "");
    return { kind: "replicated", name, fencing: "lease", imageId: deviceOf(mark), appearsAtStart: true };
  },

  // The definition is from a backup or of a forgotten VM, and its paths may be those of a copy that lacks writes.
  refuseUnmarked: (marks) =>
    new QuorateError(
      "UNSAFE",
      `This definition was made for replicated disks that it no longer has, so ${marks.map(({ path }) => path).join(", ")} may be out of date.`,
      "Let each <source> name the copy that was current, remove the <quorate:replicated> elements, and define it on that copy's host.",
    ),

  rewrite(domain, marks) {
    for (const disk of devicesOf(domain, "disk"))
      for (const layer of layersOf(disk)) {
        const mark = markOf(layer, marks);
        if (mark === undefined) continue;
        setSource(layer, "block", deviceOf(mark));
        bypassPageCache(disk);
      }
  },

  restore(live) {
    if (!live.includes(`${DEVICE_DIRECTORY}/`)) return live;
    const domain = parseDomain(live, "the running VM");
    const marks = marksOf(domain, "replicated");
    for (const layer of devicesOf(domain, "disk").flatMap(layersOf)) {
      const mark = marks.find((each) => deviceOf(each) === pathOf(layer.source));
      if (mark !== undefined) setSource(layer, mark["type"] ?? "file", mark["path"] ?? "");
    }
    return new XMLSerializer().serializeToString(domain);
  },
};

/** The marks for those of a definition's images that the replication has. */
export function replicationMarks({ id, disks }: Replication, images: readonly HostImage[]): StorageMark[] {
  return disks.flatMap(({ path }, volume) => {
    const image = images.find((each) => each.path === path);
    return image === undefined ? [] : { path, type: image.type, replication: id, volume: String(volume) };
  });
}

function markOf({ source }: DiskLayer, marks: readonly StorageMark[]): StorageMark | undefined {
  return marks.find(({ path }) => path === pathOf(source));
}

export function deviceOf({ replication, volume }: StorageMark): string {
  return `${DEVICE_DIRECTORY}/${replication}-${volume}`;
}

export function setSource({ source }: DiskLayer, type: string, path: string): void {
  (source.parentNode as Element).setAttribute("type", type);
  for (const name of ["file", "dev"]) source.removeAttribute(name);
  source.setAttribute(type === "block" ? "dev" : "file", path);
}
