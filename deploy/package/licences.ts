import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** Finds the npm packages in the bundles from their source maps. Returns each package's directory by its name. */
function bundled(bundles: readonly string[]): Map<string, string> {
  const directories = new Map<string, string>();
  for (const bundle of bundles) {
    const { sources } = JSON.parse(readFileSync(`${bundle}.map`, "utf8")) as { sources: string[] };
    for (const source of sources) {
      const [, directory, name] = /^(.*\/node_modules\/((?:@[^/]+\/)?[^/]+))\//.exec(source) ?? [];
      if (directory !== undefined && name !== undefined)
        directories.set(name, join(dirname(bundle), directory));
    }
  }
  return new Map([...directories].sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** Generates Debian's `copyright` file, with Quorate's notice and the licences of Node and all bundled packages. */
export function copyright(bundles: readonly string[], node: string): string {
  const parts = [...bundled(bundles)].map(([name, directory]) => ({
    name,
    text: name === "@novnc/novnc" ? noVncLicences(directory) : licenceIn(directory),
  }));
  return [
    "Quorate, high availability for virtual-machine hosts.",
    "Copyright 2026 the maintainers of Quorate. All rights reserved.",
    "",
    "The package contains, each under its own licence as follows:",
    ...["Node.js (/usr/lib/quorate/node)", ...parts.map(({ name }) => name)].map((name) => `  ${name}`),
    ...parts.map(({ name, text }) => `\n==== ${name} ====\n\n${text.trim()}`),
    `\n==== Node.js ====\n\n${licenceIn(node).trim()}`,
    "",
  ].join("\n");
}

/** noVNC's licence file only refers to the texts, and the MPL asks that recipients be told where the source is. */
function noVncLicences(directory: string): string {
  const read = (file: string) => readFileSync(join(directory, file), "utf8");
  const { name, version } = JSON.parse(read("package.json")) as { name: string; version: string };
  const des = read("core/crypto/des.js");
  return [
    `novnc.js is built from the unchanged source at https://www.npmjs.com/package/${name}/v/${version}\n`,
    ...["LICENSE.txt", "AUTHORS", "docs/LICENSE.MPL-2.0", "vendor/pako/LICENSE"].map(read),
    des.slice(0, des.indexOf("*/") + 2),
  ].join("\n");
}

function licenceIn(directory: string): string {
  const file = readdirSync(directory).find((name) => /^licen[cs]e/i.test(name));
  if (file !== undefined) return readFileSync(join(directory, file), "utf8");
  const { license } = JSON.parse(readFileSync(join(directory, "package.json"), "utf8")) as {
    license?: string;
  };
  return `License: ${license}`;
}
