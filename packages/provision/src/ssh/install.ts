/** Chooses and sends Quorate's Debian package to the hosts that need it. */
import { createReadStream, globSync } from "node:fs";
import { QuorateError } from "@quorate/contracts";
import type { HostFacts } from "../plan/inspect/facts.ts";
import { type PackageFile, readPackage } from "./package-file.ts";
import type { HostShell, ShellResult } from "./ssh.ts";

/**
 * Returns the package for each architecture. A directory in `files` stands for the packages in it. Throws QuorateError
 * USAGE if one is missing, so that the command fails before it changes anything.
 */
export function choosePackages(
  files: readonly string[],
  architectures: ReadonlySet<string>,
): Map<string, PackageFile> {
  const found = files
    .flatMap((file) => (file.endsWith(".deb") ? [file] : globSync(`${file}/quorate_*.deb`)))
    .map(readPackage);
  return new Map(
    [...architectures].map((architecture) => {
      const fitting = found.find((each) => each.architecture === architecture);
      if (fitting !== undefined) return [architecture, fitting];
      throw new QuorateError(
        "USAGE",
        `Hosts with the architecture ${architecture} need Quorate, but no package for them was named.`,
        "Add --package FILE. In a checkout `npm run package` creates it: dist/quorate_VERSION_ARCH.deb",
      );
    }),
  );
}

/** Runs a script with the package for the host's architecture as its standard input. */
export async function sendPackage(
  shell: HostShell,
  script: string,
  facts: HostFacts | undefined,
  packages: ReadonlyMap<string, PackageFile>,
): Promise<ShellResult> {
  const chosen = packages.get(facts?.architecture ?? "");
  if (chosen === undefined) throw new Error(`no package was chosen for ${shell.name}`);
  return await shell.run(script, createReadStream(chosen.file));
}
