/** What replicated disks ask of libvirt about one running VM. */
import { QuorateError } from "@quorate/contracts";
import type { Element } from "@xmldom/xmldom";
import { child } from "../../definition/disk-layers.ts";
import { parseDomain } from "../../definition/parse-domain.ts";
import { disksOf } from "../../definition/running-disks.ts";
import { virsh } from "../../hypervisor/virsh.ts";
import type { HostContext } from "../../tools/host-context.ts";
import { runTool, runToolOrThrow } from "../../tools/run-tool.ts";

/** A snapshot waits until the guest's data has been flushed. */
const TIMEOUT_MS = 120_000;

export class RunningDomain {
  readonly #host: HostContext;
  readonly #uri: string;
  readonly #uuid: string;

  constructor(host: HostContext, uri: string, uuid: string) {
    this.#host = host;
    this.#uri = uri;
    this.#uuid = uuid;
  }

  /** Runs a virsh command that takes the domain as its first argument. */
  run(command: string, ...rest: string[]): Promise<string> {
    return this.#virsh(command, this.#uuid, ...rest);
  }

  async read(): Promise<Element> {
    return parseDomain(await this.run("dumpxml"), "the running VM");
  }

  /** Stores libvirt's own definition of the domain in a file. A transient domain has none. */
  async saveDefinition(path: string): Promise<void> {
    if (!/^Persistent:\s+yes/m.test(await this.run("dominfo"))) return await this.removeFile(path);
    const input = await this.run("dumpxml", "--inactive", "--security-info");
    const script = 'umask 077; cat > "$1.new"; mv "$1.new" "$1"';
    await runToolOrThrow(this.#host, ["sh", "-ec", script, "save", path], { input });
  }

  async restoreDefinition(path: string): Promise<void> {
    if ((await runTool(this.#host, ["test", "-e", path])).exitCode === 0) await this.#virsh("define", path);
  }

  async removeFile(path: string): Promise<void> {
    await runToolOrThrow(this.#host, ["rm", "-f", "--", path]);
  }

  /** The disk's format, and the size that the guest sees. */
  async disk(target: string): Promise<{ format: "raw" | "qcow2"; sizeBytes: number }> {
    const disk = disksOf(await this.read()).get(target);
    if (disk === undefined)
      throw new QuorateError("USAGE", `The running VM has no disk ${target}.`, "See: virsh domblklist");
    const capacity = /^Capacity:\s+(\d+)/m.exec(await this.run("domblkinfo", target))?.[1];
    return { format: formatOf(disk), sizeBytes: Number(capacity) };
  }

  async resize(target: string, sizeBytes: number): Promise<void> {
    await this.run("blockresize", target, `${sizeBytes}B`);
  }

  #virsh(...command: string[]): Promise<string> {
    return virsh(this.#host, { uri: this.#uri, timeoutMs: TIMEOUT_MS }, command);
  }
}

export function formatOf(disk: Element): "raw" | "qcow2" {
  return child(disk, "driver")?.getAttribute("type") === "qcow2" ? "qcow2" : "raw";
}
