/** Measures the file systems that hold disk images. Child processes ask, because a mount may hang. */
import { setTimeout as delay } from "node:timers/promises";
import type { HostContext } from "../tools/host-context.ts";
import { runTool } from "../tools/run-tool.ts";

export interface FileSpace {
  /** The same for all files of one file system. */
  readonly device: string;
  /** What a process other than root may still use. */
  readonly freeBytes: number;
  readonly totalBytes: number;
  /** The part of the file's size that has no blocks yet. */
  readonly holeBytes: number;
}

const LIMIT_MS = 5000;
/** A file is not opened, because that would recall its VM's delegation on NFS. */
const SCRIPT = `stat -L -c 'file %d %s %b %B %F|%n' -- "$@"; stat -f -c 'system %S %b %a|%n' -- "$@"`;

export class SpaceProbe {
  readonly #context: HostContext;
  /** The directories whose process has not exited yet. */
  readonly #busy = new Set<string>();

  constructor(context: HostContext) {
    this.#context = context;
  }

  /** Omits what is not a regular file, or on a mount that does not answer. Never throws. */
  async measure(paths: readonly string[]): Promise<Map<string, FileSpace>> {
    // One dead mount must not hide the others.
    const groups = Map.groupBy(new Set(paths), (path) => path.split("/").slice(0, -1).slice(0, 3).join("/"));
    const outputs: string[] = [];
    for (const [directory, group] of groups) outputs.push(await this.#ask(directory, group));
    const text = outputs.join("\n");
    const systems = new Map(
      [...text.matchAll(/^system (\d+) (\d+) (\d+)\|(.*)$/gm)].map(([, size, total, free, path]) => [
        path,
        { freeBytes: Number(free) * Number(size), totalBytes: Number(total) * Number(size) },
      ]),
    );
    const found = new Map<string, FileSpace>();
    for (const [, device = "", size, blocks, blockBytes, path = ""] of text.matchAll(
      /^file (\d+) (\d+) (\d+) (\d+) regular[^|]*\|(.*)$/gm,
    )) {
      const system = systems.get(path);
      const holeBytes = Math.max(0, Number(size) - Number(blocks) * Number(blockBytes));
      if (system !== undefined) found.set(path, { device, ...system, holeBytes });
    }
    return found;
  }

  async #ask(directory: string, paths: readonly string[]): Promise<string> {
    if (this.#busy.has(directory)) return "";
    this.#busy.add(directory);
    const options = { timeoutMs: LIMIT_MS, ownGroup: true, isLowPriority: true } as const;
    const asked = runTool(this.#context, ["sh", "-c", SCRIPT, "space", ...paths], options)
      .then(
        ({ output }) => output,
        () => "",
      )
      .finally(() => this.#busy.delete(directory));
    // A process that waits for a dead device does not end when it is killed.
    return await Promise.race([asked, delay(LIMIT_MS, "", { ref: false })]);
  }
}
