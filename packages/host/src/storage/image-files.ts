/** Looks at the image files of a VM that does not run. It changes nothing. */
import { posix } from "node:path";
import { QuorateError } from "@quorate/contracts";
import { z } from "zod";
import type { HostContext } from "../tools/host-context.ts";
import { inHostMounts } from "../tools/host-mounts.ts";
import { runTool, type ToolResult } from "../tools/run-tool.ts";
import { asUser } from "../tools/setpriv.ts";

export interface ImageFile {
  readonly path: string;
  readonly format: string;
}

export interface FileStatus {
  /** By the clock of the file's server. */
  readonly writtenAtS: number;
  readonly owner: number;
}

/** The backing files that headers name, from the top. */
export interface HeaderChain {
  readonly paths: string[];
  /** An image that is unreadable, or whose backing image is no plain file. The chain may go on below it. */
  unknownBelow?: string;
  /** An image whose header lacks the format of its backing file. */
  formatless?: string;
}

export const MAX_CHAIN_LENGTH = 200;
const TIMEOUT_MS = 10_000;
/** Reading this much in vain is cheaper than another process. */
const LARGEST_GAP_BYTES = 16 * 2 ** 20;
/** A mount of the host may have cached a time for a minute. Not every `stat` has the option. */
const STAT_SCRIPT = `stat --cached=never / >/dev/null 2>&1 && set -- --cached=never "$@"; exec stat "$@"`;

const HeaderSchema = z.object({
  "backing-filename": z.string().optional(),
  "backing-filename-format": z.string().optional(),
});
const ExtentsSchema = z.array(z.object({ start: z.number(), length: z.number(), depth: z.number() }));

export class ImageFiles {
  readonly #context: HostContext;
  readonly #user: number;

  /** `user` is the VM's. It may reach files that root does not, on an export with `root_squash`. */
  constructor(context: HostContext, user: number) {
    this.#context = inHostMounts(context);
    this.#user = user;
  }

  /** The result lacks the paths that do not exist. */
  async statusOf(paths: readonly string[]): Promise<Map<string, FileStatus>> {
    if (paths.length === 0) return new Map();
    const options = ["--dereference", String.raw`--printf=%.9Y %u %n\0`, "--"];
    const { output } = await this.#run(["sh", "-c", STAT_SCRIPT, "stat", ...options, ...paths]);
    return new Map(
      [...output.matchAll(/(\S+) (\d+) ([^\0]+)\0/g)].map(([, time, owner, path = ""]) => [
        path,
        { writtenAtS: Number(time), owner: Number(owner) },
      ]),
    );
  }

  async filesIn(directory: string, newerThan?: string): Promise<string[]> {
    const tests = ["-type", "f", ...(newerThan === undefined ? [] : ["-newer", newerThan])];
    const { output } = await this.#run(["find", "-H", directory, "-maxdepth", "1", ...tests, "-print0"]);
    return output.split("\0").filter((path) => path !== "");
  }

  /** Returns the path of the backing file, or null if the file has none or is no qcow2. */
  async backingFileOf(path: string): Promise<string | null> {
    const name = (await this.#headerOf({ path, format: "qcow2" }))?.["backing-filename"];
    return name === undefined ? null : posix.resolve(posix.dirname(path), name);
  }

  /** It probes no format, and opens nothing but files. A file that does not exist ends the chain. */
  async chainBelow(top: ImageFile): Promise<HeaderChain> {
    const chain: HeaderChain = { paths: [] };
    for (let image = top, isGuess = false; image.format !== "raw";) {
      const header = await this.#headerOf(image);
      const { "backing-filename": name, "backing-filename-format": format } = header ?? {};
      if (name === undefined && (header !== null || isGuess)) break;
      // QEMU takes what precedes a colon for a protocol.
      if (name === undefined || /^[^/]*:/.test(name) || chain.paths.length === MAX_CHAIN_LENGTH)
        return { ...chain, unknownBelow: image.path };
      isGuess = format === undefined;
      if (isGuess) chain.formatless ??= image.path;
      // What ".." means depends on symbolic links, so the path is not normalised.
      const path = posix.isAbsolute(name) ? name : `${posix.dirname(image.path)}/${name}`;
      chain.paths.push(path);
      image = { path, format: format ?? "qcow2" };
    }
    return chain;
  }

  /** Returns null if the file exists, and cannot be read in that format. */
  async #headerOf({ path, format }: ImageFile): Promise<z.infer<typeof HeaderSchema> | null> {
    const info = await this.#run(["qemu-img", "info", "-U", "--output=json", "-f", format, path]);
    if (info.exitCode === 0) return HeaderSchema.parse(JSON.parse(info.output));
    return info.errorOutput.includes("No such file or directory") ? {} : null;
  }

  /**
   * Whether a guest is known to read the same from `chain` without its first `depth` images. Only what those hold is
   * compared, so an overlay that is empty or merged costs little.
   */
  async isSameWithout(chain: readonly ImageFile[], depth: number): Promise<boolean> {
    const endMs = performance.now() + TIMEOUT_MS;
    const [upper, lower] = [optionsOf(chain), optionsOf(chain.slice(depth))];
    try {
      const map = await this.#run([
        "qemu-img",
        "map",
        "-U",
        "--output=json",
        `json:${JSON.stringify(upper)}`,
      ]);
      if (map.exitCode !== 0) return false;
      const held = ExtentsSchema.parse(JSON.parse(map.output)).filter((extent) => extent.depth < depth);
      for (const range of rangesOf(held)) {
        const parts = [upper, lower].map(
          (file) => `json:${JSON.stringify({ driver: "raw", ...range, file })}`,
        );
        const { exitCode } = await this.#run(["qemu-img", "compare", "-U", "-q", ...parts]);
        if (exitCode !== 0 || performance.now() > endMs) return false;
      }
      return true;
    } catch (error) {
      if (error instanceof QuorateError) return false;
      throw error;
    }
  }

  /** Throws QuorateError if the storage does not answer. */
  async #run(command: readonly string[]): Promise<ToolResult> {
    const options = { timeoutMs: TIMEOUT_MS, outputLimitBytes: 2 ** 24, isLowPriority: true as const };
    const asRoot = await runTool(this.#context, command, options);
    if (!asRoot.errorOutput.includes("Permission denied")) return asRoot;
    const asVm = await runTool(this.#context, [...asUser(this.#user), ...command], options);
    return asVm.exitCode === 0 || asVm.output.length > asRoot.output.length ? asVm : asRoot;
  }
}

/** Names the whole chain, so that qemu-img follows no header. */
function optionsOf([image, ...below]: readonly ImageFile[]): object | null {
  if (image === undefined) return null;
  const backing = image.format === "qcow2" && { backing: optionsOf(below) };
  return { driver: image.format, file: { driver: "file", filename: image.path }, ...backing };
}

function rangesOf(extents: z.infer<typeof ExtentsSchema>): { offset: number; size: number }[] {
  const ranges: { offset: number; size: number }[] = [];
  for (const { start, length } of extents) {
    const last = ranges.at(-1);
    if (last === undefined || start - last.offset - last.size > LARGEST_GAP_BYTES)
      ranges.push({ offset: start, size: length });
    else last.size = start + length - last.offset;
  }
  return ranges;
}
