/**
 * The format in which the bus and the history carry a config revision. Its digest is that of the file's bytes, and JSON
 * holds only strings. So a byte that is not UTF-8, such as one in a comment in a legacy code page, is written as the lone
 * surrogate U+DC00 + byte (PEP 383). Every release compares these strings, so the format cannot change.
 *
 * Use it only for text that is or becomes a revision. The index does not export it, because it needs Node's API.
 */
import { isUtf8 } from "node:buffer";

const ESCAPE_BASE = 0xdc00;
/** A lead byte of UTF-8 with the continuation bytes that it announces, or any other byte beyond ASCII. */
const SEQUENCE = /[\xc0-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xff][\x80-\xbf]{3}|[\x80-\xff]/g;
/** With the `u` flag, the second half of a surrogate pair does not match. */
const ESCAPE = /([\udc80-\udcff])/u;

export function revisionText(bytes: Uint8Array): string {
  const buffer = Buffer.from(bytes);
  if (isUtf8(buffer)) return buffer.toString();
  return buffer.toString("latin1").replaceAll(SEQUENCE, (match) => {
    const sequence = Buffer.from(match, "latin1");
    return isUtf8(sequence)
      ? sequence.toString()
      : String.fromCharCode(...Array.from(sequence, (byte) => ESCAPE_BASE + byte));
  });
}

export function revisionBytes(text: string): Buffer {
  // The odd parts are the escapes, of which Node's `latin1` keeps the low byte.
  return Buffer.concat(
    text.split(ESCAPE).map((part, index) => Buffer.from(part, index % 2 === 0 ? "utf8" : "latin1")),
  );
}
