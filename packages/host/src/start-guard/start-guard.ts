/** Installs and feeds the libvirt hook that refuses a second start of a managed VM (ADR 66). */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { constants, mkdir, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { type GuardedVm, quotedForShell } from "@quorate/contracts";
import { START_GUARD_CHECK, START_GUARD_HOOK } from "../scripts.embedded.ts";
import { denialHint } from "../tools/distribution.ts";
import type { HostContext } from "../tools/host-context.ts";
import { isAccessible, replaceFile, textOf } from "../tools/host-files.ts";
import { isInContainer } from "../tools/host-mounts.ts";
import { serveRequests } from "../tools/request-socket.ts";
import { runTool } from "../tools/run-tool.ts";
import {
  DaemonScript,
  daemonStamp,
  type GuardGap,
  HOOKS_DIRECTORY,
  type ScriptTester,
  TEST_AGAIN,
} from "./daemon-script.ts";
import { formatGuardList, parseGuardList } from "./guard-list.ts";
import { serveStartRequests, type StartRequest } from "./start-requests.ts";

const HOOK = `${HOOKS_DIRECTORY}/qemu.d/quorate`;
export const DAEMONS: ReadonlySet<string> = new Set(["libvirtd", "virtqemud"]);
/** systemctl fails for a unit that does not exist, but not for a pattern without a match. */
export const RESTART_DAEMON =
  "Restart its daemon, which leaves the VMs running: systemctl try-restart 'libvirtd*.service' 'virtqemud*.service'";

export interface StartGuardOptions {
  readonly stateDir: string;
  readonly runDir: string;
  /** Stands for `/` in every path, in tests. */
  readonly root?: string;
}

export class StartGuard {
  readonly script: DaemonScript;
  readonly #context: HostContext;
  readonly #root: string;
  readonly #list: string;
  readonly #permits: string;
  /** Names the daemon that was running when the hook was installed, until that daemon has been reloaded. */
  readonly #unaware: string;

  constructor(context: HostContext, { stateDir, runDir, root = "/" }: StartGuardOptions) {
    this.#context = context;
    this.#root = root;
    const text = START_GUARD_HOOK.replace(/@STATE@|@RUN@/g, (name) =>
      quotedForShell(name === "@RUN@" ? runDir : stateDir),
    );
    this.script = new DaemonScript({ root, path: HOOK, text });
    this.#list = join(root, stateDir, "start-guard/vms");
    this.#permits = join(root, runDir, "start-guard/start");
    this.#unaware = join(root, runDir, "start-guard/unaware");
  }

  /**
   * Lets libvirt start or receive the domain of this name for the next two minutes. It never throws: libvirt needs the
   * same file system, and reports what is wrong with it.
   */
  permit(name: string): void {
    try {
      mkdirSync(this.#permits, { recursive: true });
      writeFileSync(join(this.#permits, name), "");
    } catch {
      // The start is tried regardless.
    }
  }

  revoke(name: string): void {
    try {
      rmSync(join(this.#permits, name), { force: true });
    } catch {
      // The permit expires.
    }
  }

  /** Has the hook ask before it refuses the start of a managed VM. Returns a function that ends this. */
  serve(handle: (request: StartRequest) => void): Promise<() => void> {
    return serveStartRequests(join(dirname(this.#permits), "requests/socket"), handle);
  }

  /** The hook only connects to this socket, in a test. `quorate check` sends a request, and waits for `retest`. */
  serveTests(retest: () => Promise<void>): Promise<() => void> {
    const path = join(dirname(this.#permits), "tests/socket");
    return serveRequests(path, (_, answer) => void retest().then(() => answer()));
  }

  async read(): Promise<GuardedVm[]> {
    return parseGuardList(await textOf(this.#list));
  }

  /** Stores the list, unless it is on disk already. Without any VM, the hook lets everything pass. */
  async write(vms: readonly GuardedVm[]): Promise<void> {
    if (vms.length === 0) return await rm(this.#list, { force: true });
    await replaceFile(join(dirname(this.#list), "check.pl"), START_GUARD_CHECK, 0o600);
    await replaceFile(this.#list, formatGuardList(vms), 0o600);
  }

  /** Ends the guard for good. Its hook goes too, because nothing would test it any more. */
  async remove(): Promise<void> {
    await this.write([]);
    const hook = join(this.#root, HOOK);
    // A lab's node has the computer's /etc, where the hook may be that of a real node.
    if (await isAccessible(dirname(this.#list), constants.F_OK)) await rm(hook, { force: true });
  }

  /** Installs or repairs the hook if libvirt may run it, and otherwise removes it. Null means that it is in force. */
  async install(tester: ScriptTester): Promise<{ startGuardGap: GuardGap | null; socketGap?: GuardGap }> {
    if (isInContainer() && !(await isAccessible(join(this.#root, HOOKS_DIRECTORY), constants.F_OK))) {
      const why = `this container does not have the host's ${HOOKS_DIRECTORY}`;
      return { startGuardGap: { why, remedy: "Mount it, as deploy/compose/compose.yaml does." } };
    }
    if (!(await this.script.isInstalled())) {
      await mkdir(dirname(this.#unaware), { recursive: true });
      await writeFile(this.#unaware, await daemonStamp(this.#root));
    }
    const result = await this.script.install(tester);
    if (result.outcome !== "runs") return { startGuardGap: await this.script.gapOf(result) };
    const startGuardGap = await this.#load();
    const { check, socket } = result.failures;
    const denied = (why: string) => ({ why, remedy: `${denialHint()} ${TEST_AGAIN}` });
    if (check !== undefined) return { startGuardGap: denied(`the hook cannot run its check (${check})`) };
    if (socket === undefined) return { startGuardGap };
    return { startGuardGap, socketGap: denied(`libvirt cannot connect to Quorate's sockets (${socket})`) };
  }

  /** Has libvirt look for the hook. It must have answered before, because a daemon that is still starting ignores a reload. */
  async #load(): Promise<GuardGap | null> {
    const unaware = await textOf(this.#unaware);
    if (unaware === "") return null;
    if (unaware === (await daemonStamp(this.#root)) && !(await this.#reload(unaware)))
      return { why: "libvirt has not loaded the hook yet", remedy: RESTART_DAEMON };
    await rm(this.#unaware, { force: true });
    return null;
  }

  /** Does what `systemctl reload` does. It fails in a container that does not see the host's processes. */
  async #reload(daemon: string): Promise<boolean> {
    const pid = /^\d+/.exec(daemon)?.[0];
    if (pid === undefined || !DAEMONS.has((await textOf(join(this.#root, "proc", pid, "comm"))).trim()))
      return false;
    const command = ["sh", "-c", 'kill -HUP "$1"', "reload", pid];
    return (await runTool(this.#context, command, { isLowPriority: true })).exitCode === 0;
  }
}
