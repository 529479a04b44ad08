import { QuorateError } from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import { planImageCommand } from "@quorate/core-vm";
import {
  type ImageRequest,
  imagesAfter,
  needsWrapper,
  processStampOf,
  type QemuImgWrapper,
} from "@quorate/host/resources";
import { monotonicUs } from "@quorate/runtime";
import type { Baselines } from "../domains/baselines.ts";
import type { ReleasedVms } from "./released-vms.ts";
import { disksUnavailable, SnapshotHold, type SnapshotHoldDeps } from "./snapshot-hold.ts";

interface Deps extends SnapshotHoldDeps {
  readonly wrapper: Pick<QemuImgWrapper, "serve">;
  readonly baselines: Pick<Baselines, "all" | "load">;
  readonly released: Pick<ReleasedVms, "awaitRemoval">;
  logFailure(error: unknown, what: string): void;
}

interface Session {
  readonly hold: SnapshotHold;
  /** Set while the hold waits for the next disk. */
  timer?: NodeJS.Timeout | undefined;
}

/** A snapshot need not have every disk, so the request for the last one may never come. */
const NEXT_DISK_MS = 3000;
const END_RETRY_MS = 5000;
const END_WAIT = { everyMs: 20, limitMs: 10_000 };

/** Runs libvirt's qemu-img for the snapshot of a stopped VM, under a hold of its disks (ADR 79). */
export class ToolSnapshots {
  readonly #deps: Deps;
  readonly #sessions = new Map<string, Session>();
  #serving: Promise<(() => void) | void> | undefined;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Begins to listen once the configuration asks for it. */
  review(): void {
    const { vmLoop, wrapper, logFailure } = this.#deps;
    if (vmLoop.host.config.followsTools !== true) return;
    this.#serving ??= wrapper
      .serve((request) => void this.#take(request))
      .catch((error: unknown) => logFailure(error, "libvirt cannot make snapshots of stopped VMs"));
  }

  async close(): Promise<void> {
    (await this.#serving)?.();
  }

  isWaiting(vm: string): boolean {
    return this.#sessions.has(vm);
  }

  /** Ends a hold that waits for another disk. libvirt has begun a start, so none will come. */
  async endHold(vm: string): Promise<void> {
    const session = this.#sessions.get(vm);
    if (session?.timer !== undefined) void this.#end(vm, session);
    await poll(() => !this.#sessions.has(vm), END_WAIT);
  }

  async #take(request: ImageRequest): Promise<void> {
    try {
      request.finish(await this.#carryOut(request));
    } catch (error) {
      this.#deps.logFailure(error, "a tool's snapshot of a stopped VM has failed");
      request.refuse(error instanceof QuorateError ? `${error.message} ${error.hint}` : String(error));
    }
  }

  async #carryOut(request: ImageRequest): Promise<"done" | "pass"> {
    const { vmLoop, baselines, released } = this.#deps;
    await baselines.load();
    const { image, overlayIn } = request;
    const isItsDomain = (xml: string) =>
      overlayIn === undefined ? imagesAfter(xml, image) !== null : xml.includes(overlayIn);
    const baseline = baselines.all.values().find(({ xml }) => isItsDomain(xml ?? ""));
    if (baseline?.xml == null) return "pass";
    const { vm, xml, isPlain } = baseline;
    if (isPlain === true) return await released.awaitRemoval(vm).then(() => "pass" as const);
    const hasProcess = (await processStampOf(vm)) !== null;
    const session = this.#sessions.get(vm);
    const hold = session === undefined ? "none" : session.timer === undefined ? "busy" : "idle";
    const facts = {
      vm,
      stored: vmLoop.inventory.find(vm),
      needsHold: overlayIn !== undefined || needsWrapper(xml),
      hasProcess,
    };
    const plan = planImageCommand(vmLoop.host, { ...facts, hold }, monotonicUs());
    if (plan === "pass") return plan;
    if (plan !== "hold") throw disksUnavailable(vm, plan.objection);
    // In a revert, libvirt goes on to delete the old overlays through the mount of the hold.
    await this.#runUnderHold(vm, request, overlayIn === undefined && imagesAfter(xml, image) === 0);
    return "done";
  }

  async #runUnderHold(vm: string, request: ImageRequest, isLastDisk: boolean): Promise<void> {
    const session = this.#sessions.getOrInsertComputed(vm, () => ({
      hold: new SnapshotHold(this.#deps, vm),
    }));
    clearTimeout(session.timer);
    session.timer = undefined;
    try {
      await session.hold.run(request);
    } finally {
      if (isLastDisk) await this.#end(vm, session);
      else session.timer = setTimeout(() => void this.#end(vm, session), NEXT_DISK_MS).unref();
    }
  }

  /** It never rejects, because libvirt has to learn what has become of the snapshot. */
  async #end(vm: string, session: Session): Promise<void> {
    clearTimeout(session.timer);
    session.timer = undefined;
    try {
      await session.hold.end();
      this.#sessions.delete(vm);
    } catch (error) {
      if (error instanceof QuorateError && error.code === "MACHINE_UNKNOWN")
        return void this.#sessions.delete(vm);
      this.#deps.logFailure(error, `the disks of ${vm} are still held after a snapshot`);
      setTimeout(() => void this.#end(vm, session), END_RETRY_MS).unref();
    }
  }
}
