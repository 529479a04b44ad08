import { join } from "node:path";
import { command } from "../src/command.ts";
import { readManual } from "../src/debian/manual.ts";
import { DISK_BYTES, type Guest, guestsOf, STORAGE_ADDRESS } from "../src/guest/guests.ts";
import { diskPath } from "../src/guest/storage-host.ts";
import type { Lab } from "../src/lab.ts";
import { ROOT } from "../src/paths.ts";
import { LAB_MARK } from "../src/switch.ts";

const SCRIPT = join(import.meta.dirname, "../assets/ceph.sh");
const LIMIT_MS = 120_000;

/** A real Ceph in the lab's storage host, prepared by the manual's steps, with an image for each guest. */
export class CephStorage {
  readonly #lab: Lab;
  readonly #directory: string;

  private constructor(lab: Lab) {
    this.#lab = lab;
    this.#directory = join(lab.record().dataDir, "storage", "ceph");
  }

  static async start(lab: Lab): Promise<CephStorage> {
    const ceph = new CephStorage(lab);
    await ceph.run("sh", SCRIPT);
    for (const { procedure, text } of readManual(ROOT))
      if (procedure === "ceph-server") await ceph.run("sh", "-ec", text);
    for (const { name } of guestsOf(lab.record().guests))
      await ceph.run("rbd", "create", `vms/${name}`, "--size", `${DISK_BYTES / 1024 ** 2}M`);
    return ceph;
  }

  /** Runs a command on the storage host, with Ceph's environment set. */
  async run(...argv: string[]): Promise<string> {
    const { storage } = this.#lab.record();
    if (storage === null) throw new Error("the lab has no storage host");
    const env = {
      PATH: process.env["PATH"],
      LANG: "C.UTF-8",
      CEPH_DIR: this.#directory,
      CEPH_ADDRESS: STORAGE_ADDRESS,
      CEPH_CONF: join(this.#directory, "ceph.conf"),
      [LAB_MARK]: this.#lab.place.runDir,
    };
    const inside = ["nsenter", "--target", String(storage.init.pid), "--mount", "--net", "--pid", "--"];
    return await command([...inside, ...argv], { env, timeoutMs: LIMIT_MS });
  }

  /** Exports the guest's image to the path that the disk checks read. */
  async copyOut(guest: Guest): Promise<void> {
    const path = diskPath(this.#lab.record(), guest).replace(/^\/proc\/\d+\/root/, "");
    await this.run("rm", "-f", path);
    await this.run("rbd", "export", "--no-progress", `vms/${guest.name}`, path);
  }
}
