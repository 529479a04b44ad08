/** Three hosts in the kernel of one guest, each with its own initiator, view of the disks and SAN driver. */
import { spawnSync } from "node:child_process";
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { QuorateError } from "@quorate/contracts";
import { attributeOf, readLunPaths } from "../../src/storage/san/block-devices.ts";
import { createSanDriver } from "../../src/storage/san/san-driver.ts";
import { withReserved } from "../../src/storage/san/san-marks.ts";
import { ScsiCommands } from "../../src/storage/san/scsi-commands.ts";
import type { StorageDriver, StorageVm } from "../../src/storage/storage-kind.ts";
import { type HostContext, monotonicNowUs } from "../../src/tools/host-context.ts";

export const CLUSTER = "test";
const TARGET = "iqn.2026-01.test.quorate:array";
const NODES = [1, 2, 3];

export function shell(script: string): string {
  const { status, stdout, stderr } = spawnSync("bash", ["-euo", "pipefail", "-c", script], {
    encoding: "utf8",
  });
  if (status !== 0) throw new Error(`${script}: ${stderr}`);
  return stdout.trim();
}

/** Writes one block past the page cache. */
export function write(device: string): "written" | "refused" {
  const options = [
    "if=/dev/zero",
    `of=${device}`,
    "bs=4K",
    "count=1",
    "seek=100",
    "oflag=direct",
    "conv=nocreat",
  ];
  const { status, stderr } = spawnSync("dd", options, { encoding: "utf8" });
  if (status !== 0 && !stderr.includes("Invalid exchange")) throw new Error(stderr);
  return status === 0 ? "written" : "refused";
}

export async function codeOf(action: Promise<unknown> | undefined): Promise<string> {
  try {
    await action;
    return "done";
  } catch (error) {
    if (error instanceof QuorateError) return error.code;
    throw error;
  }
}

export class Host {
  readonly name: string;
  readonly node: number;
  readonly scsi: ScsiCommands;
  readonly #directory: string;
  readonly #context: HostContext;
  driver: StorageDriver;

  constructor(name: string, node: number) {
    [this.name, this.node, this.#directory] = [name, node, `/run/san-test/${name}`];
    this.#context = { nowUs: monotonicNowUs, commandPrefix: ["env", `LVM_SYSTEM_DIR=${this.#directory}`] };
    this.scsi = new ScsiCommands(this.#context, join(this.#directory, "register.lock"));
    this.#findDisks();
    this.driver = this.restart();
  }

  /** Replaces the driver, as a crash of the failover-actuator does. */
  restart(): StorageDriver {
    const context = { host: this.#context, node: this.node, clusterName: CLUSTER };
    this.driver = createSanDriver(context, { disks: join(this.#directory, "disks"), run: this.#directory });
    return this.driver;
  }

  paths(lun: number): string[] {
    return this.#paths(lun).map(({ device }) => device);
  }

  path(lun: number): string {
    return this.paths(lun)[0] ?? "";
  }

  wwid(lun: number): string {
    return this.#paths(lun)[0]?.wwid ?? "";
  }

  /** Each login has a new session id, which makes it a new path for the array. */
  session(action: "login" | "logout", portal: number): void {
    shell(
      `iscsiadm -m node -T ${TARGET} -p 127.0.0.${portal}:3260 -I ${this.name} --${action}; udevadm settle`,
    );
    this.#findDisks();
  }

  /** Lists the LUN's first path a second time. The two then share a registration, as the ports of some arrays do. */
  addTwin(lun: number): void {
    const name = `sdzz${this.name}`;
    shell(`cp -a ${this.path(lun)} /dev/${name}`);
    symlinkSync(this.#paths(lun)[0]?.location ?? "", join(this.#directory, "disks", name));
  }

  /** Makes a map that alternates between the paths. udev would fail them all if its UUID were not the LUN's. */
  multipath(lun: number, name = `${this.name}${lun}`): string {
    const paths = this.paths(lun);
    const table = `0 131072 multipath 0 0 1 1 round-robin 0 ${paths.length} 1 ${paths.map((path) => `${path} 1`).join(" ")}`;
    shell(`dmsetup create ${name} --uuid mpath-${this.wwid(lun).replace("naa.", "3")} --table '${table}'`);
    return `/dev/mapper/${name}`;
  }

  /** Hides all other devices from this host's LVM. */
  showToLvm(...devices: string[]): void {
    const filter = [...devices.map((device) => `"a|^${device}$|"`), '"r|.*|"'].join(", ");
    writeFileSync(
      join(this.#directory, "lvm.conf"),
      `devices { global_filter = [ ${filter} ] hints = "none" }\n`,
    );
  }

  lvm(script: string): string {
    return shell(`export LVM_SYSTEM_DIR=${this.#directory}; ${script}`);
  }

  /** A VM that was defined on this host with this disk, after its LUNs were listed. */
  async vm(path: string, number = 1): Promise<StorageVm> {
    const images = [{ path, type: "block", isWritten: true } as const];
    const { marks } = await this.driver.recognise(images, number);
    return { vm: `vm${number}`, number, images, marks: marks.map((mark) => withReserved(mark, true)) };
  }

  /** Joins the LUN 0 under the view with this number. `running` is a VM that may write. */
  async join(number: number, running?: StorageVm) {
    const result = await this.driver.join?.({
      view: { term: 1, number },
      users: running === undefined ? [] : [{ vm: running, mayWrite: true, isUngated: false }],
      otherNodes: NODES.filter((node) => node !== this.node),
      config: { luns: [this.wwid(0)] },
    });
    const errors = [...(result?.failures ?? []).map(({ error }) => error), ...(result?.problems ?? [])];
    return { blocked: result?.blocked, codes: errors.map(({ code }) => code) };
  }

  async fence(victim: Host, number: number): Promise<void> {
    const spared = NODES.filter((node) => node !== victim.node);
    await this.driver.fence?.(await this.vm(this.path(0)), {
      nodes: [victim.node],
      spared,
      view: { term: 1, number },
    });
  }

  #paths(lun: number) {
    return readLunPaths(join(this.#directory, "disks")).filter(({ location }) =>
      location.includes(`:0:0:${lun}/block/`),
    );
  }

  #findDisks(): void {
    const disks = join(this.#directory, "disks");
    rmSync(disks, { recursive: true, force: true });
    mkdirSync(disks, { recursive: true });
    for (const { location } of readLunPaths()) {
      const session = `/sys/class/iscsi_session/${/session\d+/.exec(location)?.[0]}`;
      if (attributeOf(session, "ifacename") === this.name)
        symlinkSync(location, join(disks, basename(location)));
    }
  }
}
