/** The text of a shell program; deploy/build/embed.ts puts it into the bundles. It runs under `sh -eu`. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

export const COPY_DATA_SCRIPT = readFileSync(join(import.meta.dirname, "copy-data.sh"), "utf8");
