import { MoveSource, MoveTarget } from "@quorate/host/resources";
import { mentioning, until } from "@quorate/testing";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { DISK_BYTES, MemoryDrbd } from "./support/memory-drbd.ts";
import { configFor, localDefinitionOf, uuidOf, type VmHost, VmSite } from "./support/vm-site.ts";

const XML = localDefinitionOf("vm1", 1).replace("<source file", "<driver type='qcow2'/>$&");
const PATH = "/var/lib/vm/vm1";
const FILE_SYSTEM = {
  device: "1",
  kind: "local",
  isWritable: true,
  freeBytes: 2 ** 40,
  totalBytes: 2 ** 40,
} as const;

let site: VmSite;
let source: VmHost;
let target: VmHost;

beforeEach(async () => {
  site = new VmSite();
  await site.start();
  const config = configFor([2, 4]);
  [source, target] = [
    await site.host(2, config, new MemoryDrbd()),
    await site.host(4, config, new MemoryDrbd()),
  ];
  for (const host of [source, target]) host.publishQuorum({ leader: 2, members: [2, 4] });
  await until("both hosts report", () => Object.keys(source.components.vmLoop.cluster.reports).length === 2);
  const guest = { name: "vm1", uuid: uuidOf(1), xml: XML, state: "running", answersShutdown: true } as const;
  source.libvirt.guests.set("vm1", { ...guest });
  const image = { target: "vda", from: PATH, format: "qcow2", fileId: "1" } as const;
  vi.spyOn(MoveSource.prototype, "survey").mockResolvedValue({
    images: [{ ...image, sizeBytes: DISK_BYTES, usedBytes: DISK_BYTES }],
    media: [],
    obstacles: [],
  });
  vi.spyOn(MoveTarget.prototype, "place").mockResolvedValue({
    path: PATH,
    exists: false,
    fileSystem: FILE_SYSTEM,
  });
});
afterEach(async () => {
  vi.restoreAllMocks();
  await site.remove();
});

function check(isRunning: boolean) {
  const request = { vm: "vm1", xml: XML, isRunning };
  return target.bus.request("failover-actuator", "replication-check-unmanaged", 2, request, 20_000);
}

const fill = (host: VmHost) => vi.spyOn(host.components.replicated.drbd, "freeBytesIn").mockResolvedValue(0);
const refusal = (...words: string[]) => ({ message: mentioning(...words) });

it("needs space on both hosts for a running domain, and on the second for one that is off", async () => {
  await expect(check(true)).resolves.toBeDefined();
  fill(source);
  await expect(check(true)).rejects.toMatchObject(refusal("node 2", "0 MiB free"));
  await expect(check(false)).resolves.toBeDefined();
  fill(target);
  for (const isRunning of [true, false])
    await expect(check(isRunning)).rejects.toMatchObject(refusal("node 4", "0 MiB free"));
});

it("refuses what the move would refuse, unless the domain is off and needs none", async () => {
  vi.spyOn(MoveTarget.prototype, "place").mockResolvedValue({
    path: PATH,
    exists: true,
    fileSystem: FILE_SYSTEM,
  });
  await expect(check(true)).rejects.toMatchObject(refusal(PATH, "exists there"));
  source.libvirt.snapshots.set("vm1", ["before-update"]);
  await expect(check(true)).rejects.toMatchObject(refusal("snapshot"));
  await expect(check(false)).resolves.toBeDefined();
});
