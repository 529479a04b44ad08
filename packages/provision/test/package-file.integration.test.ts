import { spawnSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { readPackage } from "../src/ssh/package-file.ts";
import { mentioning, temporaryDirectory } from "@quorate/testing";

const CONTROL = `Package: quorate
Version: 1.2+3
Architecture: arm64
Features: one two
Maintainer: nobody <nobody@noreply.invalid>
Description: for a test
`;

test("reads a package's version and architecture, compressed or not, and refuses other files", () => {
  const directory = temporaryDirectory();
  const pack = (control: string, packing: string) => {
    const tree = join(directory, "tree");
    mkdirSync(join(tree, "DEBIAN"), { recursive: true });
    writeFileSync(join(tree, "DEBIAN/control"), control);
    const file = join(directory, `${packing}.deb`);
    const { status, stderr } = spawnSync("dpkg-deb", [`-Z${packing}`, "--build", tree, file]);
    expect(status, String(stderr)).toBe(0);
    return file;
  };
  for (const packing of ["gzip", "none"]) {
    const file = pack(CONTROL, packing);
    expect(readPackage(file)).toEqual({
      file,
      format: "deb",
      version: "1.2+3",
      architecture: "arm64",
      features: ["one", "two"],
    });
  }
  const foreign = pack(CONTROL.replace("quorate", "corosync"), "gzip");
  expect(() => readPackage(foreign)).toThrow(mentioning(foreign, "not", "package"));
  expect(() => readPackage(import.meta.filename)).toThrow(mentioning(import.meta.filename, "not", "package"));
  expect(() => readPackage(join(directory, "none"))).toThrow(mentioning("no", join(directory, "none")));
});
