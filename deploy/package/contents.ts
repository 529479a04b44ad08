// Lays out the programs of a package or of the image, with the notices and the SBOM that describe exactly those.
import { execFileSync } from "node:child_process";
import { chmodSync, cpSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { sha256 } from "./checksums.ts";
import type { Program } from "./component.ts";
import type { Architecture } from "./elf.ts";
import { copyright } from "./licences.ts";
import { natsServer } from "./nats-server.ts";
import { describeNode } from "./node-release.ts";
import { bundledPackages } from "./npm-packages.ts";
import type { Release } from "./release.ts";
import { sbom } from "./sbom.ts";

export const SBOM_FILE = "sbom.cdx.json";

export interface Contents {
  root: string;
  architecture: Architecture;
  release: Release;
  /** The directory of the unpacked Node release for this architecture. */
  node: string;
  /** `newest`, or a directory that the builder supplies. Without it, no nats-server is bundled. */
  natsServer?: string | undefined;
}

interface Target {
  /** This directory must not exist yet. */
  programs: string;
  documents: string;
  /** Whether to remove Node's debug symbols, which are a fifth of it. */
  strip?: boolean;
}

/** Returns the third-party programs that it has bundled. */
export function layOutContents(contents: Contents, { programs, documents, strip }: Target): Program[] {
  const { root, architecture, release } = contents;
  const node = describeNode(root, contents.node, architecture);
  const installed = new Map([[node, join(programs, "node")]]);
  mkdirSync(dirname(programs), { recursive: true });
  execFileSync(join(import.meta.dirname, "programs.sh"), [programs, node.file]);
  if (strip) execFileSync("strip", [join(programs, "node")]);
  if (contents.natsServer !== undefined) {
    const server = natsServer(root, contents.natsServer, architecture);
    const path = join(programs, "bin/nats-server");
    cpSync(server.file, path, { dereference: true });
    chmodSync(path, 0o755);
    installed.set(server, path);
  }
  const components = [...installed.keys(), ...bundledPackages(root)];
  const hashes = new Map([...installed].map(([program, path]) => [program, sha256(path)]));
  mkdirSync(documents, { recursive: true });
  writeFileSync(join(documents, "copyright"), copyright(components));
  writeFileSync(join(documents, SBOM_FILE), sbom(release, components, hashes));
  return [...installed.keys()];
}

/** Tells the builder what is bundled, such as `nodejs 26.15.1, nats-server 2.15.1`. */
export function summary(programs: readonly Program[]): string {
  return programs.map(({ name, version }) => `${name} ${version}`).join(", ");
}
