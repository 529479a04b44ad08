// `npm run package` builds the .deb and the .rpm into dist, for all architectures, each with its SBOM and checksums.
// Arguments select some of them: `npm run package -- deb amd64`. The same commit gives the same .deb, unless it bundles nats-server.
import { execFileSync } from "node:child_process";
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { requireKey, writeChecksums } from "./checksums.ts";
import { SBOM_FILE, summary } from "./contents.ts";
import { buildDeb, debName } from "./deb.ts";
import { ARCHITECTURES, type Architecture } from "./elf.ts";
import { NEWEST } from "./nats-server.ts";
import { nodeDirectory } from "./node-release.ts";
import { describeRelease } from "./release.ts";
import { buildRpm, rpmName } from "./rpm.ts";
import { DOC_DIRECTORY } from "./stage.ts";

const root = join(import.meta.dirname, "../..");
const target = join(root, "dist");
const FORMATS = { deb: { build: buildDeb, nameOf: debName }, rpm: { build: buildRpm, nameOf: rpmName } };
const USAGE =
  "usage: npm run package -- [deb] [rpm] [amd64] [arm64] [--sign KEY] [--node DIRECTORY] [--nats-server DIRECTORY|newest]";

function readArguments() {
  try {
    const { values, positionals } = parseArgs({
      options: { sign: { type: "string" }, node: { type: "string" }, "nats-server": { type: "string" } },
      allowPositionals: true,
    });
    const unknown = positionals.find((name) => !Object.hasOwn({ ...FORMATS, ...ARCHITECTURES }, name));
    if (unknown !== undefined) throw new Error(`quorate is not packed for "${unknown}".`);
    if (values.sign !== undefined) requireKey(values.sign);
    // npm runs this in the root of the checkout, wherever the command was typed.
    const typed = (path: string | undefined) =>
      path === undefined ? undefined : resolve(process.env["INIT_CWD"] ?? ".", path);
    const natsServer = values["nats-server"] === NEWEST ? NEWEST : typed(values["nats-server"]);
    return { names: positionals, key: values.sign, node: typed(values.node), natsServer };
  } catch (error) {
    process.stderr.write(`${(error as Error).message.trim()}\n${USAGE}\n`);
    return process.exit(64);
  }
}

const { names, key, node: suppliedNode, natsServer } = readArguments();

/** Returns the keys that were named, or else all. */
function chosen<Key extends string>(table: Record<Key, unknown>): Key[] {
  const all = Object.keys(table) as Key[];
  const named = all.filter((name) => names.includes(name));
  return named.length === 0 ? all : named;
}

async function make({ build, nameOf }: (typeof FORMATS)["deb"], architecture: Architecture): Promise<void> {
  const release = describeRelease(root);
  const name = nameOf(release.version, architecture);
  const directory = mkdtempSync(join(tmpdir(), "quorate-package-"));
  try {
    const node = suppliedNode ?? nodeDirectory(root, architecture);
    const tree = join(directory, "tree");
    const programs = await build(
      { root, tree, node, natsServer, architecture, release },
      join(directory, name),
    );
    const files = writeChecksums(
      join(directory, name),
      readFileSync(join(tree, DOC_DIRECTORY, SBOM_FILE)),
      key,
    );
    // Older packages are removed, so that `dist/quorate_*_amd64.deb` matches only the newest.
    for (const old of globSync(`${nameOf("*", architecture)}*`, { cwd: target })) rmSync(join(target, old));
    execFileSync("mv", [...files, target]);
    process.stdout.write(`dist/${name}\n`);
    process.stderr.write(`  with ${summary(programs)}; ${key === undefined ? "not signed" : "signed"}\n`);
  } catch (error) {
    process.exitCode = 1;
    process.stderr.write(`${name} was not made: ${(error as Error).message}\n`);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

mkdirSync(target, { recursive: true });
for (const format of chosen(FORMATS))
  for (const architecture of chosen(ARCHITECTURES)) await make(FORMATS[format], architecture);
