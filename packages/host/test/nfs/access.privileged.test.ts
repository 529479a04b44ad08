/** access.sh on a local file system, which stands in for the VM's own mount. */
import { spawnSync } from "node:child_process";
import {
  chmodSync,
  chownSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, it, vi } from "vitest";
import { readDefinition } from "../../src/definition/read-definition.ts";
import { followDisks } from "../../src/definition/running-disks.ts";
import { DEBIAN_LIBVIRT_USER, VM_USER_FIRST, VM_USER_LAST, vmUser } from "../../src/definition/vm-number.ts";
import { HostStorage } from "../../src/storage/host-storage.ts";
import { HostShell } from "../../src/storage/nfs/host-shell.ts";
import { Access } from "../../src/storage/nfs/images.ts";
import { createNfsDriver } from "../../src/storage/nfs/nfs-driver.ts";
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

/** On Ubuntu this is libvirt's group too. */
const KVM = 993;

/** The computer that runs the test need not have that group. */
function shellWithKvm(): HostShell {
  const groups = join(root, "group");
  writeFileSync(groups, `kvm:x:${KVM}:\n`, { mode: 0o644 });
  const commandPrefix = [
    "unshare",
    "--mount",
    "sh",
    "-ec",
    'mount --bind "$0" /etc/group; exec "$@"',
    groups,
  ];
  return new HostShell({ nowUs: monotonicNowUs, commandPrefix });
}

function imageOfKvm(name: string, owner: number, mode: number): string {
  const file = join(root, name);
  writeFileSync(file, "data");
  chownSync(file, owner, KVM);
  chmodSync(file, mode);
  chmodSync(root, 0o755);
  return file;
}

const canOpen = (user: number, file: string) =>
  spawnSync("setpriv", [`--reuid=${user}`, `--regid=${KVM}`, "--clear-groups", "cat", file]).status === 0;

it("closes an adopted image to the other VMs once its guest has arrived", async () => {
  const [user, shell] = [vmUser(7), shellWithKvm()];
  const file = imageOfKvm("adopted", DEBIAN_LIBVIRT_USER, 0o600);
  const foreign = imageOfKvm("foreign", DEBIAN_LIBVIRT_USER, 0o660);
  const whoCanOpen = () => [user, DEBIAN_LIBVIRT_USER, vmUser(8)].map((each) => canOpen(each, file));
  // A local file takes no ACL of NFS 4.
  await shell.run("access", ["migration", file, "rw", user, "4.2", KVM, root]);
  expect(whoCanOpen()).toEqual([true, true, true]);
  await shell.run("ungroup", [user, KVM, file, foreign]);
  expect(whoCanOpen()).toEqual([true, false, false]);
  expect(statSync(foreign).gid).toBe(KVM);
});

it("refuses another VM's disk as a backing image, even if the group kvm may open it", async () => {
  const file = imageOfKvm("of-other", vmUser(8), 0o660);
  const values = ["start", file, "r", vmUser(7), "4.2", KVM, root, VM_USER_FIRST, VM_USER_LAST];
  const { exitCode } = await shellWithKvm().attempt("access", values, 20_000);
  expect(exitCode).toBe(Access.otherVm);
});

it.each([
  ["out of the export", "local", "local"],
  ["within the export", "export/overlays", "shared-mount"],
])("records an overlay behind a link %s by its real path", async (_, directory, kind) => {
  const [mount, real] = [join(root, "export"), join(root, directory)];
  for (const each of [mount, real]) mkdirSync(each, { recursive: true });
  symlinkSync(real, join(mount, kind));
  const domainOf = (disk: string) => `<domain type='qemu'><name>web</name><memory>65536</memory>
<uuid>6e0b1c52-7a44-4d0e-9d57-0c3f1a2b3c4d</uuid><metadata><q:storage xmlns:q='urn:quorate:storage:1'>
<q:nfs path='${mount}' address='10.0.9.1' port='2049' directory='/vms' version='3'/></q:storage></metadata>
<devices><disk type='file'><driver type='qcow2'/>${disk}<target dev='vda'/></disk></devices></domain>`;
  const base = `<source file='${mount}/base'/>`;
  const xml = domainOf(base);
  const live = domainOf(
    `<source file='${mount}/${kind}/o'/><backingStore type='file'>${base}</backingStore>`,
  );
  const probe = { check: () => Promise.reject(new Error("no server")), close: () => Promise.resolve() };
  const driver = createNfsDriver({ host: { nowUs: monotonicNowUs }, probe }, join(root, "state"));
  const storage = new HostStorage(new Map([["nfs", driver]]));
  const follow = async (ran: string) =>
    followDisks(ran, await storage.withRealPaths({ vm: "web", xml: ran }, live), ran) ?? ran;
  const resolved = await follow(xml);
  expect(readDefinition(resolved, "web").disks).toMatchObject([{ source: `${real}/o`, kind }]);

  // A mount that answers too late gives no paths.
  const beSlow = () => vi.spyOn(driver, "realPaths").mockResolvedValueOnce(new Map());
  beSlow();
  expect.soft(await follow(resolved)).toBe(resolved);
  await storage.withRealPaths({ vm: "web", xml }, xml);
  beSlow();
  const missed = await follow(xml);
  expect(missed).not.toBe(resolved);
  expect(readDefinition(await follow(missed), "web").disks).toMatchObject([{ source: `${real}/o`, kind }]);
});
