// Writes the files by which an administrator verifies a package. Each package has its own, so building one leaves
// those of the others valid.
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { basename } from "node:path";

export function sha256(file: string): string {
  return createHash("sha256").update(readFileSync(file)).digest("hex");
}

/** Writes FILE.cdx.json, FILE.sha256 for both, and with a key its signature FILE.sha256.asc. Returns them and FILE. */
export function writeChecksums(file: string, sbom: Uint8Array, key: string | undefined): string[] {
  // dnf checks only a signature inside the RPM.
  if (key !== undefined && file.endsWith(".rpm")) {
    const macros = ["__gpg /usr/bin/gpg", `_gpg_name ${key}`, "_gpg_digest_algo sha256"];
    run("rpmsign", ["--addsign", ...macros.flatMap((macro) => ["--define", macro]), file]);
  }
  const listed = [file, `${file}.cdx.json`];
  const sums = `${file}.sha256`;
  writeFileSync(`${file}.cdx.json`, sbom);
  writeFileSync(sums, listed.map((path) => `${sha256(path)}  ${basename(path)}\n`).join(""));
  if (key === undefined) return [...listed, sums];
  writeFileSync(`${sums}.asc`, signature(key, readFileSync(sums)));
  return [...listed, sums, `${sums}.asc`];
}

/** Signs once before anything is built, which also lets gpg's agent ask for the passphrase at the start. */
export function requireKey(key: string): void {
  try {
    signature(key, Buffer.alloc(0));
  } catch (error) {
    throw new Error(
      `--sign: cannot sign with "${key}". \`gpg --list-secret-keys\` lists your keys.\n${(error as Error).message}`,
      { cause: error },
    );
  }
}

function signature(key: string, input: Uint8Array): Buffer {
  return run("gpg", ["--batch", "--local-user", key, "--armor", "--detach-sign"], input);
}

function run(program: string, args: readonly string[], input?: Uint8Array): Buffer {
  return execFileSync(program, args, { stdio: "pipe", ...(input && { input }) });
}
