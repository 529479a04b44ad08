import { gunzipSync } from "node:zlib";

/** Returns null if the bytes are not a Debian package. */
export function debFields(archive: Buffer) {
  const control = controlOf(archive);
  if (control === null) return null;
  const field = (name: string) => new RegExp(`^${name}: (.+)$`, "m").exec(control)?.[1] ?? "";
  return {
    format: "deb",
    name: field("Package"),
    version: field("Version"),
    architecture: field("Architecture"),
    features: field("Features").match(/\S+/g) ?? [],
  };
}

/**
 * Extracts the control file. A package is an `ar` archive (60-byte headers) that contains a tar (512-byte headers) with
 * that file.
 */
function controlOf(archive: Buffer): string | null {
  if (archive.subarray(0, 8).toString("latin1") !== "!<arch>\n") return null;
  for (let at = 8; at + 60 <= archive.length;) {
    const header = archive.subarray(at, at + 60).toString("latin1");
    const size = Number(header.slice(48, 58));
    const content = archive.subarray(at + 60, at + 60 + size);
    if (header.startsWith("control.tar")) return fileInTar(unpacked(content), "control");
    at += 60 + size + (size % 2);
  }
  return null;
}

function unpacked(content: Buffer): Buffer {
  try {
    return content[0] === 0x1f ? gunzipSync(content) : content;
  } catch {
    return Buffer.alloc(0);
  }
}

function fileInTar(tar: Buffer, wanted: string): string | null {
  for (let at = 0; at + 512 <= tar.length;) {
    const text = (from: number, to: number) =>
      tar
        .subarray(at + from, at + to)
        .toString("utf8")
        .replace(/\0.*$/s, "");
    const size = Number.parseInt(text(124, 136), 8) || 0;
    if (text(0, 100).replace(/^\.\//, "") === wanted)
      return tar.subarray(at + 512, at + 512 + size).toString("utf8");
    at += 512 + Math.ceil(size / 512) * 512;
  }
  return null;
}
