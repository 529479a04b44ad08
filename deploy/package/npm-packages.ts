// Finds the npm packages that are in the bundles. The lock file would also list tools, and what the bundler left out.
import { globSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { type Component, purl } from "./component.ts";

const NOVNC = "@novnc/novnc";

/** Reads the source maps of the bundles. A package is listed once for each of its versions. */
export function bundledPackages(root: string): Component[] {
  // The bundler adds its own helper functions, which no source map names.
  const directories = new Set([join(root, "node_modules/rolldown")]);
  for (const bundle of globSync("{packages/cli,packages/console,services/*}/dist/*.js", { cwd: root })) {
    const { sources } = JSON.parse(readFileSync(join(root, `${bundle}.map`), "utf8")) as {
      sources: string[];
    };
    for (const source of sources) {
      const directory = /^(.*\/node_modules\/(?:@[^/]+\/)?[^/]+)\//.exec(source)?.[1];
      if (directory !== undefined) directories.add(join(root, dirname(bundle), directory));
    }
  }
  const packages = new Map([...directories].map(describe).map((found) => [found.purl, found]));
  return [...packages.values()].sort((a, b) => (a.purl < b.purl ? -1 : 1));
}

function describe(directory: string): Component {
  const read = (file: string) => readFileSync(join(directory, file), "utf8");
  const { name, version, license } = JSON.parse(read("package.json")) as {
    name: string;
    version: string;
    license: string;
  };
  const component = { name, version, purl: purl("npm", name, version), licence: license };
  if (name === NOVNC) return { ...component, ...noVnc(version, read) };
  const files = readdirSync(directory).filter((file) => /^(licen[cs]e|notice|copying)/i.test(file));
  return {
    ...component,
    notice: files.sort().map(read).join("\n") || `License: ${license}. The package has no licence file.`,
  };
}

/** noVNC's licence file only refers to the texts, and the MPL asks that recipients be told where the source is. */
function noVnc(version: string, read: (file: string) => string): Pick<Component, "notice" | "parts"> {
  const des = read("core/crypto/des.js");
  const notice = [
    `novnc.js is built from the unchanged source at https://www.npmjs.com/package/${NOVNC}/v/${version}\n`,
    ...["LICENSE.txt", "AUTHORS", "docs/LICENSE.MPL-2.0"].map(read),
    des.slice(0, des.indexOf("*/") + 2),
  ].join("\n");
  // noVNC has its own fork of pako, which states no version.
  const pako = {
    name: "pako, noVNC's fork",
    version,
    purl: `${purl("npm", NOVNC, version)}#vendor/pako`,
    licence: "MIT",
    notice: read("vendor/pako/LICENSE"),
  };
  return { notice, parts: [pako] };
}
