// Runs shellcheck on every shell script in the checkout, and compiles every Perl file with warnings enabled.
import { spawnSync } from "node:child_process";
import { existsSync, globSync, readFileSync } from "node:fs";
import { dirname, extname, join, relative } from "node:path";

const root = dirname(dirname(import.meta.dirname));
const UNTRACKED = new Set(["node_modules", "dist", "coverage"]);

const read = (file: string) => readFileSync(join(root, file), "utf8");

function isShell(file: string): boolean {
  return extname(file) === ".sh" || (extname(file) === "" && /^#!.*\b(?:ba|da)?sh\n/.test(read(file)));
}

/** Returns Perl's errors and warnings. A file beside a prelude.pl is compiled after it, because that is how it runs. */
function perlFindings(file: string): string {
  const prelude = join(dirname(file), "prelude.pl");
  const hasPrelude = file !== prelude && existsSync(join(root, prelude));
  const { stderr, error } = spawnSync("perl", ["-wc", hasPrelude ? "-" : file], {
    cwd: root,
    encoding: "utf8",
    ...(hasPrelude && { input: `${read(prelude)}# line 1 "${file}"\n${read(file)}` }),
  });
  if (error !== undefined) throw error;
  // A warning does not change the exit code.
  return stderr.replace(/^.* syntax OK\n/m, "");
}

const files = globSync("{.ci,deploy,packages,services}/**", {
  cwd: root,
  withFileTypes: true,
  exclude: (entry) => UNTRACKED.has(entry.name),
})
  .filter((entry) => entry.isFile())
  .map((entry) => relative(root, join(entry.parentPath, entry.name)))
  .sort();
const shellFiles = files.filter(isShell);
const perlFiles = files.filter((file) => [".pl", ".pm"].includes(extname(file)));

const shellcheck = spawnSync("shellcheck", ["--source-path=SCRIPTDIR", ...shellFiles], {
  cwd: root,
  stdio: "inherit",
});
if (shellcheck.error !== undefined) throw shellcheck.error;
const findings = perlFiles.map(perlFindings).join("");
process.stdout.write(`${findings}Checked ${shellFiles.length} shell and ${perlFiles.length} Perl files.\n`);
if (shellcheck.status !== 0 || findings !== "") process.exitCode = 1;
