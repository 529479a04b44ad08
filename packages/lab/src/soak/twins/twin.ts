/** One of the three equal VMs: it runs scripts on the VM's host, and reads the VM's facts without asking Quorate. */
import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import type { CommandResult } from "../../command.ts";
import { type DebianHost, SHARED_DIRECTORY } from "../../debian/debian-host.ts";
import { guestOf, STORAGE_ADDRESS } from "../../guest/guests.ts";
import { diskPath } from "../../guest/storage-host.ts";
import { orNull } from "../../or-null.ts";
import { waitUntil } from "../../processes.ts";
import type { LabRecord } from "../../record.ts";
import { pick } from "../steps.ts";
import { type Facts, wordsOf, xmlFacts } from "./facts.ts";
import { fileDiskXml, nbdDiskXml, serialLog, twinXml } from "./guest.ts";

export const ROLES = ["plain", "unmanaged", "managed"] as const;
export type Role = (typeof ROLES)[number];
/** Both hold qcow2. A lease fences NBD, while a failover with shared files needs `confirm-off`. */
export type TwinStorage = "files" | "nbd";
/** The second one is there to be attached. */
export const DISKS = ["vda", "vdb"];

const SILENCE_LIMIT_MS = 20_000;
/** The first of them may be of a pass that began before the step. */
const FRESH_LINES = 2;
const QUERIES = [
  "dominfo $vm",
  "dumpxml $vm",
  "dumpxml $vm --inactive",
  "snapshot-list $vm --name --parent",
  "snapshot-current $vm --name",
  "checkpoint-list $vm --name",
];

export class Twin {
  readonly role: Role;
  readonly name: string;
  readonly #hosts: readonly DebianHost[];
  readonly #directory: string;
  readonly #uuid: string;
  /** All but the last byte of its MAC addresses. */
  readonly #mac: string;
  /** The step in which each run of the guest was first seen. */
  readonly #boots = new Map<string, number>();
  #lastHost: DebianHost;

  constructor(role: Role, seed: number, hosts: readonly DebianHost[]) {
    this.role = role;
    this.name = `${role}-${seed}`;
    this.#hosts = hosts;
    this.#lastHost = pick(hosts, seed);
    this.#directory = `${SHARED_DIRECTORY}/${this.name}`;
    const digits = createHash("sha256").update(this.name).digest("hex");
    this.#uuid = `51554f52-4154-4500-b000-${digits.slice(0, 12)}`;
    this.#mac = `52:54${digits.slice(0, 6).replaceAll(/../g, ":$&")}`;
  }

  /** Where it runs, or else is defined, or else was last. */
  get host(): DebianHost {
    this.#lastHost = this.#holders()[0] ?? this.#lastHost;
    return this.#lastHost;
  }

  get nextHost(): DebianHost {
    return pick(this.#hosts, this.#hosts.indexOf(this.host) + 1);
  }

  #holders(): DebianHost[] {
    const having = (file: string) => this.#hosts.filter((host) => host.isOn && existsSync(host.pathOf(file)));
    return [...new Set(["/run", "/etc"].flatMap((top) => having(`${top}/libvirt/qemu/${this.name}.xml`)))];
  }

  /** Makes its disks and media, and `$dir/domain.xml`, which is the definition as libvirt completes it. */
  async prepare(guest: Buffer, storage: TwinStorage, record: LabRecord): Promise<void> {
    const images = `mkdir -m 777 $dir; cd $dir; cat > boot; truncate -s 4M boot; truncate -s 1M a.iso b.iso
      qemu-img convert -O qcow2 boot vda.qcow2; qemu-img create -f qcow2 vdb.qcow2 4M; rm boot`;
    await this.host.run(this.#withVariables(images), { input: guest });
    const [first = "", second = ""] = DISKS.map((target, index) => {
      const file = `${this.#directory}/${target}.qcow2`;
      if (storage === "files") return fileDiskXml(file, target);
      const exported = guestOf(1 + ROLES.indexOf(this.role) * DISKS.length + index);
      const content = readFileSync(diskPath(record, exported)).fill(0);
      readFileSync(this.host.pathOf(file)).copy(content);
      writeFileSync(diskPath(record, exported), content);
      return nbdDiskXml(exported.name, STORAGE_ADDRESS, exported.diskPort, target);
    });
    const definitions = `echo "${second}" > $dir/vdb.xml; cat > $dir/domain.xml
      virsh define $dir/domain.xml; virsh dumpxml $vm > $dir/domain.xml; virsh undefine $vm`;
    const input = twinXml(this.name, this.#uuid, `${this.#mac}:00`, first);
    await this.host.run(this.#withVariables(definitions), { input });
  }

  /** The script ends at its first failing command. */
  type(script: string, host = this.host): Promise<CommandResult> {
    return host.try(`set -e; ${this.#withVariables(script)}`, { timeoutMs: 60_000 });
  }

  #withVariables(script: string): string {
    return `vm=${this.name} dir=${this.#directory} mac=${this.#mac} next=${this.nextHost.address}\n${script}`;
  }

  async observe(step: number): Promise<Facts> {
    const guest = await this.#guestFacts(step);
    const { stdout } = await this.type(`virsh --quiet --readonly "${QUERIES.join("; echo @@; ")}"`);
    const [info = "", live = "", config = "", snapshots = "", current = "", checkpoints] =
      this.#anonymous(stdout).split("@@");
    const field = (name: string) => new RegExp(`^${name}: +(.*)`, "m").exec(info)?.[1] ?? "no domain";
    const files = readdirSync(this.host.pathOf(this.#directory)).map((file) => this.#anonymous(file));
    return {
      state: field("State"),
      persistent: field("Persistent"),
      autostart: field("Autostart"),
      "managed save": field("Managed save"),
      "hosts with the domain": String(this.#holders().length),
      snapshots: wordsOf(snapshots.replaceAll("\t", "<")).sort().join(" "),
      "current snapshot": current.trim(),
      checkpoints: wordsOf(checkpoints).sort().join(" "),
      files: files.sort().join(" "),
      ...guest,
      ...(field("State") === "shut off" ? {} : xmlFacts("live", live)),
      ...xmlFacts("config", config),
    };
  }

  /** Replaces what tells the twins apart. After a revert, libvirt names the new overlay by the time. */
  #anonymous(text: string): string {
    return text
      .replaceAll(this.#directory, "$dir")
      .replaceAll(this.name, "$vm")
      .replaceAll(this.#uuid, "UUID")
      .replaceAll(this.#mac, "$mac")
      .replaceAll(/(protocol='nbd') name='vm\d+'|(<host name='[\d.]+') port='\d+'/g, "$1$2")
      .replaceAll(/\.\d{10}\b/g, ".TIME");
  }

  /** Waits until the guest has been over its disks again, so it has also reacted to the power button. */
  async #guestFacts(step: number): Promise<Facts> {
    const { host } = this;
    const read = (file: string) => orNull(() => readFileSync(host.pathOf(file), "utf8")) ?? "";
    const lines = () => read(serialLog(this.name)).split("\n");
    const isActive = () =>
      /<domstatus state='(running|shutdown)'/.test(read(`/run/libvirt/qemu/${this.name}.xml`));
    const wanted = lines().length + FRESH_LINES;
    if (!(await waitUntil(() => !isActive() || lines().length >= wanted, SILENCE_LIMIT_MS, 50)))
      return { memory: "unknown, because the guest is silent" };
    if (lines().length < wanted) return {};
    const [run = "", errors = "", ...generations] = wordsOf(lines().at(-2));
    if (!this.#boots.has(run)) this.#boots.set(run, step);
    return {
      memory: `booted in step ${this.#boots.get(run)}`,
      "I/O errors": errors,
      "disk generations": generations.join(" "),
    };
  }

  async remove(): Promise<void> {
    const flags = "--managed-save --snapshots-metadata --checkpoints-metadata";
    for (const host of this.#holders()) await this.type(`virsh "destroy $vm; undefine $vm ${flags}"`, host);
    await this.type("rm -r $dir");
  }
}
