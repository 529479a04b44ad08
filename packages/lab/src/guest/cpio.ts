/** Writes the cpio "newc" format, which Linux accepts as an initramfs. */
const HEADER = "070701";
const TRAILER = "TRAILER!!!";

const MODES = { directory: 0o040_755, file: 0o100_755, device: 0o020_600, trailer: 0 };

export type ArchiveEntry =
  | { kind: "directory"; path: string }
  | { kind: "file"; path: string; content: Buffer }
  | { kind: "device"; path: string; major: number; minor: number };

/** Each entry must come after its parent directories. */
export function cpioArchive(entries: readonly ArchiveEntry[]): Buffer {
  const parts = entries.flatMap((entry, index) => member(entry, index + 1));
  return Buffer.concat([...parts, ...member({ kind: "trailer", path: TRAILER }, 0)]);
}

type Member = { kind: keyof typeof MODES; path: string; content?: Buffer; major?: number; minor?: number };

function member({ kind, path, content = Buffer.alloc(0), major = 0, minor = 0 }: Member, inode: number) {
  const [mode, links] = [MODES[kind], kind === "directory" ? 2 : 1];
  // Inode, mode, user, group, links, time, size, device (2), special device (2), length of the name, checksum.
  const numbers = [inode, mode, 0, 0, links, 0, content.length, 0, 0, major, minor, path.length + 1, 0];
  const head = HEADER + numbers.map((number) => number.toString(16).padStart(8, "0")).join("");
  return [padded(Buffer.from(`${head}${path}\0`)), padded(content)];
}

function padded(bytes: Buffer): Buffer {
  return Buffer.concat([bytes, Buffer.alloc((4 - (bytes.length % 4)) % 4)]);
}
