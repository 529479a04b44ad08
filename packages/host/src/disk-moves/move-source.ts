/** Examines, sends and deletes a VM's files on the source of a move with disks (ADR 117). */
import { constants } from "node:fs";
import { quotedForShell, type SourceFiles } from "@quorate/contracts";
import { z } from "zod";
import { parseDomain, textOf } from "../definition/parse-domain.ts";
import { vmNumber, vmUser } from "../definition/vm-number.ts";
import { type HeaderChain, ImageFiles } from "../storage/image-files.ts";
import { mountOf, parseMounts } from "../storage/nfs/mount-table.ts";
import type { HostContext } from "../tools/host-context.ts";
import { CHECKSUM, FileTools, type NbdEnd, SHARED_FILE_SYSTEMS } from "./file-tools.ts";
import {
  copyHint,
  imageNameOf,
  localFilesOf,
  mediumObstacle,
  type Obstacle,
  openEndsOf,
  type RunningFiles,
} from "./moved-definitions.ts";

const FILE_ID = "%i-%W";
const DELETE = `if [ "$(stat -c ${FILE_ID} -- "$1" 2>/dev/null)" = "$2" ]; then rm -- "$1"; sync -- "\${1%/*}/"; fi`;

const named = z.array(z.object({ name: z.string() })).default([]);
const InfoSchema = z.object({
  "virtual-size": z.number(),
  "cluster-size": z.number().optional(),
  encrypted: z.boolean().optional(),
  snapshots: named,
  "format-specific": z
    .object({ data: z.object({ "data-file": z.string().optional(), bitmaps: named }) })
    .optional(),
});
const MeasureSchema = z.object({ required: z.number() });

type DiskChain = HeaderChain & { readonly target: string };

export class MoveSource {
  readonly #context: HostContext;
  readonly #tools: FileTools;

  constructor(context: HostContext) {
    this.#context = context;
    this.#tools = new FileTools(context);
  }

  /** A medium among the `known` ones is not read again. */
  async survey(running: RunningFiles, known: SourceFiles["media"] = []): Promise<SourceFiles> {
    const { vm, live, definition } = running;
    const { images, media, obstacles } = localFilesOf(running);
    for (const chain of live === null ? await this.chainsOf(definition, vm) : [])
      if (images.some(({ target }) => target === chain.target)) obstacles.push(...obstaclesOfHeaders(chain));
    const files: SourceFiles = { images: [], media: [], obstacles };
    for (const image of obstacles.length === 0 ? images : []) {
      const file = ["-f", image.format, image.from];
      const chain = live === null ? [imageNameOf(definition, image.target)] : file;
      const ask = async (command: string, ...values: string[]): Promise<unknown> =>
        JSON.parse(await this.#tools.run(["qemu-img", command, "-U", "--output=json", ...values]));
      const [fileId = "", type] = (await this.#tools.run(["stat", "-c", `${FILE_ID}|%F`, "--", image.from]))
        .trim()
        .split("|");
      const info = InfoSchema.parse(await ask("info", ...file));
      const obstacle = obstacleOfImage(vm, image, type, info);
      if (obstacle !== null) return { ...files, obstacles: [obstacle] };
      const { required } = MeasureSchema.parse(await ask("measure", "-O", "qcow2", ...chain));
      const sizes = {
        sizeBytes: info["virtual-size"],
        usedBytes: required,
        clusterBytes: info["cluster-size"],
      };
      files.images.push({ ...image, fileId, ...sizes });
    }
    for (const medium of obstacles.length === 0 ? media : []) {
      if ((await this.findSame(medium.from, [medium.from])) !== null)
        files.media.push({ ...medium, ...(await this.#measureMedium(medium.from, known)) });
      // A stopped VM has no use for a medium that is gone. If it must have one, the target's offer says so.
      else if (live !== null) obstacles.push(mediumObstacle(vm, medium, "was deleted"));
    }
    return files;
  }

  async #measureMedium(path: string, known: SourceFiles["media"]) {
    const [size, mode = ""] = (await this.#tools.run(["stat", "-L", "-c", "%s %a", "--", path])).split(" ");
    const [sizeBytes, isPublic] = [Number(size), (parseInt(mode, 8) & constants.S_IROTH) !== 0];
    const same = known.find((each) => each.from === path && each.sizeBytes === sizeBytes);
    const sha256 = same?.sha256 ?? (await this.#tools.shell(CHECKSUM, path)).slice(0, 64);
    return { sizeBytes, sha256, ...(isPublic && { isPublic }) };
  }

  /** The backing files of a domain's disks that only the images' headers name. */
  async chainsOf(xml: string, name: string): Promise<DiskChain[]> {
    const domain = parseDomain(xml, name);
    const files = new ImageFiles(this.#context, vmUser(vmNumber(textOf(domain, "uuid") ?? "")));
    return await Array.fromAsync(openEndsOf(domain), async (end) => ({
      ...(await files.chainBelow(end)),
      target: end.target,
    }));
  }

  /** Copies the data of an image and its backing files into an empty file of `serve`, durably. It makes two connections. */
  async send(
    { name, isMedium }: { name: string; isMedium: boolean },
    { address, port, signal }: NbdEnd,
    onPercent: (percent: number) => void,
  ): Promise<void> {
    const server = `nbd://${address}:${port}`;
    const onOutput = (text: string) => onPercent(Number(/.*\(([\d.]+)\//s.exec(text)?.[1] ?? 0));
    // Another guest may have a floppy open for writing. The target compares a medium's checksum.
    const source = isMedium ? ["-U", name] : [name];
    const convert = ["qemu-img", "convert", "-p", "-n", "--target-is-zero", "-O", "raw", ...source, server];
    await this.#tools.runCopy(convert, { signal, onOutput });
    // qemu-img ignores an error of its last flush.
    await this.#tools.runCopy(["qemu-io", "-f", "raw", "-c", "flush", server], { signal });
  }

  /** Returns a text that changes when one of the files is written or replaced. */
  stampOf(paths: readonly string[]): Promise<string> {
    return this.#tools.run(["stat", "-c", "%i %s %y", "--", ...paths]);
  }

  /** Returns the first of the paths that leads to the same file as `file`, also through a link. */
  async findSame(file: string, paths: readonly string[]): Promise<string | null> {
    const script =
      'file=$1; shift; for path; do if [ "$file" -ef "$path" ]; then printf %s "$path"; break; fi; done';
    return (await this.#tools.shell(script, file, ...paths)) || null;
  }

  /** Returns a qcow2 file that has the image among its backing files. Shared directories are left out, because they may hang. */
  async findOverlay(
    image: string,
    directories: Iterable<string>,
    { except, onlyNewer }: { except: readonly string[]; onlyNewer: boolean },
  ): Promise<string | null> {
    const files = new ImageFiles(this.#context, 0);
    const skipped = new Set([image, ...except]);
    const mounts = parseMounts(await this.#tools.run(["cat", "/proc/self/mountinfo"]));
    const isLocal = (directory: string) => !SHARED_FILE_SYSTEMS.test(mountOf(mounts, directory)?.type ?? "");
    for (const directory of [...directories].filter(isLocal))
      for (const path of await files.filesIn(directory, onlyNewer ? image : undefined)) {
        const { paths } = skipped.has(path)
          ? { paths: [] }
          : await files.chainBelow({ path, format: "qcow2" });
        if (paths.length > 0 && (await this.findSame(image, paths)) !== null) return path;
      }
    return null;
  }

  async deleteImages(images: readonly { from: string; fileId: string }[]): Promise<void> {
    for (const { from, fileId } of images) await this.#tools.shell(DELETE, from, fileId);
  }
}

/** qemu-img runs as root, and would connect to any server, or take a header that a guest has written into a raw file. */
function obstaclesOfHeaders({ target, unknownBelow, formatless }: DiskChain): Obstacle[] {
  const path = formatless ?? unknownBelow;
  if (path === undefined) return [];
  const why =
    formatless === undefined
      ? `the image ${path} of disk ${target} is unreadable, or has a backing image that is no plain file`
      : `the image ${path} of disk ${target} does not name the format of its backing file`;
  const hint = `Name a file and its format on the VM's host: qemu-img rebase -u -b FILE -F FORMAT ${quotedForShell(path)}`;
  return [{ why, hint, worksWhileStopped: true }];
}

/** libvirt copies only what the guest sees, and the image is deleted afterwards. */
function obstacleOfImage(
  vm: string,
  { target, from }: { target: string; from: string },
  type: string | undefined,
  info: z.infer<typeof InfoSchema>,
): Obstacle | null {
  const name = quotedForShell(vm);
  const { bitmaps = [], "data-file": dataFile } = info["format-specific"]?.data ?? {};
  const list = (all: readonly { name: string }[]) => all.map((each) => each.name).join(", ");
  if (info.snapshots.length > 0) {
    const commands = info.snapshots.map(
      (each) => `virsh snapshot-delete ${name} --snapshotname ${quotedForShell(each.name)}`,
    );
    return {
      why: `disk ${target} has internal snapshots (${list(info.snapshots)}), which a move would lose`,
      hint: `Delete them on the VM's host, or with qemu-img snapshot -d while it is stopped if libvirt does not list them: ${commands.join("; ")}`,
      worksWhileStopped: true,
    };
  }
  if (bitmaps.length > 0)
    return {
      why: `disk ${target} has checkpoints for incremental backups (${list(bitmaps)}), which a move would lose`,
      hint: `Delete them on the VM's host with virsh checkpoint-delete. The next backup is then a full one. See: virsh checkpoint-list ${name}`,
    };
  if (info.encrypted === true)
    return {
      why: `disk ${target} is encrypted, and its copy would not be`,
      hint: "Such a VM cannot be moved with its disks.",
      worksWhileStopped: true,
    };
  if (dataFile !== undefined)
    return { why: `disk ${target} keeps its data in ${dataFile}`, hint: copyHint(vm, target) };
  return type === "symbolic link"
    ? { why: `disk ${target} is a symbolic link (${from})`, hint: copyHint(vm, target) }
    : null;
}
