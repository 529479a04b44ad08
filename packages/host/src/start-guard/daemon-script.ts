/** A script for libvirt's daemon, which is installed only while the daemon may run it (ADR 66). */
import { constants, lstat, rm, stat, symlink } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import type { Reason } from "@quorate/contracts";
import { STATUS_DIRECTORY } from "../hypervisor/status-files.ts";
import { denialHint } from "../tools/distribution.ts";
import { isAccessible, replaceFile, textOf } from "../tools/host-files.ts";
import type { DaemonTest, TestResult } from "./daemon-test.ts";

export const HOOKS_DIRECTORY = "/etc/libvirt/hooks";
/** The daemon that has libvirt's QEMU driver writes its pid here, whether it is libvirtd or virtqemud. */
export const DRIVER_PID = `${STATUS_DIRECTORY}/driver.pid`;
export const TEST_AGAIN = "It is tested again within five minutes, and by quorate check.";

/** Why something is not in force. */
export interface GuardGap {
  readonly why: string;
  readonly remedy: string;
}

export interface ScriptTester {
  readonly test: DaemonTest;
  logReason(reason: Reason): void;
}

interface DaemonScriptOptions {
  readonly root: string;
  readonly path: string;
  readonly text: string;
  /** A link to this program takes the place of a script that is removed. */
  readonly fallback?: string;
}

/** Returns the daemon's pid and start time. */
export async function daemonStamp(root: string): Promise<string> {
  const path = join(root, DRIVER_PID);
  const status = await stat(path).catch(() => null);
  return `${(await textOf(path)).trim()} ${status?.mtimeMs ?? 0}`;
}

export class DaemonScript {
  readonly #options: DaemonScriptOptions;
  readonly #file: string;
  /** It has the script's file system and label, but libvirt looks into no subdirectory. */
  readonly #copy: string;
  /** Exists if the daemon runs the copy but not the script, so that no harmless test can show the denial's end. */
  readonly #denial: string;
  #last: { daemon: string; result: TestResult } | undefined;

  constructor(options: DaemonScriptOptions) {
    const { root, path } = options;
    this.#options = options;
    this.#file = join(root, path);
    this.#copy = join(dirname(path), ".quorate-test", basename(path));
    this.#denial = `${HOOKS_DIRECTORY}/.quorate-denied-${basename(path)}`;
  }

  /** libvirt also goes by the mode alone. */
  async isInstalled(): Promise<boolean> {
    const status = await lstat(this.#file).catch(() => null);
    return status?.isFile() === true && (status.mode & 0o111) !== 0;
  }

  /** Makes the next `install` test again. */
  forgetTest(): void {
    this.#last = undefined;
  }

  /** Installs, repairs or removes the script. A result holds while the file and the daemon stay the same. */
  async install(tester: ScriptTester): Promise<TestResult> {
    const daemon = await daemonStamp(this.#options.root);
    const isInstalled = await this.isInstalled();
    const isRewritten = isInstalled && (await this.#write());
    const last = this.#last?.daemon === daemon && !isRewritten ? this.#last.result : undefined;
    if (last?.outcome === (isInstalled ? "runs" : "denied")) return last;
    const result = await (isInstalled ? this.#testInPlace(tester) : this.#add(tester));
    this.#last = { daemon, result };
    return result;
  }

  async gapOf(result: Exclude<TestResult, { outcome: "runs" }>): Promise<GuardGap> {
    const { root, path } = this.#options;
    if (result.outcome === "unproven") {
      const state = (await this.isInstalled()) ? "stays installed" : "is not installed";
      return {
        why: `it is unproven that libvirt may run ${path}, which ${state} (${result.cause})`,
        remedy: result.hint ?? "Remove that cause. It is tested again automatically.",
      };
    }
    const isFinal = await isAccessible(join(root, this.#denial), constants.F_OK);
    const mount = "Its file system must not be noexec for the daemon.";
    return {
      why: `libvirt may not run ${path} (${result.cause}), so it is not installed`,
      remedy: `${mount} ${denialHint()} ${isFinal ? `Then run \`rm ${this.#denial}\`. ` : ""}${TEST_AGAIN}`,
    };
  }

  async #add(tester: ScriptTester): Promise<TestResult> {
    const cause = await textOf(join(this.#options.root, this.#denial));
    if (cause !== "") return { outcome: "denied", cause: cause.trim() };
    const result = await this.#testCopy(tester);
    if (result.outcome !== "runs") return result;
    await this.#write();
    return await this.#testInPlace(tester);
  }

  async #testInPlace(tester: ScriptTester): Promise<TestResult> {
    const { root, path, fallback } = this.#options;
    const result = await tester.test(path);
    if (result.outcome !== "denied") return result;
    await rm(this.#file, { force: true });
    if (fallback !== undefined) await symlink(fallback, this.#file);
    const message = `${path} was removed, because libvirt may not run it: ${result.cause}.`;
    tester.logReason({ code: "LIBVIRT_SCRIPT_REMOVED", message, facts: { path } });
    if ((await this.#testCopy(tester)).outcome === "runs")
      await replaceFile(join(root, this.#denial), `${result.cause}\n`, 0o644);
    return result;
  }

  async #testCopy({ test }: ScriptTester): Promise<TestResult> {
    const copy = join(this.#options.root, this.#copy);
    try {
      await replaceFile(copy, this.#options.text, 0o755);
      return await test(this.#copy);
    } finally {
      await rm(dirname(copy), { recursive: true, force: true });
    }
  }

  /** libvirt would run a half-written file in qemu.d, and kill the VMs for which that fails. */
  #write(): Promise<boolean> {
    const { root, text } = this.#options;
    return replaceFile(this.#file, text, 0o755, join(root, HOOKS_DIRECTORY, ".quorate.new"));
  }
}
