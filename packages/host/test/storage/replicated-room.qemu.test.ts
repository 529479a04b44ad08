/** The room that replicated disks need, with real images and loop devices. A loop device stands for DRBD's. */
import { mkdtempSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { vmUser } from "../../src/definition/vm-number.ts";
import { freeLeakedClusters } from "../../src/storage/replicated/leaked-clusters.ts";
import { freeBytesIn, replicatedSizeOf } from "../../src/storage/replicated/survey.ts";
import { monotonicNowUs } from "../../src/tools/host-context.ts";
import { runTool, runToolOrThrow } from "../../src/tools/run-tool.ts";

const NUMBER = 7;
const MIB = 1024 ** 2;
const host = { nowUs: monotonicNowUs };
const TIMEOUT = { timeoutMs: 120_000 };
let directory: string;

const shell = async (script: string) =>
  (await runToolOrThrow(host, ["sh", "-ec", `cd ${directory}; ${script}`], TIMEOUT)).trim();

beforeEach(() => {
  directory = mkdtempSync("/var/tmp/quorate-room-");
  return () => rmSync(directory, { recursive: true });
});

describe("a qcow2 image on a device of its replicated size", () => {
  /** Its writer was killed when the clusters of 8 MiB had their reference counts, but were in no table. */
  async function leaking(): Promise<string> {
    await shell("qemu-img create -q -f qcow2 disk 32M");
    const bytes = await replicatedSizeOf(host, {
      target: "vda",
      path: join(directory, "disk"),
      format: "qcow2",
    });
    await shell(`qemu-io -f qcow2 -c 'write -q 0 8M' disk
table=$(od -An -tu8 --endian=big -j 40 -N 8 disk)
dd if=/dev/zero of=disk bs=8 count=1 seek=$((table / 8)) conv=notrunc status=none
truncate -s ${bytes} disk`);
    const device = await shell("losetup --find --show disk");
    onTestFinished(async () => void (await runTool(host, ["losetup", "--detach", device])));
    return device;
  }
  const writes = Array.from({ length: 128 }, (_, index) => ["-c", `write -q ${index * 256}k 256k`]).flat();
  const fill = (device: string) => runTool(host, ["qemu-io", "-f", "qcow2", ...writes, device], TIMEOUT);

  it("can be filled only after its leaked clusters have been freed", async () => {
    const device = await leaking();
    expect((await fill(device)).output).toContain("No space left on device");
    expect(await freeLeakedClusters(host, device, NUMBER)).toBe(true);
    expect(await fill(device)).toMatchObject({ exitCode: 0, output: "" });
    expect(await freeLeakedClusters(host, device, NUMBER)).toBe(false);
  });

  it("is left alone if it has other errors too", async () => {
    const device = await leaking();
    // The header's cluster loses its reference count.
    await shell(`dd if=/dev/zero of=${device} bs=2 count=1 seek=65536 conv=fsync status=none`);
    const before = await shell(`cksum < ${device}`);
    await expect(freeLeakedClusters(host, device, NUMBER)).rejects.toThrow(device);
    expect(await shell(`cksum < ${device}`)).toBe(before);
  });

  it("is checked without access to root's files, which its header may name, and keeps its owner", async () => {
    const device = await leaking();
    await shell(`qemu-img create -q -f qcow2 -o data_file=$PWD/secret header 1M; chmod 755 .; chmod 600 secret
dd if=header of=${device} conv=fsync status=none`);
    await expect(freeLeakedClusters(host, device, NUMBER)).rejects.toThrow(/secret.*Permission denied/);
    expect(statSync(device).uid).toBe(0);
  });
});

it.each([
  ["a running VM", vmUser(NUMBER), `${vmUser(NUMBER)} 0`],
  ["a stopped VM", 0, "65534 4"],
])("the image of %s is measured without root", async (_name, owner, userAndCapabilities) => {
  // The program in front of the real qemu-img notes who runs it.
  await shell(`qemu-img create -q -f qcow2 disk 32M; chown ${owner} disk; chmod 600 disk; chmod 755 .
: > ran; chmod 666 ran
cat > qemu-img <<END
#!/bin/sh
echo \\$(id -u) \\$(sed -n 's/^CapEff:.0*\\(.\\)/\\1/p' /proc/self/status) > $PWD/ran
exec $(command -v qemu-img) "\\$@"
END
chmod 755 qemu-img`);
  const watched = { ...host, commandPrefix: ["env", `PATH=${directory}:/usr/bin:/usr/sbin`] };
  const disk = { target: "vda", path: join(directory, "disk"), format: "qcow2" } as const;
  expect(await replicatedSizeOf(watched, disk)).toBeGreaterThan(32 * MIB);
  expect(await shell("cat ran")).toBe(userAndCapabilities);
});

it("the free space leaves out what the copies on that file system may still take", async () => {
  const mount = join(directory, "mount");
  await shell("truncate -s 64M fs; mkfs.ext4 -q fs; mkdir mount; mount -o loop fs mount");
  try {
    await shell("fallocate -l 8M 'mount/a copy'; truncate -s 8M elsewhere");
    const copy = (name: string, isCreated = true) => ({
      path: join(directory, name),
      sizeBytes: 8 * MIB,
      isCreated,
    });
    const free = (await freeBytesIn(host, mount, [])) ?? 0;
    const others = [copy("elsewhere"), copy("mount/lost"), { ...copy(""), path: "/dev/null" }];
    expect(await freeBytesIn(host, mount, [copy("mount/a copy"), ...others])).toBe(free);
    const leaving = { ...copy("mount/a copy"), isLeaving: true };
    expect(await freeBytesIn(host, mount, [leaving])).toBe(free + 8 * MIB);
    // This is what a guest's TRIM does.
    await shell("fallocate --punch-hole -l 8M 'mount/a copy'; sync -f mount");
    expect(await freeBytesIn(host, mount, [])).toBe(free + 8 * MIB);
    expect(await freeBytesIn(host, mount, [copy("mount/a copy")])).toBe(free);
    const ordered = copy("mount/new/copy", false);
    expect(await freeBytesIn(host, join(mount, "new"), [copy("mount/a copy"), ordered])).toBe(free - 8 * MIB);
  } finally {
    await shell("umount mount");
  }
});
