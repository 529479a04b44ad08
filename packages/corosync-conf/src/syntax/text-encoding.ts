import { isUtf8 } from "node:buffer";

/** Each byte that is not valid UTF-8 is decoded to a lone surrogate at this base, and encoded back to the same byte. */
const ESCAPE_BASE = 0xdc00;
const ESCAPED = /[\udc80-\udcff]/;
/** The `u` flag matches whole code points, so the second half of a surrogate pair is not taken for an escape. */
const LONE_ESCAPED = /[\udc80-\udcff]/gu;
const UTF8_BYTES_PER_UNIT = 3;

/**
 * Decodes a file losslessly, so that a comment in a legacy code page survives `encodeText`. A byte order mark stays in
 * the text.
 */
export function decodeText(bytes: Uint8Array): string {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    return decodeDamaged(bytes);
  }
}

function decodeDamaged(bytes: Uint8Array): string {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const parts: string[] = [];
  let whole = 0;
  for (let start = 0; start < buffer.length;) {
    const length = sequenceLength(buffer, start);
    if (isUtf8(buffer.subarray(start, start + length))) {
      start += length;
      continue;
    }
    parts.push(
      buffer.toString("utf8", whole, start),
      String.fromCharCode(ESCAPE_BASE + (buffer[start] ?? 0)),
    );
    start += 1;
    whole = start;
  }
  return parts.join("") + buffer.toString("utf8", whole);
}

/** Returns the length that the UTF-8 lead byte announces, or 1 if it is not a lead byte. */
function sequenceLength(bytes: Uint8Array, start: number): number {
  const byte = bytes[start] ?? 0;
  if (byte >= 0xf0) return 4;
  if (byte >= 0xe0) return 3;
  return byte >= 0xc0 ? 2 : 1;
}

/** Encodes text from `decodeText` back into its original bytes. */
export function encodeText(text: string): Uint8Array {
  if (!ESCAPED.test(text)) return new TextEncoder().encode(text);
  const bytes = Buffer.alloc(text.length * UTF8_BYTES_PER_UNIT);
  let length = 0;
  let whole = 0;
  for (const { index } of text.matchAll(LONE_ESCAPED)) {
    length += bytes.write(text.slice(whole, index), length);
    bytes[length] = text.charCodeAt(index) - ESCAPE_BASE;
    length += 1;
    whole = index + 1;
  }
  length += bytes.write(text.slice(whole), length);
  return bytes.subarray(0, length);
}
