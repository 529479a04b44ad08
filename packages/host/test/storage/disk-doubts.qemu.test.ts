/** What a host finds after a VM's process has died around a snapshot, a merge or a copy, with a real libvirt. */
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from "vitest";
import { mirroredDisks, withOtherImages, withOverlayDirectories } from "../../src/definition/disk-doubts.ts";
import { parseDomain } from "../../src/definition/parse-domain.ts";
import { prepareDefinition } from "../../src/definition/prepare-definition.ts";
import { readDefinition } from "../../src/definition/read-definition.ts";
import { numberOf } from "../../src/definition/running-nics.ts";
import { followDisks } from "../../src/definition/running-disks.ts";
import { vmUser } from "../../src/definition/vm-number.ts";
import { newerImages } from "../../src/storage/newer-images.ts";
import { runToolOrThrow } from "../../src/tools/run-tool.ts";
import { definitionOf } from "../hypervisor/hypervisor-suite.ts";
import { type OwnLibvirtd, startLibvirtd } from "../hypervisor/isolated-libvirtd.ts";

const work = mkdtempSync(join(tmpdir(), "disk-doubts-"));
const DEFINED = definitionOf(
  "web",
  1,
  `<disk type='file' device='disk'><driver name='qemu' type='qcow2'/><source file='${work}/base'/><target dev='vda' bus='virtio'/></disk>`,
);
const prepared = (xml: string) => prepareDefinition(xml, { number: numberOf(parseDomain(xml, "web")) });
let libvirtd: OwnLibvirtd;
/** The definition as the VM's host has last reported it. */
let stored = "";

const run = (script: string) =>
  runToolOrThrow(libvirtd.context, ["sh", "-ec", `cd ${work}; ${script}`], { timeoutMs: 90_000 });
const io = (command: string) =>
  run(
    `virsh qemu-monitor-command web --hmp 'qemu-io -d /machine/peripheral/virtio-disk0/virtio-backend "${command}"'`,
  );
const write = async (pattern: number) => [await io(`write -P ${pattern} 0 64k`), await io("flush")];
const snapshot = (name: string) =>
  run(`virsh snapshot-create-as web --disk-only --no-metadata --diskspec vda,file=${work}/${name}`);
const merge = (flags = "--active --pivot") => run(`virsh blockcommit web vda --wait ${flags}`);
const live = () => run("virsh dumpxml web");

async function report(): Promise<void> {
  stored = followDisks(stored, await live(), stored) ?? stored;
}

function start(xml: string): Promise<string> {
  writeFileSync(join(work, "web.xml"), prepared(xml));
  return run("virsh create web.xml");
}

async function doubtsAfterDeath(directories: string[] = []) {
  await runToolOrThrow(libvirtd.insideContext, ["sh", "-ec", "kill -KILL $(cat /run/libvirt/qemu/web.pid)"]);
  await expect.poll(() => run("virsh list --name"), { timeout: 30_000 }).not.toContain("web");
  return await newerImages(libvirtd.context, prepared(stored), directories);
}

/** The first byte of the disk, for a guest that is started from this definition. */
async function dataOf(xml: string): Promise<number> {
  await start(xml);
  await run("virsh blockcopy web vda $PWD/seen --format raw --wait --finish");
  return Number(await run("od -An -tu1 -N1 seen"));
}

beforeAll(async () => {
  libvirtd = await startLibvirtd();
  chmodSync(work, 0o777);
  await run("chmod o+x /var/lib/libvirt/qemu");
}, 120_000);
afterAll(async () => {
  await libvirtd.end();
  rmSync(work, { recursive: true });
});
beforeEach(async () => {
  await run("rm -rf ./*; qemu-img create -q -f qcow2 base 4M");
  stored = DEFINED;
  await start(stored);
  await write(1);
}, 120_000);
afterEach(() => run("virsh destroy web || true"));

it("finds the newest of the overlays that were not reported", async () => {
  await snapshot("first");
  await snapshot("second");
  await write(2);
  const doubts = await doubtsAfterDeath();
  expect(doubts).toMatchObject([{ cause: "snapshot", stored: `${work}/base`, other: `${work}/second` }]);
  expect(await dataOf(withOtherImages(stored, doubts))).toBe(2);
});

it("finds an overlay in the directory of an earlier one", async () => {
  await run("mkdir -m 777 backup");
  await snapshot("backup/monday");
  await report();
  const directories = withOverlayDirectories([], readDefinition(stored, "web", [work]).disks);
  await merge();
  await report();
  await snapshot("backup/tuesday");
  await write(2);
  expect(await doubtsAfterDeath(directories)).toMatchObject([{ other: `${work}/backup/tuesday` }]);
});

it("finds a merge that was not reported", async () => {
  await snapshot("overlay");
  await write(2);
  await report();
  await merge();
  await write(3);
  const doubts = await doubtsAfterDeath();
  expect(doubts).toMatchObject([{ cause: "merge", stored: `${work}/overlay`, other: `${work}/base` }]);
  expect(await dataOf(withOtherImages(stored, doubts))).toBe(3);
});

it.each([
  ["merge", "base", "blockcommit web vda --active --wait"],
  ["copy", "copy", "blockcopy web vda $PWD/copy --wait"],
  ["copy", "copy", "blockcopy web vda $PWD/copy --wait --shallow"],
])("notes a %s to %s before it switches over: %s", async (cause, other, command) => {
  await snapshot("overlay");
  await report();
  await run(`virsh ${command}`);
  const doubts = mirroredDisks(await live(), stored);
  expect(doubts).toMatchObject([{ cause, stored: `${work}/overlay`, other: `${work}/${other}` }]);
  await run("virsh blockjob web vda --pivot");
  expect(mirroredDisks(await live(), stored)).toEqual([]);
  await run("virsh destroy web");
  expect(await dataOf(withOtherImages(stored, doubts))).toBe(1);
});

it.each<[string, () => Promise<unknown>]>([
  ["an overlay that is still empty", () => snapshot("overlay")],
  ["a reported overlay of an idle guest", () => snapshot("overlay").then(report)],
  [
    "a merged overlay that is newer than the idle disk",
    async () => [await snapshot("old"), await write(2), await merge(), await run("touch old")],
  ],
  [
    "a merged overlay whose data the guest has overwritten",
    async () => [await snapshot("old"), await write(2), await merge(), await write(3)],
  ],
  [
    "an unreported merge below the top image",
    async () => [
      ...[await snapshot("middle"), await write(2), await snapshot("top"), await write(3), await report()],
      await merge(`--top ${work}/middle`),
    ],
  ],
  [
    "the disk of another VM that has a header like an overlay",
    () =>
      run(`qemu-img create -q -f qcow2 other 4M; qemu-io -c 'write 0 64k' other
qemu-img rebase -u -F qcow2 -b base other; chown ${vmUser(2)} other`),
  ],
])("is not held up by %s", async (_, history) => {
  await history();
  expect(await doubtsAfterDeath()).toEqual([]);
});
