/** Keeps the hook and the wrapper for qemu-img installed and tested, and knows why they are not in force. */
import { BackgroundJob } from "@quorate/contracts/jobs";
import type { QemuImgWrapper } from "../disk-holds/qemu-img-wrapper.ts";
import type { GuardGap, ScriptTester } from "./daemon-script.ts";
import type { StartGuard } from "./start-guard.ts";

/** Each test leaves an error in libvirt's log, so one that has passed is not repeated without a cause. */
const RETEST_MS = 280_000;

export interface ScriptGaps {
  /** Null if the guard is in force, and undefined if there is nothing to guard. */
  readonly startGuardGap?: GuardGap | null | undefined;
  readonly wrapperGap?: GuardGap | undefined;
  readonly socketGap?: GuardGap | undefined;
}

interface ScriptInstallerOptions extends ScriptTester {
  readonly guard: StartGuard;
  readonly wrapper: QemuImgWrapper;
  logFailure(error: unknown): void;
}

export class ScriptInstaller {
  readonly #options: ScriptInstallerOptions;
  readonly #job = new BackgroundJob(() => this.#pass());
  /** Each is called when a test that began after its request has ended. */
  readonly #requests: (() => void)[] = [];
  #needs = { hook: false, wrapper: false };
  #gaps: ScriptGaps = {};
  #testedAtMs = performance.now();
  #stopServing: (() => void) | undefined;
  #isClosed = false;

  constructor(options: ScriptInstallerOptions) {
    this.#options = options;
  }

  get gaps(): ScriptGaps {
    return this.#gaps;
  }

  /** Installs what is needed. What is installed already is tested even if it is not, since libvirt still runs it. */
  review(needs: { hook: boolean; wrapper: boolean }): void {
    this.#needs = needs;
    this.#job.run();
  }

  retest(): Promise<void> {
    return new Promise((resolve) => {
      this.#requests.push(resolve);
      this.#job.run();
    });
  }

  /** The promise may have to wait for libvirt. */
  close(): Promise<void> {
    this.#isClosed = true;
    this.#stopServing?.();
    return this.#job.close();
  }

  async #pass(): Promise<void> {
    const { guard, wrapper } = this.#options;
    const [needs, requests] = [this.#needs, this.#requests.splice(0)];
    const hasGap = Object.values(this.#gaps).some(Boolean);
    if (requests.length > 0 || (hasGap && performance.now() - this.#testedAtMs > RETEST_MS)) {
      this.#testedAtMs = performance.now();
      for (const { script } of [guard, wrapper]) script.forgetTest();
    }
    const ofHook = await this.#installHook(needs.hook).catch((error: unknown) => {
      const startGuardGap = unwrittenGap(error);
      if (startGuardGap.why !== this.#gaps.startGuardGap?.why) this.#options.logFailure(error);
      return { startGuardGap };
    });
    const wrapperGap = await this.#installWrapper(needs.wrapper).catch(unwrittenGap);
    this.#gaps = { ...ofHook, wrapperGap: wrapperGap ?? undefined };
    for (const answer of requests) answer();
  }

  async #installHook(isNeeded: boolean): Promise<ScriptGaps> {
    const { guard } = this.#options;
    if (!isNeeded && !(await guard.script.isInstalled())) return {};
    this.#stopServing ??= await guard.serveTests(() => this.retest());
    if (this.#isClosed) {
      this.#stopServing();
      return {};
    }
    // A test without the list says nothing about the check.
    if (isNeeded && this.#gaps.startGuardGap === undefined) guard.script.forgetTest();
    if (isNeeded) return await guard.install(this.#options);
    const result = await guard.script.install(this.#options);
    return result.outcome === "unproven" ? { startGuardGap: await guard.script.gapOf(result) } : {};
  }

  async #installWrapper(isNeeded: boolean): Promise<GuardGap | null> {
    const { wrapper } = this.#options;
    if (isNeeded) return await wrapper.install(this.#options);
    if (await wrapper.script.isInstalled()) await wrapper.script.install(this.#options);
    return null;
  }
}

export function unwrittenGap(error: unknown): GuardGap {
  return {
    why: `its files could not be written: ${error instanceof Error ? error.message : String(error)}`,
    remedy: "Repair that file system, or free space on it. It is tried again automatically.",
  };
}
