/** The files of a move with disks, on its source and on its target (ADR 117). Child processes touch them, because a disk may hang. */
import { constants } from "node:fs";
import { posix } from "node:path";
import {
  createdPaths,
  type DiskArrival,
  FILE_SURVEY_LIMIT_MS,
  type MovedFiles,
  type PlacementName,
  QuorateError,
  quotedForShell,
  type SourceFiles,
  type TargetPlace,
} from "@quorate/contracts";
import { z } from "zod";
import { parseDomain, textOf } from "../definition/parse-domain.ts";
import { type HeaderChain, ImageFiles } from "../storage/image-files.ts";
import { mountOf, parseMounts } from "../storage/nfs/mount-table.ts";
import { vmNumber, vmUser } from "../definition/vm-number.ts";
import { isBelow } from "../definition/read-disks.ts";
import type { HostContext } from "../tools/host-context.ts";
import { inHostMounts } from "../tools/host-mounts.ts";
import { runTool, runToolOrThrow } from "../tools/run-tool.ts";
import {
  copyHint,
  imageNameOf,
  localFilesOf,
  mediumObstacle,
  type Obstacle,
  openEndsOf,
  type RunningFiles,
} from "./moved-definitions.ts";

const OPTIONS = { timeoutMs: FILE_SURVEY_LIMIT_MS, ownGroup: true, isLowPriority: true } as const;
const FILE_ID = "%i-%W";
/** A copy has no time limit, because the core cancels one that stalls. Its tools end with this process. */
const COPY_OPTIONS = { ...OPTIONS, timeoutMs: 2 ** 31 - 1 };
const WITH_PARENT = ["setpriv", "--pdeathsig", "KILL"];
const SHARED_TYPES = /^(nfs|cifs|smb|ceph|gfs|ocfs|lustre|gpfs|autofs)/;

/** `ln` replaces no file. The marker stays as a second name, and proves which file the move has created. */
const PUBLISH = 'chown -- "$3" "$1"; sync -- "$1" "${1%/*}/"; ln -T -- "$1" "$2"; sync -- "${1%/*}/"';
const CHECKSUM = 'sha256sum <"$1"';
/** A medium that still has a move's marker is deleted if that move fails, and one that is unreadable is another VM's. */
const CHECKSUM_FOR_REUSE = `[ -n "$(find "\${1%/*}/" -maxdepth 1 -name '.quorate-move-*' -samefile "$1")" ] || ${CHECKSUM} || :`;
const DISCARD = 'if [ "$1" -ef "$2" ]; then rm -- "$2"; sync -- "${1%/*}/"; fi';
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

/** Where qemu-nbd or qemu-img meets a relay. The signal ends the tool. */
interface NbdEnd {
  readonly address: string;
  readonly port: number;
  readonly signal: AbortSignal;
}

type DiskChain = HeaderChain & { readonly target: string };

const nameOf = ({ term, number }: PlacementName) => `${term}_${number}`;
const tableOf = (placement: PlacementName) => `inet quorate_move_${nameOf(placement)}`;

function markerOf(placement: PlacementName, paths: readonly string[], path: string): string {
  return posix.join(posix.dirname(path), `.quorate-move-${nameOf(placement)}-${paths.indexOf(path)}`);
}

export class DiskFiles {
  readonly #context: HostContext;
  readonly #files: HostContext;

  constructor(context: HostContext) {
    this.#context = context;
    this.#files = inHostMounts(context);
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
        JSON.parse(await this.#run(["qemu-img", command, "-U", "--output=json", ...values]));
      const [fileId = "", type] = (await this.#run(["stat", "-c", `${FILE_ID}|%F`, "--", image.from]))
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
    const [size, mode = ""] = (await this.#run(["stat", "-L", "-c", "%s %a", "--", path])).split(" ");
    const [sizeBytes, isPublic] = [Number(size), (parseInt(mode, 8) & constants.S_IROTH) !== 0];
    const same = known.find((each) => each.from === path && each.sizeBytes === sizeBytes);
    const sha256 = same?.sha256 ?? (await this.#shell(CHECKSUM, path)).slice(0, 64);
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

  async place(
    path: string,
    mediumBytes: number | undefined,
    sharedMounts: readonly string[],
  ): Promise<TargetPlace> {
    const stat = async (...options: string[]) => {
      const { exitCode, output } = await runTool(this.#files, ["stat", ...options], OPTIONS);
      return exitCode === 0 ? output.trim().split(" ") : null;
    };
    const directory = `${posix.dirname(path)}/.`;
    const exists = (await stat("--", path)) !== null;
    const isAlike =
      exists &&
      mediumBytes !== undefined &&
      Number((await stat("-L", "-c", "%s", "--", path))?.[0]) === mediumBytes;
    const sha256 = isAlike ? (await this.#shell(CHECKSUM_FOR_REUSE, path)).slice(0, 64) : "";
    const file = { path, exists, ...(sha256 !== "" && { sha256 }) };
    const [device] = (await stat("-c", "%d", "--", directory)) ?? [];
    const [block, total, free, type = ""] = (await stat("-f", "-c", "%S %b %a %T", "--", directory)) ?? [];
    if (device === undefined || block === undefined) return { ...file, fileSystem: null };
    const isLink = (await this.#run(["realpath", "--", directory])) !== `${posix.dirname(path)}\n`;
    const kind = kindOfFileSystem(type, { isLink, isSharedMount: isBelow(sharedMounts, path) });
    const isWritable = (await runTool(this.#files, ["test", "-w", directory], OPTIONS)).exitCode === 0;
    const [freeBytes, totalBytes] = [Number(free) * Number(block), Number(total) * Number(block)];
    return { ...file, fileSystem: { device, kind, isWritable, freeBytes, totalBytes } };
  }

  /** Creates the empty images, durably, and the media under their hidden names. Throws QuorateError if an image's path is taken. */
  async create(placement: PlacementName, files: MovedFiles, user: number): Promise<void> {
    const paths = createdPaths(files);
    for (const { to, format, sizeBytes, clusterBytes } of files.images) {
      const options =
        format === "qcow2" && clusterBytes !== undefined ? `-o cluster_size=${clusterBytes}` : "";
      const script = `umask 077; : >"$1"; qemu-img create -q -f ${format} ${options} "$1" ${sizeBytes}; ${PUBLISH}`;
      await this.#shellAt(markerOf(placement, paths, to), user, script, to, String(user));
    }
    // NBD counts in sectors.
    for (const { to, sizeBytes } of files.media.filter(({ isCopied }) => isCopied))
      await this.#shellAt(
        markerOf(placement, paths, to),
        user,
        `umask 077; : >"$1"; truncate -s ${Math.ceil(sizeBytes / 512) * 512} -- "$1"`,
      );
  }

  /** Serves a created file over NBD, and rejects when that ends. Its hidden name cannot lead to another move's file. */
  async serve(
    placement: PlacementName,
    files: MovedFiles,
    path: string,
    user: number,
    { address, port, signal }: NbdEnd,
  ): Promise<void> {
    const format = files.images.find(({ to }) => to === path)?.format ?? "raw";
    const marker = markerOf(placement, createdPaths(files), path);
    const command = ["qemu-nbd", "--persistent", "-f", format, "-b", address, "-p", String(port), marker];
    const asCreator = await this.#asCreatorOf(marker, user);
    await runToolOrThrow(this.#files, [...asCreator, ...WITH_PARENT, ...command], {
      ...COPY_OPTIONS,
      signal,
    });
  }

  /** Copies the data of an image and its backing files into an empty file of `serve`, durably. It makes two connections. */
  async send(
    { name, isMedium }: { name: string; isMedium: boolean },
    { address, port, signal }: NbdEnd,
    onPercent: (percent: number) => void,
  ): Promise<void> {
    const [server, options] = [`nbd://${address}:${port}`, { ...COPY_OPTIONS, signal }];
    const onOutput = (text: string) => onPercent(Number(/.*\(([\d.]+)\//s.exec(text)?.[1] ?? 0));
    // Another guest may have a floppy open for writing. The target compares a medium's checksum.
    const source = isMedium ? ["-U", name] : [name];
    const convert = ["qemu-img", "convert", "-p", "-n", "--target-is-zero", "-O", "raw", ...source, server];
    await runToolOrThrow(this.#files, [...WITH_PARENT, ...convert], { ...options, onOutput });
    // qemu-img ignores an error of its last flush.
    await runToolOrThrow(this.#files, ["qemu-io", "-f", "raw", "-c", "flush", server], options);
  }

  /** Gives a medium its path, once it is complete. Throws QuorateError if that is taken, or the checksum differs. */
  async publishMedium(
    placement: PlacementName,
    files: MovedFiles,
    path: string,
    user: number,
  ): Promise<void> {
    const medium = files.media.find(({ to }) => to === path);
    if (medium === undefined) return;
    const marker = markerOf(placement, createdPaths(files), path);
    const sum = await this.#shellAt(marker, user, `truncate -c -s ${medium.sizeBytes} -- "$1"; ${CHECKSUM}`);
    if (!sum.startsWith(medium.sha256))
      throw new QuorateError(
        "MIGRATION_REFUSED",
        `The medium in ${medium.target} was changed meanwhile.`,
        "Try again.",
      );
    const mode = medium.isPublic === true ? 644 : 600;
    await this.#shellAt(marker, user, `chmod ${mode} -- "$1"; ${PUBLISH}`, path, String(user));
  }

  /** Returns a text that changes when one of the files is written or replaced. */
  stampOf(paths: readonly string[]): Promise<string> {
    return this.#run(["stat", "-c", "%i %s %y", "--", ...paths]);
  }

  /** QEMU's NBD server asks for no password, and takes any number of clients. Only this user may reach it until `settle`. */
  async restrictPort(
    placement: PlacementName,
    to: { address: string; port: number; user: number },
  ): Promise<void> {
    const rule = `ip daddr ${to.address} tcp dport ${to.port} tcp flags syn meta skuid != ${to.user} reject with tcp reset`;
    await this.#nft(
      `table ${tableOf(placement)} {\nchain output {\ntype filter hook output priority 0;\n${rule}\n}\n}`,
    );
  }

  async settle({ placement, paths, isKept }: Omit<DiskArrival, "vm">): Promise<void> {
    for (const path of paths) {
      const marker = markerOf(placement, paths, path);
      const owner = Number(await this.#shell('stat -c %u -- "$1" || :', marker));
      await this.#shellAt(marker, owner, `${isKept ? ":" : DISCARD}; rm -f -- "$1"`, path);
    }
    await this.#nft(`add table ${tableOf(placement)}\ndelete table ${tableOf(placement)}`);
  }

  /** Returns the first of the paths that leads to the same file as `file`, also through a link. */
  async findSame(file: string, paths: readonly string[]): Promise<string | null> {
    const script =
      'file=$1; shift; for path; do if [ "$file" -ef "$path" ]; then printf %s "$path"; break; fi; done';
    return (await this.#shell(script, file, ...paths)) || null;
  }

  /** Returns a qcow2 file that has the image among its backing files. Shared directories are left out, because they may hang. */
  async findOverlay(
    image: string,
    directories: Iterable<string>,
    { except, onlyNewer }: { except: readonly string[]; onlyNewer: boolean },
  ): Promise<string | null> {
    const files = new ImageFiles(this.#context, 0);
    const skipped = new Set([image, ...except]);
    const mounts = parseMounts(await this.#run(["cat", "/proc/self/mountinfo"]));
    const isLocal = (directory: string) => !SHARED_TYPES.test(mountOf(mounts, directory)?.type ?? "");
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
    for (const { from, fileId } of images) await this.#shell(DELETE, from, fileId);
  }

  async #nft(input: string): Promise<void> {
    await runToolOrThrow(this.#context, ["nft", "-f", "-"], { input: `${input}\n`, isLowPriority: true });
  }

  /** The VM's user creates its files wherever it may, because root cannot give them away on an export with `root_squash`. */
  async #asCreatorOf(marker: string, user: number): Promise<string[]> {
    const asUser = ["setpriv", `--reuid=${user}`, `--regid=${user}`, "--clear-groups"];
    const { exitCode } = await runTool(
      this.#files,
      [...asUser, "test", "-w", posix.dirname(marker)],
      OPTIONS,
    );
    return exitCode === 0 ? asUser : [];
  }

  /** Runs a script as the creator of the marker, which is its first argument. */
  async #shellAt(marker: string, user: number, script: string, ...values: string[]): Promise<string> {
    const asCreator = await this.#asCreatorOf(marker, user);
    return await this.#run([...asCreator, "sh", "-ec", script, "sh", marker, ...values]);
  }

  #shell(script: string, ...values: string[]): Promise<string> {
    return this.#run(["sh", "-ec", script, "sh", ...values]);
  }

  #run(command: readonly string[]): Promise<string> {
    return runToolOrThrow(this.#files, command, OPTIONS);
  }
}

function kindOfFileSystem(
  type: string,
  { isLink, isSharedMount }: { isLink: boolean; isSharedMount: boolean },
) {
  if (type === "nfs") return isLink ? "link-to-nfs" : "nfs";
  if (isSharedMount || SHARED_TYPES.test(type)) return "shared";
  return ["tmpfs", "ramfs"].includes(type) ? "memory" : "local";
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
  return [{ why, hint, needsNoStart: true }];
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
      needsNoStart: true,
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
      needsNoStart: true,
    };
  if (dataFile !== undefined)
    return { why: `disk ${target} keeps its data in ${dataFile}`, hint: copyHint(vm, target) };
  return type === "symbolic link"
    ? { why: `disk ${target} is a symbolic link (${from})`, hint: copyHint(vm, target) }
    : null;
}
