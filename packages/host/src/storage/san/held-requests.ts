/** Finds the requests that the kernel holds for a block device. They outlive a pause of their VM, and even its end. */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { QuorateError } from "@quorate/contracts";
import type { HostContext } from "../../tools/host-context.ts";
import { attributeOf, type BlockDevice, deviceAt, entriesOf } from "./block-devices.ts";
import { runOnSanOrThrow } from "./san-tool.ts";

const TIMEOUT_MS = 10_000;

/** Whether a multipath map with this table and status, as dmsetup prints them, has no path and keeps its requests. */
export function isMapQueueing(table: string, status: string): boolean {
  return table.includes("queue_if_no_path") && !/ \d+:\d+ A /.test(status);
}

/** Whether a request would wait for a path to return, instead of failing. `maps` has the answers that are known already. */
async function isQueueing(
  host: HostContext,
  device: BlockDevice,
  maps = new Map<string, boolean>(),
): Promise<boolean> {
  const { mapperUuid } = device;
  if (mapperUuid.startsWith("mpath-")) {
    const ask = (what: string) => runOnSanOrThrow(host, ["dmsetup", what, "--uuid", mapperUuid], TIMEOUT_MS);
    const queues = maps.get(mapperUuid) ?? isMapQueueing(await ask("table"), await ask("status"));
    maps.set(mapperUuid, queues);
    return queues;
  }
  for (const below of device.below) if (await isQueueing(host, below, maps)) return true;
  return attributeOf(device.location, "device/state") === "blocked";
}

/** Whether a write that was issued earlier may still leave this host. */
export async function mayHoldWrites(host: HostContext, device: BlockDevice): Promise<boolean> {
  // A logical volume counts a request until it ends. A map or a disk does not count those that wait for a path.
  if (!device.mapperUuid.startsWith("LVM-") && (await isQueueing(host, device))) return true;
  const [, writes = "0"] = attributeOf(device.location, "inflight").split(/\s+/);
  return writes !== "0";
}

export interface UsedDevice {
  /** The name of the storage that it is on. */
  readonly storage: string;
  readonly device: BlockDevice;
}

/** Remembers each VM's devices in a file named by its number, because its definition may be gone by its release. */
export class UsedDevices {
  readonly #host: HostContext;
  readonly #directory: string;

  constructor(host: HostContext, directory: string) {
    this.#host = host;
    this.#directory = directory;
  }

  /** Adds to the devices that are known already. */
  remember(number: number, used: readonly UsedDevice[]): void {
    const known = attributeOf(this.#directory, String(number)).split("\n");
    const added = used
      .map(({ storage, device }) => [device.location, identityOf(device), storage].join("\t"))
      .filter((line) => !known.includes(line));
    if (added.length === 0) return;
    mkdirSync(this.#directory, { recursive: true });
    writeFileSync(join(this.#directory, String(number)), [...known, ...added].join("\n"));
  }

  /** Returns the numbers of the VMs whose requests to this storage would be queued. */
  async queueingOn(storage: string): Promise<number[]> {
    const [numbers, maps] = [new Set<number>(), new Map<string, boolean>()];
    for (const name of entriesOf(this.#directory))
      for (const device of this.#devicesOf(name, storage))
        if (await isQueueing(this.#host, device, maps)) numbers.add(Number(name));
    return [...numbers];
  }

  /** Throws QuorateError while the kernel may hold writes of the VM, which libvirt may have given up for dead. */
  async forget(number: number): Promise<void> {
    const own = String(number);
    for (const device of this.#devicesOf(own)) {
      if (!(await mayHoldWrites(this.#host, device)) || this.#isBusyWithAnother(own, device)) continue;
      throw new QuorateError(
        "STORAGE_UNREACHABLE",
        `The kernel may still hold writes for /dev/${device.name}, whose VM has ended.`,
        "Repair a path to the LUN. Or fail the queued requests of all LUNs without a path: multipathd disablequeueing maps; multipathd restorequeueing maps",
      );
    }
    this.drop(number);
  }

  /** For an instance whose writes are known to have been acknowledged. */
  drop(number: number): void {
    rmSync(join(this.#directory, String(number)), { force: true });
  }

  /** The writes of another VM to a shareable disk may never cease. */
  #isBusyWithAnother(own: string, { location }: BlockDevice): boolean {
    const others = entriesOf(this.#directory).filter((name) => name !== own);
    return others.some((name) => this.#devicesOf(name).some((device) => device.location === location));
  }

  #devicesOf(name: string, onStorage?: string): BlockDevice[] {
    const lines = attributeOf(this.#directory, name).split("\n");
    return lines.flatMap((line) => {
      const [location = "", identity, storage] = line.split("\t");
      const device = location === "" || storage !== (onStorage ?? storage) ? null : deviceAt(location);
      return device !== null && identityOf(device) === identity ? [device] : [];
    });
  }
}

/** The kernel gives the location of a removed device to the next one. */
function identityOf({ mapperUuid, wwid }: BlockDevice): string {
  return mapperUuid || wwid;
}
