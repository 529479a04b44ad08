import { readFileSync, statSync } from "node:fs";
import { DEFINITION_LIMIT_BYTES, QuorateError } from "@quorate/contracts";
import sniffEncoding from "html-encoding-sniffer";

const HINT =
  "Name a file with a VM's XML, as virsh dumpxml prints it. For a disk image, or a VM of Proxmox or VMware, " +
  "virt-install creates one: virt-install --import --name NAME --memory MIB --disk PATH --osinfo require=off --print-xml";

/**
 * Reads a VM's XML from a file. It checks type and size first, because reading a device might never end. Throws
 * QuorateError DEFINITION_BROKEN.
 */
export function readDefinitionFile(file: string): string {
  try {
    const status = statSync(file);
    if (!status.isFile()) throw broken(`${file} is not a regular file.`);
    refuseTooLarge(file, status.size);
    return decoded(file, readFileSync(file));
  } catch (error) {
    if (error instanceof QuorateError) throw error;
    const why = (error as NodeJS.ErrnoException).code ?? String(error);
    throw broken(`${file} cannot be read: ${why}.`);
  }
}

/** The file name that stands for standard input, and what messages call it. */
export const STANDARD_INPUT = { file: "-", name: "standard input" } as const;

/** Reads a VM's XML from standard input, and stops as soon as it is too large. Throws QuorateError DEFINITION_BROKEN. */
export async function readDefinitionInput(): Promise<string> {
  const { name } = STANDARD_INPUT;
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of process.stdin as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > DEFINITION_LIMIT_BYTES)
      throw broken(
        `${name} has more than the ${DEFINITION_LIMIT_BYTES / 1024} KiB that a definition may have.`,
      );
    chunks.push(chunk);
  }
  return decoded(name, Buffer.concat(chunks));
}

/** The text is sent and stored as UTF-8, so its declaration must not name another encoding. */
const DECLARED_ENCODING = /^(<\?xml[^>]*?)\s+encoding\s*=\s*["'][\w.:-]+["']/;
/**
 * An XML declaration after whitespace, as copy and paste produces and parsers reject. Removing it preserves the line
 * numbers.
 */
const LATE_DECLARATION = /^(\s+)<\?xml[^>]*\?>/;
const WHITESPACE = Buffer.from(" \t\r\n");

/** Invalid bytes are an error and are never replaced, because they may be in a disk's path or a password. */
function decoded(file: string, bytes: Uint8Array): string {
  // The library finds a declaration only at the very start.
  const start = bytes.findIndex((byte) => !WHITESPACE.includes(byte));
  const encoding = sniffEncoding(bytes.subarray(start), { xml: true });
  let text: string;
  try {
    text = new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    const hint = `Convert it from its encoding to UTF-8, for example: iconv -f ISO-8859-1 -t UTF-8 ${file}`;
    // A disk image is no text at all.
    if (Buffer.from(bytes).toString().trimStart().startsWith("<"))
      throw new QuorateError("DEFINITION_BROKEN", `${file} is not ${encoding.toUpperCase()}.`, hint);
    throw broken(`${file} is not XML.`);
  }
  // This is probably a VM description in another product's format.
  if (!text.trimStart().startsWith("<")) throw broken(`${file} is not XML.`);
  return text.replace(LATE_DECLARATION, "$1").replace(DECLARED_ENCODING, "$1");
}

/**
 * Puts the definition's source into a DEFINITION_BROKEN error, because the node that validates it does not know the
 * file name.
 */
export async function withDefinitionSource<Answer>(what: string, asked: Promise<Answer>): Promise<Answer> {
  try {
    return await asked;
  } catch (error) {
    if (!(error instanceof QuorateError) || error.code !== "DEFINITION_BROKEN") throw error;
    const message = error.message.replace(/^the definition(?=:)/, () => what);
    throw new QuorateError(error.code, message, error.hint, { cause: error });
  }
}

/**
 * Throws QuorateError DEFINITION_BROKEN for an oversized definition. The node would refuse it too, but could not name
 * the file.
 */
export function refuseTooLarge(what: string, bytes: number): void {
  if (bytes <= DEFINITION_LIMIT_BYTES) return;
  const size = bytes < 1024 ** 2 ? `${Math.ceil(bytes / 1024)} KiB` : `${Math.ceil(bytes / 1024 ** 2)} MiB`;
  throw broken(`${what} has ${size}; a definition may have ${DEFINITION_LIMIT_BYTES / 1024} KiB at most.`);
}

function broken(message: string): QuorateError {
  return new QuorateError("DEFINITION_BROKEN", message, HINT);
}
