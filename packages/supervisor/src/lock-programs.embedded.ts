/** The text of this package's Perl program; deploy/build/embed.ts puts it into the bundles. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

export const LOCK_PROGRAMS_SOURCE = readFileSync(join(import.meta.dirname, "lock-programs.pl"), "utf8");
