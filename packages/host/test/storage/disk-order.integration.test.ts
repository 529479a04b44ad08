import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory } from "@quorate/testing";
import { expect, it, onTestFinished } from "vitest";
import { DRBD_SCRIPT } from "../../src/storage/replicated/drbd.embedded.ts";

it("has systemd detach replicated disks before it unmounts their images and their metadata", () => {
  const root = temporaryDirectory();
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const directory of ["bin", "run/1", "state/1", "data disk"])
    mkdirSync(join(root, directory), { recursive: true });
  for (const tool of ["systemctl", "systemd-run"])
    writeFileSync(join(root, "bin", tool), `#!/bin/sh\nprintf '%s\\n' "$@" >> ${root}/${tool}\n`, {
      mode: 0o755,
    });
  writeFileSync(join(root, "systemd-run"), "");
  for (const [file, link] of [
    ["data disk/a.raw", "run/1/0.image"],
    ["state/1/0.meta", "run/1/0.meta"],
  ] as const) {
    writeFileSync(join(root, file), "");
    symlinkSync(join(root, file), join(root, link));
  }
  execFileSync(
    "sh",
    ["-euc", DRBD_SCRIPT, "drbd", `${root}/run`, `${root}/state`, root, "me", "take-over", ""],
    {
      env: { PATH: `${root}/bin:/usr/bin:/bin` },
    },
  );
  expect(readFileSync(join(root, "systemd-run"), "utf8").split("\n")).toEqual(
    expect.arrayContaining([
      "--property=Before=quorate-disks.service",
      `--property=WorkingDirectory=${root}/data disk`,
      `--property=WorkingDirectory=${root}/state`,
    ]),
  );
});
