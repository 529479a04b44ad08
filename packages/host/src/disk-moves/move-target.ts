/** Creates, receives and settles a VM's files on the target of a move with disks (ADR 117). */
import { posix } from "node:path";
import {
  createdPaths,
  type DiskArrival,
  type MovedFiles,
  type PlacementName,
  QuorateError,
  type TargetPlace,
} from "@quorate/contracts";
import { isBelow } from "../definition/read-disks.ts";
import type { HostContext } from "../tools/host-context.ts";
import { runToolOrThrow } from "../tools/run-tool.ts";
import { asUser } from "../tools/setpriv.ts";
import { CHECKSUM, FileTools, type NbdEnd, SHARED_FILE_SYSTEMS, shellCommand } from "./file-tools.ts";

/** `ln` replaces no file. The marker stays as a second name, and proves which file the move has created. */
const PUBLISH = 'chown -- "$3" "$1"; sync -- "$1" "${1%/*}/"; ln -T -- "$1" "$2"; sync -- "${1%/*}/"';
/** A medium that still has a move's marker is deleted if that move fails, and one that is unreadable is another VM's. */
const CHECKSUM_FOR_REUSE = `[ -n "$(find "\${1%/*}/" -maxdepth 1 -name '.quorate-move-*' -samefile "$1")" ] || ${CHECKSUM} || :`;
const DISCARD = 'if [ "$1" -ef "$2" ]; then rm -- "$2"; sync -- "${1%/*}/"; fi';

const nameOf = ({ term, number }: PlacementName) => `${term}_${number}`;
const tableOf = (placement: PlacementName) => `inet quorate_move_${nameOf(placement)}`;

function markerOf(placement: PlacementName, paths: readonly string[], path: string): string {
  return posix.join(posix.dirname(path), `.quorate-move-${nameOf(placement)}-${paths.indexOf(path)}`);
}

export class MoveTarget {
  readonly #context: HostContext;
  readonly #tools: FileTools;

  constructor(context: HostContext) {
    this.#context = context;
    this.#tools = new FileTools(context);
  }

  async place(
    path: string,
    mediumBytes: number | undefined,
    sharedMounts: readonly string[],
  ): Promise<TargetPlace> {
    const stat = async (...options: string[]) =>
      (await this.#tools.tryRun(["stat", ...options]))?.trim().split(" ") ?? null;
    const directory = `${posix.dirname(path)}/.`;
    const exists = (await stat("--", path)) !== null;
    const isAlike =
      exists &&
      mediumBytes !== undefined &&
      Number((await stat("-L", "-c", "%s", "--", path))?.[0]) === mediumBytes;
    const sha256 = isAlike ? (await this.#tools.shell(CHECKSUM_FOR_REUSE, path)).slice(0, 64) : "";
    const file = { path, exists, ...(sha256 !== "" && { sha256 }) };
    const [device] = (await stat("-c", "%d", "--", directory)) ?? [];
    const [block, total, free, type = ""] = (await stat("-f", "-c", "%S %b %a %T", "--", directory)) ?? [];
    if (device === undefined || block === undefined) return { ...file, fileSystem: null };
    const isLink = (await this.#tools.run(["realpath", "--", directory])) !== `${posix.dirname(path)}\n`;
    const kind = kindOfFileSystem(type, { isLink, isSharedMount: isBelow(sharedMounts, path) });
    const isWritable = (await this.#tools.tryRun(["test", "-w", directory])) !== null;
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
    await this.#tools.runCopy(command, { prefix: await this.#asCreatorOf(marker, user), signal });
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
      const owner = Number(await this.#tools.shell('stat -c %u -- "$1" || :', marker));
      await this.#shellAt(marker, owner, `${isKept ? ":" : DISCARD}; rm -f -- "$1"`, path);
    }
    await this.#nft(`add table ${tableOf(placement)}\ndelete table ${tableOf(placement)}`);
  }

  async #nft(input: string): Promise<void> {
    await runToolOrThrow(this.#context, ["nft", "-f", "-"], { input: `${input}\n`, isLowPriority: true });
  }

  /** The VM's user creates its files wherever it may, because root cannot give them away on an export with `root_squash`. */
  async #asCreatorOf(marker: string, user: number): Promise<string[]> {
    const mayWrite = await this.#tools.tryRun([...asUser(user), "test", "-w", posix.dirname(marker)]);
    return mayWrite === null ? [] : asUser(user);
  }

  /** Runs a script as the creator of the marker, which is its first argument. */
  async #shellAt(marker: string, user: number, script: string, ...values: string[]): Promise<string> {
    const asCreator = await this.#asCreatorOf(marker, user);
    return await this.#tools.run([...asCreator, ...shellCommand(script, marker, ...values)]);
  }
}

function kindOfFileSystem(
  type: string,
  { isLink, isSharedMount }: { isLink: boolean; isSharedMount: boolean },
) {
  if (type === "nfs") return isLink ? "link-to-nfs" : "nfs";
  if (isSharedMount || SHARED_FILE_SYSTEMS.test(type)) return "shared";
  return ["tmpfs", "ramfs"].includes(type) ? "memory" : "local";
}
