import { randomUUID } from "node:crypto";
import { QuorateError, quotedForShell } from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import type { InstanceEnd, VmsLoop } from "@quorate/core-vm";
import type { Hypervisor } from "@quorate/host";
import type { ImageRequest } from "@quorate/host/resources";
import type { VmStorage } from "../storage/vm-storage.ts";

export interface SnapshotHoldDeps {
  readonly vmLoop: Pick<VmsLoop, "host" | "inventory" | "toHost">;
  readonly hypervisor: Pick<Hypervisor, "endOf">;
  readonly storage: Pick<VmStorage, "leaveAfterEnd">;
  /** Resolves when a quorum has stored it. Throws QuorateError. */
  changeHold(vm: string, action: "begin" | "end", id: string): Promise<unknown>;
  launcher(vm: string, id: string): string[] | null;
}

/** libvirt lists no domains meanwhile. */
const WAIT = { everyMs: 100, limitMs: 30_000 };
/** The event that tells how the VM has ended comes through another process. */
const END_WAIT = { everyMs: 20, limitMs: 1000 };

/** The hold for one snapshot of a stopped VM. libvirt runs qemu-img for each disk, and the VM must not start in between. */
export class SnapshotHold {
  readonly #deps: SnapshotHoldDeps;
  readonly #vm: string;
  #id: string | undefined;
  #launcher: readonly string[] | undefined;
  #hasReverted = false;
  /** libvirt goes on with the other disks after a revert has failed. */
  #revertFailure: QuorateError | undefined;

  constructor(deps: SnapshotHoldDeps, vm: string) {
    this.#deps = deps;
    this.#vm = vm;
  }

  /** Throws QuorateError. */
  async run(request: ImageRequest): Promise<void> {
    if (this.#revertFailure !== undefined) throw this.#revertFailure;
    try {
      this.#launcher ??= await this.#begin(request);
      await request.run(this.#launcher);
      this.#hasReverted ||= request.isRevert;
    } catch (error) {
      if (!request.isRevert || !(error instanceof QuorateError)) throw error;
      const hint = `Only some disks are reverted, so they stay held. Before you revert again: quorate vm hold --end ${quotedForShell(this.#vm)}`;
      this.#revertFailure = this.#hasReverted ? new QuorateError(error.code, error.message, hint) : error;
      throw this.#revertFailure;
    }
  }

  /** Throws QuorateError if it has to be repeated. */
  async end(): Promise<void> {
    const { vmLoop, changeHold } = this.#deps;
    if (this.#id === undefined || (this.#hasReverted && this.#revertFailure !== undefined)) return;
    if (vmLoop.host.vms[this.#vm]?.record?.started?.hold === this.#id)
      await this.#deps.storage.leaveAfterEnd(this.#vm);
    await changeHold(this.#vm, "end", this.#id);
    await poll(() => this.#hasNoPlacement() && vmLoop.host.vms[this.#vm]?.record?.hold === undefined, WAIT);
  }

  async #begin({ isRevert }: ImageRequest): Promise<readonly string[]> {
    const { vmLoop, changeHold, launcher } = this.#deps;
    const vm = this.#vm;
    // The VM may have ended a moment ago, as it does in a revert.
    const how = isRevert ? "reverted" : await this.#lastEnd();
    const tell = () => vmLoop.toHost({ kind: "tool-wait", vm, how });
    const isStopped = () => vmLoop.inventory.find(vm)?.record.wanted === "stopped";
    // This host must not count as one whose libvirt is down until the hold is placed.
    const telling = setInterval(tell, 1000);
    try {
      tell();
      await poll(() => !isStopped() || this.#hasNoPlacement(), WAIT);
      if (!isStopped()) throw disksUnavailable(vm, "it should run, and is being started again");
      const id = (this.#id ??= randomUUID());
      await changeHold(vm, "begin", id);
      const ready = await poll(() => launcher(vm, id), WAIT);
      if (ready === null) throw disksUnavailable(vm, "they could not be attached in time");
      return ready;
    } finally {
      clearInterval(telling);
    }
  }

  async #lastEnd(): Promise<InstanceEnd> {
    if (this.#hasNoPlacement()) return "shut-down";
    return (await poll(() => this.#deps.hypervisor.endOf(this.#vm), END_WAIT)) ?? "died";
  }

  #hasNoPlacement(): boolean {
    const { record, saved } = this.#deps.vmLoop.host.vms[this.#vm] ?? {};
    return record?.released !== null && saved?.released !== null;
  }
}

export function disksUnavailable(vm: string, why: string): QuorateError {
  return new QuorateError(
    "MACHINE_BUSY",
    `libvirt cannot have the disks of ${vm}: ${why}.`,
    `See: quorate vm show ${quotedForShell(vm)}`,
  );
}
