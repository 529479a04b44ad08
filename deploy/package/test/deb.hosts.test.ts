import { copyFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, vi } from "vitest";
import { writeChecksums } from "../checksums.ts";
import { OWN_ARCHITECTURE } from "../elf.ts";
import { built, expectDescribed, ROOT, scratch, shell, throwAwayKey } from "./inspect.ts";

const PATTERN = `quorate_*_${OWN_ARCHITECTURE}.deb`;

it("the .deb's checksums, SBOM and notices describe what it contains", () => {
  const tree = scratch();
  shell(`dpkg-deb --extract ${built(PATTERN)} .`, tree);
  const { listed } = expectDescribed(built(PATTERN), tree);
  expect(listed.filter(({ purl }) => purl.startsWith("pkg:golang/"))).toEqual([]);
  expect(shell(`dpkg-deb --field ${built(PATTERN)} Depends`, tree)).toContain("nats-server");
});

it("the manual's commands accept a signed package, and refuse a changed one or another key", ({
  onTestFinished,
}) => {
  const manual = readFileSync(join(ROOT, "docs/manual/install.md"), "utf8");
  const verify = /## Verify a package\n[^]*?```sh\n([^]*?)```/.exec(manual)?.[1] ?? "";
  const directory = scratch();
  const file = join(directory, "quorate_1_amd64.deb");
  const builder = throwAwayKey("builder");
  vi.stubEnv("GNUPGHOME", builder["GNUPGHOME"]);
  onTestFinished(() => void vi.unstubAllEnvs());
  copyFileSync(join(ROOT, "README.md"), file);
  writeChecksums(file, Buffer.from("{}"), "builder");
  shell("gpg --export builder > builder.gpg", directory, builder);
  expect(shell(verify, directory)).toContain("quorate_1_amd64.deb: OK");

  shell(`echo >> ${file}`, directory);
  expect(() => shell(verify, directory)).toThrow("did NOT match");
  shell(`sha256sum *.deb *.json > ${file}.sha256`, directory);
  expect(() => shell(verify, directory)).toThrow("BAD signature");
  vi.stubEnv("GNUPGHOME", throwAwayKey("other")["GNUPGHOME"]);
  writeChecksums(file, Buffer.from("{}"), "other");
  expect(() => shell(verify, directory)).toThrow("No public key");
});

it("a key that cannot sign is refused before anything is built", () => {
  const before = shell("ls -il dist", ROOT);
  const command = `${process.execPath} deploy/package/main.ts deb --sign nobody`;
  expect(() => shell(command, ROOT, { GNUPGHOME: scratch() })).toThrow("gpg --list-secret-keys");
  expect(shell("ls -il dist", ROOT)).toBe(before);
});
