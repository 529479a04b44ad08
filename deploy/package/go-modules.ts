import { type Component, purl } from "./component.ts";

export const NATS_MODULE = "github.com/nats-io/nats-server/v2";
/** Go's vulnerability database has this name for the runtime and the standard library. */
export const GO_LIBRARY = "stdlib";

/** `version` has no leading `v`. */
export function goModule(name: string, version: string): Component {
  return { name, version, purl: purl("golang", name, name === GO_LIBRARY ? version : `v${version}`) };
}

const BUILD_INFO = Buffer.from("\xff Go buildinf:", "latin1");
const HEADER_BYTES = 32;

/**
 * Reads what `go version -m` prints: the main module, and the libraries that are linked in. `main` is undefined if Go
 * built it without modules, as Debian does.
 */
export function readGoModules(program: Buffer): { main: Component | undefined; parts: Component[] } {
  let start = program.indexOf(BUILD_INFO);
  while (start > 0 && start % 16 !== 0) start = program.indexOf(BUILD_INFO, start + 1);
  if (start < 0) return { main: undefined, parts: [] };
  // Two strings follow the header, each after its length as a varint.
  let offset = start + HEADER_BYTES;
  const nextString = () => {
    let length = 0;
    for (let shift = 0, byte = 0x80; byte >= 0x80; shift += 7) {
      byte = program.readUInt8(offset++);
      length |= (byte & 0x7f) << shift;
    }
    offset += length;
    return program.toString("latin1", offset - length, offset);
  };
  const parts = [goModule(GO_LIBRARY, nextString().replace(/^go(\S+).*/, "$1"))];
  let main: Component | undefined;
  for (const [, kind, name = "", version = ""] of nextString().matchAll(/^(mod|dep|=>)\t(\S+)\tv?(\S+)/gm)) {
    // The line `=>` names what replaced the module before it.
    if (kind === "=>") parts.pop();
    if (kind === "mod") main = goModule(name, version);
    else parts.push(goModule(name, version));
  }
  return { main, parts };
}
