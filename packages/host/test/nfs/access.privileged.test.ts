/** access.sh on a local file system, which stands in for the VM's own mount. */
import { chmodSync, mkdirSync, mkdtempSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, it } from "vitest";
import { DEBIAN_LIBVIRT_USER, vmUser } from "../../src/definition/vm-number.ts";
import { HostShell } from "../../src/storage/nfs/host-shell.ts";
import { Access } from "../../src/storage/nfs/images.ts";
import { monotonicNowUs } from "../../src/tools/host-context.ts";

const root = mkdtempSync(join(tmpdir(), "quorate-access-"));
afterAll(() => rmSync(root, { recursive: true }));

it("refuses to let a VM write through a symbolic link that leaves its own mount", async () => {
  const [own, other, user] = [join(root, "7"), join(root, "70"), vmUser(7)];
  chmodSync(root, 0o755);
  for (const directory of [own, other]) {
    mkdirSync(directory, { mode: 0o755 });
    writeFileSync(join(directory, "disk"), "", { mode: 0o644 });
  }
  symlinkSync(other, join(own, "backup"));
  symlinkSync("disk", join(own, "current"));
  const shell = new HostShell({ nowUs: monotonicNowUs });
  const exitCodeOf = async (file: string, access: string) =>
    (
      await shell.attempt(
        "access",
        ["start", join(own, file), access, user, "3", DEBIAN_LIBVIRT_USER, own],
        20_000,
      )
    ).exitCode;

  expect(await exitCodeOf("backup/disk", "rw")).toBe(Access.leavesMount);
  expect(statSync(join(other, "disk")).uid).toBe(0);
  expect([await exitCodeOf("backup/disk", "r"), await exitCodeOf("current", "rw")]).toEqual([0, 0]);
});
