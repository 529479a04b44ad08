/**
 * Finds the traces of a snapshot or a merge that a VM's host did not live to report: a file that was written after the
 * top image of a disk, and that would show the guest other data (ADR 109).
 */
import { posix } from "node:path";
import type { DiskDoubt } from "@quorate/contracts";
import type { Document, Element } from "@xmldom/xmldom";
import { diskXmlOf } from "../definition/disk-doubts.ts";
import { child, layersOf, pathOf } from "../definition/disk-layers.ts";
import { parseDomain } from "../definition/parse-domain.ts";
import { disksOf } from "../definition/running-disks.ts";
import { numberOf } from "../definition/running-nics.ts";
import { isVmUser, vmUser } from "../definition/vm-number.ts";
import { attribute } from "../definition/xml-elements.ts";
import type { HostContext } from "../tools/host-context.ts";
import { type FileStatus, type ImageFile, ImageFiles, MAX_CHAIN_LENGTH } from "./image-files.ts";
import { restoreDisks } from "./kinds.ts";
import { marksOf } from "./marks.ts";
import { exportOf, privatePath } from "./nfs/exports.ts";

/**
 * A snapshot ends the writes to the image below within this time after its overlay was created. So an image in use is
 * newer than its directory, which then is not listed.
 */
const SNAPSHOT_TAKES_S = 600;
/** libvirt's limit. It ends a chain that refers to itself. */

/** `element` is its `<disk>` or `<backingStore>`. */
type Layer = ImageFile & { readonly element: Element };

interface Survey {
  readonly files: ImageFiles;
  readonly user: number;
  /** Where its overlays are likely to be. */
  readonly directories: readonly string[];
  readonly status: ReadonlyMap<string, FileStatus>;
  readonly filesOfOthers: FilesOfOthers;
}

/** Returns the files that other VMs' definitions name. It is called only if a directory is listed. */
export type FilesOfOthers = () => Promise<ReadonlySet<string>>;

/**
 * `prepared` is the XML that libvirt is to start, and `earlier` has the directories of the VM's earlier overlays. Throws
 * QuorateError if the storage does not answer.
 */
export async function newerImages(
  context: HostContext,
  prepared: string,
  earlier: readonly string[] = [],
  filesOfOthers: FilesOfOthers = () => Promise.resolve(new Set()),
): Promise<DiskDoubt[]> {
  const domain = parseDomain(prepared, "the definition");
  const disks = [...disksOf(domain)]
    .filter(([, disk]) => child(disk, "readonly") === null)
    .map(([target, disk]) => ({ target, chain: fileChainOf(disk) }));
  const paths = disks.flatMap(({ chain }) => chain.map(({ path }) => path));
  if (paths.length === 0) return [];
  const number = numberOf(domain);
  const ownPath = (path: string) =>
    exportOf(marksOf(domain, "nfs"), path) ? privatePath(number, path) : path;
  const directories = [...new Set([...paths.map((path) => posix.dirname(path)), ...earlier.map(ownPath)])];
  const user = vmUser(number);
  const files = new ImageFiles(context, user);
  const status = await files.statusOf([...paths, ...directories]);
  let foreign: ReturnType<FilesOfOthers> | undefined;
  const survey = { files, user, directories, status, filesOfOthers: () => (foreign ??= filesOfOthers()) };
  const doubts = await Promise.all(disks.map(({ target, chain }) => doubtAbout(survey, target, chain)));
  return doubts.flatMap((doubt) => doubt ?? []);
}

async function doubtAbout(
  survey: Survey,
  target: string,
  chain: readonly Layer[],
): Promise<DiskDoubt | null> {
  const depth = await depthOfMergedInto(survey, chain);
  const [top, base] = [chain[0], chain[depth]];
  if (top === undefined || base === undefined) return null;
  const overlays = await newestOverlays(survey, chain.slice(depth));
  if (depth === 0 && overlays.length === 0) return null;
  return {
    target,
    cause: overlays.length > 0 ? "snapshot" : "merge",
    stored: restoreDisks(top.path),
    other: restoreDisks((overlays[0] ?? base).path),
    otherXml: restoreDisks(diskXmlOf(withOverlays(base, overlays))),
  };
}

/** The position of the image that was written last, or 0 if that makes no difference to the guest. */
async function depthOfMergedInto({ files, status }: Survey, chain: readonly Layer[]): Promise<number> {
  const times = chain.map(({ path }) => status.get(path)?.writtenAtS ?? Number.POSITIVE_INFINITY);
  // libvirt reports a missing image.
  if (!times.every(Number.isFinite)) return 0;
  const depth = times.indexOf(Math.max(...times));
  return depth <= 0 || (await files.isSameWithout(chain, depth)) ? 0 : depth;
}

/** The files on top of the chain that hold newer data, top first. */
async function newestOverlays(survey: Survey, chain: readonly Layer[]): Promise<ImageFile[]> {
  const { files, user, status } = survey;
  const base = chain[0]?.path ?? "";
  const sinceS = status.get(base)?.writtenAtS ?? Number.POSITIVE_INFINITY;
  const changed = survey.directories.filter(
    (path) => (status.get(path)?.writtenAtS ?? 0) + SNAPSHOT_TAKES_S >= sinceS,
  );
  if (changed.length === 0) return [];
  // An NFS server may stall on the files of other VMs of a dead host.
  const foreign = await survey.filesOfOthers();
  const listed = (await Promise.all(changed.map((path) => files.filesIn(path)))).flat();
  const others = await files.statusOf(
    listed.filter((path) => !status.has(path) && !foreign.has(restoreDisks(path))),
  );
  // Another VM's guest can write any header into a raw image.
  const own = new Map([...others].filter(([, { owner }]) => owner === user || !isVmUser(owner)));
  const newer = [...own]
    .filter(([, { writtenAtS }]) => writtenAtS >= sinceS)
    .sort(([, left], [, right]) => right.writtenAtS - left.writtenAtS);
  // A header has the path that its writer used, which may be that of the host's mount or of the VM's own.
  const byName = new Map([base, ...own.keys()].map((path) => [restoreDisks(path), path]));
  for (const [newest] of newer) {
    const overlays: ImageFile[] = [];
    let path: string | undefined = newest;
    while (path !== undefined && path !== base && overlays.length < MAX_CHAIN_LENGTH) {
      overlays.push({ path, format: "qcow2" });
      path = byName.get(restoreDisks((await files.backingFileOf(path)) ?? ""));
    }
    if (path === base && !(await files.isSameWithout([...overlays, ...chain], overlays.length)))
      return overlays;
  }
  return [];
}

/** The images of a disk from its top down to the first that is no file. */
function fileChainOf(disk: Element): Layer[] {
  const layers = layersOf(disk);
  const end = layers.findIndex(({ type }) => type !== "file");
  return layers.slice(0, end < 0 ? undefined : end).map(({ source }) => {
    const element = source.parentNode as Element;
    const format = attribute(child(element, element === disk ? "driver" : "format"), "type") || "raw";
    return { path: posix.normalize(pathOf(source)), format, element };
  });
}

/** Returns a `<backingStore>` with these overlays on the base, whose own chain it keeps. */
function withOverlays(base: Layer, overlays: readonly ImageFile[]): Element {
  const document = base.element.ownerDocument as Document;
  const add = (parent: Element, tag: string, name: string, value: string) =>
    (parent.appendChild(document.createElement(tag)) as Element).setAttribute(name, value);
  const imageOf = ({ format }: ImageFile, ...parts: (Element | null)[]) => {
    const image = document.createElement("backingStore");
    image.setAttribute("type", "file");
    add(image, "format", "type", format);
    for (const part of parts) if (part !== null) image.appendChild(part.cloneNode(true));
    return image;
  };
  let top = imageOf(base, child(base.element, "source"), child(base.element, "backingStore"));
  for (const overlay of overlays.toReversed()) {
    top = imageOf(overlay, top);
    add(top, "source", "file", overlay.path);
  }
  return top;
}
