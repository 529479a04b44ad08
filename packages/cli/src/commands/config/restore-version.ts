import {
  locateNode,
  parseConfiguration,
  readVersions,
  type VersionLine,
  versionList,
  versionText,
} from "@quorate/queries";
import { QuorateError } from "@quorate/contracts";
import type { NamingOutput } from "../../naming-output.ts";
import type { CommandResult } from "../../output.ts";
import { replaceConfiguration, type ReplaceOptions } from "./replace.ts";
import { restorable } from "./revocations.ts";

const ALL_VERSIONS = 1000;

/** Commits the content of an earlier revision as the next one. Throws QuorateError NOTHING_KNOWN. */
export async function restoreVersion(
  options: ReplaceOptions,
  wanted: string,
  output: NamingOutput,
): Promise<CommandResult> {
  const { stateDir } = locateNode(options);
  const { ref, doubt } = findVersion(versionList(readVersions(stateDir, ALL_VERSIONS)), wanted);
  const text = versionText(stateDir, ref.digest);
  if (text === null || doubt === "never committed") {
    const why = text === null ? "is no longer there" : "was never committed";
    const hint = "Choose another: quorate config log";
    throw new QuorateError(
      "NOTHING_KNOWN",
      `Version ${ref.version} (${ref.digest.slice(0, 12)}) ${why}.`,
      hint,
    );
  }
  const message = `The operator restored version ${ref.version} (${ref.digest.slice(0, 12)}).`;
  const name = `version ${ref.version}`;
  const earlier = parseConfiguration(text, name);
  const reason = { code: "operator_restore", message } as const;
  return replaceConfiguration(
    options,
    { kind: "restore", name, reason, replace: (running) => restorable(earlier, running) },
    output,
  );
}

/**
 * Finds a revision by number or digest prefix. After a partition two may share a number; the newest committed one is
 * preferred.
 */
export function findVersion(versions: readonly VersionLine[], wanted: string): VersionLine {
  const isNumber = /^\d{1,9}$/.test(wanted);
  const found = versions.filter(({ ref }) =>
    isNumber
      ? ref.version === Number(wanted)
      : wanted.length >= 6 && ref.digest.startsWith(wanted.toLowerCase()),
  );
  const [first] = found.filter(({ doubt }) => doubt !== "never committed").concat(found);
  if (first !== undefined) return first;
  throw new QuorateError(
    "NOTHING_KNOWN",
    `This node has no version ${wanted}.`,
    "`quorate config log` lists those it has, with number and digest.",
  );
}
