// Writes docs/reference/configuration.md from the reference table. With --check it only tests whether the file is up to
// date.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { renderReference } from "./reference/markdown.ts";

const file = join(import.meta.dirname, "../../../docs/reference/configuration.md");
const wanted = renderReference();

function current(): string | undefined {
  try {
    return readFileSync(file, "utf8");
  } catch {
    return undefined;
  }
}

if (!process.argv.includes("--check")) writeFileSync(file, wanted);
else if (current() !== wanted) process.exitCode = 1;
