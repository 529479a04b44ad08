import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, vi } from "vitest";
import { writeChecksums } from "../checksums.ts";
import { built, expectDescribed, scratch, shell, throwAwayKey } from "./inspect.ts";

const PATTERN = "quorate-*.x86_64.rpm";

describe.runIf(process.arch === "x64")("the RPM", () => {
  it("names nats-server and each Go library in it, with their notices", () => {
    const tree = scratch();
    shell(`rpm2archive - < ${built(PATTERN)} | tar -xz`, tree);
    const { listed, notices } = expectDescribed(built(PATTERN), tree);
    const server = "usr/lib/quorate/bin/nats-server";
    const version = shell(`${server} --version`, tree).replace("nats-server: v", "");
    const provides = shell(`rpm --query --package --provides ${built(PATTERN)}`, tree);
    expect(provides).toContain(`bundled(nats-server) = ${version}\n`);
    expect(provides).toMatch(/^bundled\(nodejs\) = \d+\.\d+\.\d+$/m);

    // The program has the path of each source file. Go's own library has copies of some modules, under vendor/.
    const paths = shell(
      `tr '\\0' '\\n' < ${server} | grep -aE '^[a-z.]+\\.(com|org)/[a-z0-9/_-]+\\.go$'`,
      tree,
    );
    const modules = listed.filter(({ purl }) => purl.startsWith("pkg:golang/"));
    const prefixes = modules.map(({ purl }) => purl.replaceAll(/^pkg:golang\/|(\/v\d+)?@.*/g, ""));
    expect(paths.split("\n").filter((path) => !prefixes.some((one) => path.startsWith(`${one}/`)))).toEqual(
      [],
    );
    expect(prefixes).toContain("stdlib");
    for (const module of modules) expect(notices).toContain(`==== ${module.name} ${module.version} ====`);
  });

  it("carries a signature that rpm verifies, and is still read by a host without the key", ({
    onTestFinished,
  }) => {
    const directory = scratch();
    const file = join(directory, "quorate.rpm");
    copyFileSync(built(PATTERN), file);
    vi.stubEnv("GNUPGHOME", throwAwayKey("builder")["GNUPGHOME"]);
    onTestFinished(() => void vi.unstubAllEnvs());
    writeChecksums(file, Buffer.from("{}"), "builder");
    const rpm = `rpm --dbpath ${directory}/db`;
    shell(`sha256sum -c quorate.rpm.sha256; ${rpm} --checksig --nosignature quorate.rpm`, directory);
    expect(shell(`${rpm} --query --package --queryformat '%{NAME}' quorate.rpm`, directory)).toBe("quorate");
    shell(`gpg --armor --export builder > builder.asc; ${rpm} --import builder.asc`, directory);
    expect(shell(`${rpm} --checksig quorate.rpm`, directory)).toBe("quorate.rpm: digests signatures OK");
  });
});
