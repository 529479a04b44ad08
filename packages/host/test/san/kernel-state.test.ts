/** What the SAN driver reads from sysfs, on directories that are laid out like it. */
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { memoryDirectory } from "@quorate/testing";
import { afterEach, beforeEach, expect, it } from "vitest";
import { parseNoPathRetry } from "../../src/storage/san/behaviour.ts";
import { canCarryIo, deviceAt } from "../../src/storage/san/block-devices.ts";
import { isMapQueueing, UsedDevices } from "../../src/storage/san/held-requests.ts";
import { Lun } from "../../src/storage/san/lun.ts";
import { LunPaths } from "../../src/storage/san/lun-paths.ts";
import { createSanDriver } from "../../src/storage/san/san-driver.ts";
import type { ScsiCommands } from "../../src/storage/san/scsi-commands.ts";
import { monotonicNowUs } from "../../src/tools/host-context.ts";

const [ONE, TWO] = [`naa.${"1".repeat(32)}`, `naa.${"2".repeat(32)}`];
const HOST = { nowUs: monotonicNowUs };

let root: string;
beforeEach(() => {
  root = memoryDirectory("quorate-san-");
  mkdirSync(join(root, "block"));
});
afterEach(() => rmSync(root, { recursive: true }));

function setDisk(name: string, { wwid = ONE, state = "running", inflight = "0 0" } = {}): string {
  const location = join(root, "host2/session1", name);
  if (mkdirSync(join(location, "device"), { recursive: true }) !== undefined)
    symlinkSync(location, join(root, "block", name));
  for (const [file, text] of Object.entries({ "device/wwid": wwid, "device/state": state, inflight }))
    writeFileSync(join(location, file), `${text}\n`);
  return location;
}

/** Records that these VMs use the disk, as their preparation does. */
function usedBy(...numbers: number[]): UsedDevices {
  const used = new UsedDevices(HOST, join(root, "devices"));
  const device = deviceAt(setDisk("sdb"));
  for (const number of numbers) used.remember(number, device === null ? [] : [{ storage: ONE, device }]);
  return used;
}

function newDriver() {
  return createSanDriver(
    { host: HOST, node: 1, clusterName: "a" },
    { disks: join(root, "block"), run: root },
  );
}

it("all disks are scanned once in a turn, and a LUN's own paths every time", async () => {
  const paths = new LunPaths(join(root, "block"));
  for (const name of ["sdb", "sdc"]) setDisk(name);
  expect(paths.all()).toHaveLength(2);
  setDisk("sdb", { wwid: TWO });
  setDisk("sdc", { state: "blocked" });
  setDisk("sdd");
  expect(paths.all()).toHaveLength(2);
  expect(paths.of(ONE)).toMatchObject([{ device: "/dev/sdc", isUp: false }]);
  await setImmediate();
  expect(paths.all()).toHaveLength(3);
  expect(paths.of(ONE)).toHaveLength(2);
});

it.each([{ inflight: "0 1" }, { state: "blocked" }])(
  "a VM is not released while its disk has %j, not even by a new process",
  async (change) => {
    usedBy(7);
    setDisk("sdb", change);
    await expect(newDriver().release(7)).rejects.toMatchObject({ code: "STORAGE_UNREACHABLE" });
    await newDriver().release(8);
    setDisk("sdb", { inflight: "1 0" });
    await newDriver().release(7);
  },
);

it("the source of a live migration is released without a path, because all its writes were acknowledged", async () => {
  usedBy(7);
  setDisk("sdb", { state: "blocked" });
  await newDriver().leave?.(7, true);
  await expect(newDriver().release(7)).resolves.toBeUndefined();
});

it("a release does not wait for another VM's writes, or for a disk that has taken over the name", async () => {
  const used = usedBy(7, 8);
  setDisk("sdb", { inflight: "0 1" });
  await used.forget(7);
  await expect(used.forget(8)).rejects.toMatchObject({ code: "STORAGE_UNREACHABLE" });
  setDisk("sdb", { wwid: TWO, inflight: "0 1" });
  await used.forget(8);
});

it("a VM is not given up while its disk queues requests", async () => {
  usedBy(7);
  const seen = [];
  for (const state of ["running", "blocked", "transport-offline"]) {
    setDisk("sdb", { state });
    seen.push(await newDriver().served?.(ONE));
    expect(await newDriver().served?.(TWO)).toEqual([]);
  }
  expect(seen).toEqual([[], [7], []]);
});

it.each([
  ["1 queue_if_no_path", "F", true],
  ["1 queue_if_no_path", "A", false],
  ["0", "F", false],
])("a map with the features %s and a second path in the state %s queues: %s", (features, state, queues) => {
  const table = `0 131072 multipath ${features} 0 1 1 round-robin 0 2 1 8:16 1 8:32 1`;
  const status = `0 131072 multipath 2 0 0 0 1 1 A 0 2 0 8:16 F 1 8:32 ${state} 1`;
  expect(isMapQueueing(table, status)).toBe(queues);
});

it.each([
  ["active/non-optimized", 0x10, true],
  ["transitioning", 0x10, true],
  ["standby", 0x10, false],
  ["standby", 0x30, true],
  ["unavailable", 0x30, false],
])(
  "a LUN whose only port is %s, with %d in the field for ALUA, is reachable: %s",
  (state, tpgs, isReachable) => {
    const location = setDisk("sdb");
    writeFileSync(join(location, "device/access_state"), `${state}\n`);
    writeFileSync(join(location, "device/inquiry"), Buffer.from([0, 0, 6, 2, 31, tpgs | 0x88]));
    expect(new LunPaths(join(root, "block")).all().map(canCarryIo)).toEqual([isReachable]);
  },
);

it.each([
  ["dm-1|12 chk|1 queue_if_no_path", 12],
  ["dm-1|on|1 queue_if_no_path", "queue"],
  ["dm-1|off|0", "fail"],
  ["dm-1|-|3 queue_if_no_path pg_init_retries 50", "queue"],
  ["dm-1|-|0", "fail"],
  ["dm-1|40 sec|1 queue_if_no_path", null],
  ["timeout", null],
])("multipathd's line %s means the no_path_retry %s", (line, value) => {
  expect(parseNoPathRetry(`dm-10|3 chk|0\n${line}\n`, "dm-1")).toBe(value);
});

it("a LUN is not registered while the kernel lists its only port as unavailable, even if that answers", async () => {
  writeFileSync(join(setDisk("sdb"), "device/access_state"), "unavailable\n");
  const paths = new LunPaths(join(root, "block"));
  expect(paths.all()).toMatchObject([{ access: "unavailable" }]);
  const scsi = { readKeys: async () => [], readReservation: async () => "none" } as unknown as ScsiCommands;
  const lun = new Lun(ONE, { scsi, cluster: "a", node: 1, paths });
  await expect(lun.register({ term: 1, number: 1 }, true)).rejects.toMatchObject({
    code: "STORAGE_UNREACHABLE",
  });
});
