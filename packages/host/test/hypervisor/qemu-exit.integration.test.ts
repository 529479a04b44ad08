import { spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory } from "@quorate/testing";
import { expect, it } from "vitest";
import { qemuPidOf, untilExiting } from "../../src/hypervisor/qemu-exit.ts";

it("follows only a QEMU, until it exits", async () => {
  const directory = temporaryDirectory();
  const program = join(directory, "qemu-system-x86_64");
  copyFileSync("/bin/sh", program);
  const qemu = spawn(program);
  await once(qemu, "spawn");
  const pid = qemu.pid ?? 0;
  writeFileSync(join(directory, "vm1.pid"), String(pid));
  writeFileSync(join(directory, "vm2.pid"), String(process.pid));
  expect(["vm1", "vm2", "vm3"].map((name) => qemuPidOf(directory, name))).toEqual([pid, null, null]);

  await expect(untilExiting(pid, AbortSignal.abort())).rejects.toThrow("aborted");
  const exiting = untilExiting(pid, new AbortController().signal);
  qemu.stdin.end();
  await expect(exiting).resolves.toBeUndefined();
});
