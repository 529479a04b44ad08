/** An RPM begins with a lead of 96 bytes, a signature header that is padded to 8 bytes, and the main header. */
const LEAD_MAGIC = "edabeedb";
const LEAD_BYTES = 96;
/** The size of a header's introduction, and of each entry of its index. */
const ENTRY_BYTES = 16;
const TAGS = { name: 1000, version: 1001, architecture: 1022, provides: 1047 };
const DEBIAN_ARCHITECTURES: Readonly<Record<string, string>> = { x86_64: "amd64", aarch64: "arm64" };

/** Returns null if the bytes are not an RPM. */
export function rpmFields(bytes: Buffer) {
  if (bytes.toString("hex", 0, 4) !== LEAD_MAGIC) return null;
  const signature = headerAt(bytes, LEAD_BYTES);
  const header = signature && headerAt(bytes, Math.ceil(signature.end / 8) * 8);
  if (header === null) return null;
  const text = (tag: number) => header.strings(tag)[0] ?? "";
  return {
    format: "rpm",
    name: text(TAGS.name),
    version: text(TAGS.version),
    architecture: DEBIAN_ARCHITECTURES[text(TAGS.architecture)] ?? "",
    features: header
      .strings(TAGS.provides)
      .flatMap((name) => /^quorate\(feature-(.*)\)$/.exec(name)?.[1] ?? []),
  };
}

function headerAt(bytes: Buffer, start: number) {
  const index = start + ENTRY_BYTES;
  if (index > bytes.length) return null;
  const data = index + ENTRY_BYTES * bytes.readUInt32BE(start + 8);
  const end = data + bytes.readUInt32BE(start + 12);
  if (end > bytes.length) return null;
  // An entry has a tag, a type, an offset into the data, and a count.
  const strings = (tag: number): string[] => {
    for (let at = index; at < data; at += ENTRY_BYTES)
      if (bytes.readUInt32BE(at) === tag)
        return bytes
          .toString("utf8", data + bytes.readUInt32BE(at + 8), end)
          .split("\0", bytes.readUInt32BE(at + 12));
    return [];
  };
  return { end, strings };
}
