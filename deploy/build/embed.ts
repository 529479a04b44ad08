// Embeds files in the bundles, so that a running program does not depend on files that an upgrade replaces. A module
// named *.embedded.ts reads files when it is loaded, and exports only JSON values. Node's own text imports would need an
// experimental flag in every process that runs the source.
import { pathToFileURL } from "node:url";
import type { Plugin } from "rolldown";

/** Runs each such module at build time, and replaces it with the values that it exports. */
export const embed: Plugin = {
  name: "embed",
  async load(id) {
    if (!id.endsWith(".embedded.ts")) return null;
    const values = (await import(pathToFileURL(id).href)) as Record<string, unknown>;
    return Object.entries(values)
      .map(([name, value]) => `export const ${name} = ${JSON.stringify(value)};`)
      .join("\n");
  },
};
