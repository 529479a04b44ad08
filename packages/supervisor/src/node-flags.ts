import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parseEnv } from "node:util";
import { QuorateError } from "@quorate/contracts";
import { LATE_FLAGS_VARIABLE } from "@quorate/runtime";

/** The arguments and environment with which Node.js runs a long-lived process. */
export interface NodeSettings {
  flags: string[];
  environment: Record<string, string>;
}

/**
 * Reads the settings for one kind of process from the installation at `root`. They are in a file because the launcher,
 * a shell script, needs them too. Throws QuorateError TOOL_MISSING.
 */
export function readNodeSettings(root: string, kind: "LEASE" | "BACKGROUND"): NodeSettings {
  const values = readValues(join(root, "deploy", "setup", "node-flags.env"));
  const malloc = Object.entries(values).filter(([name]) => name.startsWith("MALLOC_"));
  return {
    flags: ["--disable-warning=ExperimentalWarning", ...(values[`${kind}_FLAGS`]?.match(/\S+/g) ?? [])],
    environment: {
      ...Object.fromEntries(malloc.map(([name, value = ""]) => [name, value])),
      [LATE_FLAGS_VARIABLE]: values[`${kind}_LATE_FLAGS`] ?? "",
    },
  };
}

function readValues(file: string): NodeJS.Dict<string> {
  try {
    return parseEnv(readFileSync(file, "utf8"));
  } catch (error) {
    throw new QuorateError(
      "TOOL_MISSING",
      `${file} cannot be read: ${(error as Error).message}.`,
      "Install the package again.",
      { cause: error },
    );
  }
}
