/**
 * The instances that `vm hold` makes: a VM's user, gates and storage without its guest (ADR 79). Each is a directory in the
 * run directory, so a reboot ends it. Commands may run while that has the hold's marker.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { QuorateError } from "@quorate/contracts";
import { parseDomain } from "../definition/parse-domain.ts";
import { readUuid } from "../definition/read-definition.ts";
import { hostImagesOf } from "../definition/read-disks.ts";
import { vmNumber, vmUser } from "../definition/vm-number.ts";
import type { ObservedVm } from "../hypervisor/hypervisor.ts";
import { ENTER_HOLD_SCRIPT, STOP_HOLD_SCRIPT } from "../scripts.embedded.ts";
import { rewriteDisks } from "../storage/kinds.ts";
import { marksOf } from "../storage/marks.ts";
import { exportsOf, privatePath } from "../storage/nfs/exports.ts";
import { deviceOf } from "../storage/replicated/replicated.ts";
import type { HostContext } from "../tools/host-context.ts";
import { isInContainer } from "../tools/host-mounts.ts";
import { runToolOrThrow } from "../tools/run-tool.ts";

const STOP_TIMEOUT_MS = 40_000;

export class DiskHolds {
  readonly #context: HostContext;
  readonly #directory: string;

  constructor(context: HostContext, runDir: string) {
    this.#context = context;
    this.#directory = join(runDir, "holds");
  }

  /** Throws QuorateError on a host whose commands and node do not share their mounts and processes. */
  requireSupport(): void {
    if (isInContainer())
      throw new QuorateError(
        "USAGE",
        "A node in a container cannot hold disks.",
        "Use a host with Quorate's package.",
      );
  }

  has(vm: string): boolean {
    return existsSync(join(this.#directory, vm, "definition"));
  }

  inspect(): ObservedVm[] {
    const names = existsSync(this.#directory) ? readdirSync(this.#directory) : [];
    return names.filter((name) => this.has(name)).map((name) => ({ name, state: this.#stateOf(name) }));
  }

  #stateOf(vm: string): ObservedVm["state"] {
    if (existsSync(this.#open(vm))) return "running";
    return existsSync(this.#arrived(vm)) ? "incoming-complete" : "paused";
  }

  /** Stands for a stopped VM whose disks have all arrived, until `resume` follows the claim (ADR 117). */
  arrive(vm: string, xml: string): void {
    mkdirSync(this.#arrived(vm), { recursive: true, mode: 0o700 });
    this.#define(vm, xml);
  }

  /** The VM's storage must be prepared. `xml` is its stored definition. */
  start(vm: string, id: string, xml: string): void {
    mkdirSync(this.#open(vm), { recursive: true, mode: 0o700 });
    this.#define(vm, xml);
    writeFileSync(join(this.#open(vm), id), "");
  }

  /** Kills the commands, because a process that is merely stopped would leave its writes in the page cache. */
  async pause(vm: string): Promise<void> {
    rmSync(this.#open(vm), { recursive: true, force: true });
    const { domain, number } = this.#read(vm);
    rewriteDisks(domain, number);
    const devices = hostImagesOf(domain).flatMap(({ type, path }) => (type === "block" ? path : []));
    const command = ["sh", "-c", STOP_HOLD_SCRIPT, "stop", String(vmUser(number)), ...devices];
    await runToolOrThrow(this.#context, command, { timeoutMs: STOP_TIMEOUT_MS, isLowPriority: true });
  }

  /** The marker stays away, so no further command runs under a hold that was interrupted. */
  resume(vm: string): void {
    mkdirSync(this.#open(vm), { recursive: true });
    rmSync(this.#arrived(vm), { recursive: true, force: true });
  }

  async destroy(vm: string): Promise<void> {
    await this.pause(vm);
    rmSync(join(this.#directory, vm), { recursive: true, force: true });
  }

  /**
   * Returns the command line that runs its further arguments under the hold, or null if none may run. There the disks'
   * usual paths lead through the fence. `copyPaths` returns this host's files below a replication's DRBD devices.
   */
  launcher(vm: string, id: string, copyPaths: (replication: string) => readonly string[]): string[] | null {
    const marker = join(this.#open(vm), id);
    if (!existsSync(marker)) return null;
    const { domain, number } = this.#read(vm);
    const binds = [
      ...exportsOf(marksOf(domain, "nfs")).flatMap(({ path }) => [privatePath(number, path), path]),
      ...marksOf(domain, "replicated").flatMap((mark) => {
        const paths = new Set([mark["path"], copyPaths(mark["replication"] ?? "")[Number(mark["volume"])]]);
        return [...paths].flatMap((path) => (path === undefined ? [] : [deviceOf(mark), path]));
      }),
    ];
    const enter = ["sh", "-c", ENTER_HOLD_SCRIPT, "enter", String(vmUser(number)), marker];
    return ["unshare", "--mount", "--propagation", "slave", ...enter, ...binds, "--"];
  }

  #define(vm: string, xml: string): void {
    const definition = join(this.#directory, vm, "definition");
    writeFileSync(`${definition}.new`, xml);
    renameSync(`${definition}.new`, definition);
  }

  #arrived(vm: string): string {
    return join(this.#directory, vm, "arrived");
  }

  #open(vm: string): string {
    return join(this.#directory, vm, "open");
  }

  #read(vm: string) {
    const domain = parseDomain(readFileSync(join(this.#directory, vm, "definition"), "utf8"), vm);
    return { domain, number: vmNumber(readUuid(domain, vm, vm)) };
  }
}
