/** Reads and replaces the files in which QEMU and swtpm keep a VM's UEFI variables and TPM state. */
import { createHash } from "node:crypto";
import { constants } from "node:fs";
import { access, mkdir, open, rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { pipeline } from "node:stream/promises";
import { promisify } from "node:util";
import { createGzip, gunzip } from "node:zlib";
import {
  FIRMWARE_FILE_LIMIT_BYTES,
  FIRMWARE_GZIP_LIMIT_BYTES,
  type FirmwareContent,
  type FirmwareFile,
  QuorateError,
} from "@quorate/contracts";
import type { HostContext } from "../tools/host-context.ts";
import { runTool } from "../tools/run-tool.ts";
import { TPM_DIRECTORY } from "./firmware-files.ts";
import { vmNumber, vmUser } from "../definition/vm-number.ts";
import { isInContainer } from "../tools/host-mounts.ts";

const READ_ATTEMPTS = 4;
const CHUNK_BYTES = 512 * 1024;

/** Every method throws QuorateError, whose text never has a file's content. */
export class FirmwareDisk {
  readonly #context: HostContext;
  readonly #root: string;

  /** `root` is prepended to every path. */
  constructor(context: HostContext, root = "/") {
    this.#context = context;
    this.#root = root;
  }

  /**
   * Returns a stamp for each file that changes when the file is written, or an empty string if it is missing. `stat`
   * runs in a child process, so that a hung mount causes a timeout and blocks none of our threads.
   */
  async stamps(files: readonly FirmwareFile[]): Promise<string[]> {
    if (files.length === 0) return [];
    const paths = files.map(({ path }) => join(this.#root, path));
    const { output } = await runTool(this.#context, ["stat", "--printf=%n\\0%i %s %z\\0", "--", ...paths]);
    const found = new Map([...output.matchAll(/([^\0]*)\0([^\0]*)\0/g)].map(([, path, at]) => [path, at]));
    return paths.map((path) => found.get(path) ?? "");
  }

  /**
   * Reads the content at one instant, as a power cut would leave it: two consecutive reads must agree. Returns null if
   * the file is missing or empty. Call `stamps` first, to detect a hung mount. Throws MACHINE_BUSY if the file keeps
   * changing.
   */
  async read(file: FirmwareFile): Promise<FirmwareContent | null> {
    const path = join(this.#root, file.path);
    try {
      let before = await compress(path);
      for (let attempt = 1; attempt < READ_ATTEMPTS; attempt += 1) {
        const now = await compress(path);
        if (now?.digest === before?.digest) return now && { ...file, ...now };
        before = now;
      }
      throw new QuorateError(
        "MACHINE_BUSY",
        `${file.path} is being written without a pause.`,
        "It is read again automatically.",
      );
    } catch (error) {
      if (codeOf(error) === "ENOENT") return null;
      throw firmwareFileError(file, "read", error);
    }
  }

  /** Replaces the file atomically, and keeps what was there as `PATH.replaced`. */
  async install(file: FirmwareFile, { gzip }: Pick<FirmwareContent, "gzip">, uuid: string): Promise<void> {
    const path = join(this.#root, file.path);
    const temporary = `${path}.new`;
    try {
      const limit = { maxOutputLength: FIRMWARE_FILE_LIMIT_BYTES };
      const bytes = await promisify(gunzip)(Buffer.from(gzip, "base64"), limit);
      await this.#makeDirectory(file);
      await rm(temporary, { force: true });
      await using handle = await open(temporary, "wx", 0o600);
      await handle.writeFile(bytes);
      // libvirt gives the TPM's files to swtpm's user at every start, but this one only with dynamic_ownership.
      if (file.kind === "nvram") await handle.chown(vmUser(vmNumber(uuid)), -1).catch(() => null);
      await handle.sync();
      await this.setAside(file);
      await rename(temporary, path);
      await using directory = await open(dirname(path), "r");
      await directory.sync();
    } catch (error) {
      throw firmwareFileError(file, "written", error);
    }
  }

  /** Renames the file to `PATH.replaced`, if it exists. */
  async setAside(file: FirmwareFile): Promise<void> {
    const path = join(this.#root, file.path);
    try {
      await rename(path, `${path}.replaced`);
    } catch (error) {
      if (codeOf(error) !== "ENOENT") throw firmwareFileError(file, "written", error);
    }
  }

  /** In a container, a directory that is not mounted must not be created: libvirt would not see the file. */
  async #makeDirectory({ path }: FirmwareFile): Promise<void> {
    const directory = join(this.#root, dirname(path));
    const mounted = path.startsWith(`${TPM_DIRECTORY}/`) ? join(this.#root, TPM_DIRECTORY) : directory;
    if (isInContainer()) await access(mounted);
    await mkdir(directory, { recursive: true, mode: 0o711 });
  }
}

/** `cause` is an error of the file system, or one whose message completes the sentence. */
export function firmwareFileError(
  { kind, path }: FirmwareFile,
  action: "read" | "written",
  cause: unknown,
): QuorateError {
  if (cause instanceof QuorateError) return cause;
  const why = codeOf(cause) ?? (cause instanceof Error ? cause.message : String(cause));
  const what = kind === "nvram" ? "UEFI variables" : "TPM state";
  const directory = path.startsWith(`${TPM_DIRECTORY}/`) ? TPM_DIRECTORY : dirname(path);
  return new QuorateError(
    "FIRMWARE_STATE_UNAVAILABLE",
    `The file with the ${what}, ${path}, cannot be ${action}: ${why}.`,
    isInContainer()
      ? `Add ${directory} to the volumes of Quorate's container.`
      : "Check that this is the file that libvirt uses (virsh dumpxml), that it is no symbolic link, and that its disk works and has space.",
  );
}

function codeOf(error: unknown): string | undefined {
  return (error as NodeJS.ErrnoException).code;
}

/** Streams the file, because this process also renews the gates and must not hash 64 MiB in one go. */
async function compress(path: string): Promise<{ digest: string; gzip: string } | null> {
  // The directory belongs to libvirt's user, which must not be able to make root copy another file through a symbolic
  // link.
  await using handle = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  const found = await handle.stat();
  if (!found.isFile()) throw new Error("it is not a regular file");
  if (found.size > FIRMWARE_FILE_LIMIT_BYTES) throw new Error("it has more than 64 MiB");
  if (found.size === 0) return null;
  const hash = createHash("sha256");
  const chunks: Buffer[] = [];
  let length = 0;
  await pipeline(
    handle.createReadStream({ autoClose: false, highWaterMark: CHUNK_BYTES }),
    async function* (source: AsyncIterable<Buffer>) {
      for await (const chunk of source) {
        hash.update(chunk);
        yield chunk;
      }
    },
    createGzip(),
    async (source: AsyncIterable<Buffer>) => {
      for await (const chunk of source) {
        length += chunk.length;
        if (length <= FIRMWARE_GZIP_LIMIT_BYTES) chunks.push(chunk);
      }
    },
  );
  if (length > FIRMWARE_GZIP_LIMIT_BYTES) throw new Error("it has more than 1 MiB when compressed");
  return { digest: hash.digest("hex"), gzip: Buffer.concat(chunks).toString("base64") };
}
