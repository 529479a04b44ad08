/** The text of this kind's shell program; deploy/build/embed.ts puts it into the bundles. It runs under `sh -eu`. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

export const DRBD_SCRIPT = readFileSync(join(import.meta.dirname, "drbd.sh"), "utf8");
