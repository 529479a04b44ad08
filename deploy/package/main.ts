// `npm run package` builds dist/quorate_VERSION_ARCH.deb for Debian 12 and 13, for all architectures or the named ones
// (`npm run package -- amd64`). dpkg-deb packs a plain file tree, and the same commit gives the same bytes.
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ARCHITECTURES, type Architecture, nodeDirectory } from "./node-release.ts";
import { describeRelease } from "./release.ts";
import { stage } from "./stage.ts";

const root = join(import.meta.dirname, "../..");
const target = join(root, "dist");

function wanted(names: readonly string[]): readonly Architecture[] {
  const known = Object.keys(ARCHITECTURES) as Architecture[];
  const unknown = names.filter((name) => !known.some((one) => one === name));
  if (unknown.length > 0) {
    process.stderr.write(`quorate is not packed for "${unknown[0]}". There are: ${known.join(", ")}\n`);
    process.exit(64);
  }
  return names.length === 0 ? known : known.filter((one) => names.includes(one));
}

const release = describeRelease(root);
const chosen = wanted(process.argv.slice(2));
mkdirSync(target, { recursive: true });
for (const architecture of chosen) {
  const directory = mkdtempSync(join(tmpdir(), "quorate-package-"));
  try {
    const node = nodeDirectory(root, architecture);
    const tree = join(directory, "tree");
    await stage({ root, tree, node, architecture, release });
    const name = `quorate_${release.version}_${architecture}.deb`;
    // xz would save a sixth of the size but take ten times as long.
    execFileSync(
      "dpkg-deb",
      ["--root-owner-group", "-Zgzip", "-z6", "--build", tree, join(directory, name)],
      {
        env: { ...process.env, SOURCE_DATE_EPOCH: String(release.epoch) },
        stdio: ["ignore", "ignore", "inherit"],
      },
    );
    // Older packages are removed, so that `dist/quorate_*_amd64.deb` matches only the newest.
    for (const old of readdirSync(target)) {
      if (old.startsWith("quorate_") && old.endsWith(`_${architecture}.deb`)) rmSync(join(target, old));
    }
    execFileSync("mv", [join(directory, name), target]);
    process.stdout.write(`dist/${name}\n`);
  } catch (error) {
    process.exitCode = 1;
    process.stderr.write(`quorate for ${architecture} was not made: ${(error as Error).message}\n`);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}
