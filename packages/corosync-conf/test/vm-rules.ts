import { invariant, type VmsConfig } from "@quorate/contracts";
import { type ReadConfig, readClusterConfig, refusalError } from "../src/index.ts";

const NODES = ["alpha", "beta", "gamma"]
  .map((name, index) => `node {\nnodeid: ${index + 1}\nname: ${name}\nring0_addr: 10.0.0.${index + 1}\n}\n`)
  .join("");

/** A file of three nodes, in which the parts start in line 19. */
export function machines(...parts: string[]): string {
  return `nodelist {\n${NODES}}\nmachines {\n${parts.join("")}}\n`;
}

export function vm(name: string, ...lines: string[]): string {
  return ["vm {", `name: ${name}`, ...lines, "}\n"].join("\n");
}

export function group(placement: string, members: string, ...lines: string[]): string {
  return ["group {", `placement: ${placement}`, `members: ${members}`, ...lines, "}\n"].join("\n");
}

export function read(text: string): ReadConfig {
  const result = readClusterConfig(text, "f");
  if (!result.ok) throw refusalError(result);
  return result;
}

export function machinesOf(text: string): VmsConfig {
  const found = read(text).config.machines;
  invariant(found !== undefined, "the file has a section machines");
  return found;
}
