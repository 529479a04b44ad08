/** Installs and feeds the libvirt hook that refuses a second start of a managed VM (ADR 66). */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import {
  access,
  chmod,
  constants,
  mkdir,
  open,
  readFile,
  rename,
  rm,
  stat,
  writeFile,
} from "node:fs/promises";
import { dirname, join } from "node:path";
import { quotedForShell } from "@quorate/contracts";
import { STATUS_DIRECTORY } from "../hypervisor/status-files.ts";
import { START_GUARD_CHECK, START_GUARD_HOOK } from "../scripts.embedded.ts";
import type { HostContext } from "../tools/host-context.ts";
import { isInContainer } from "../tools/host-mounts.ts";
import { runTool } from "../tools/run-tool.ts";
import { formatGuardList, type GuardedVm, parseGuardList } from "./guard-list.ts";
import { serveStartRequests, type StartRequest } from "./start-requests.ts";

const HOOKS_DIRECTORY = "/etc/libvirt/hooks";
const HOOK = `${HOOKS_DIRECTORY}/qemu.d/quorate`;
/** The daemon that has libvirt's QEMU driver writes its pid here, whether it is libvirtd or virtqemud. */
const DRIVER_PID = `${STATUS_DIRECTORY}/driver.pid`;
const DAEMONS = new Set(["libvirtd", "virtqemud"]);

export interface StartGuardOptions {
  readonly stateDir: string;
  readonly runDir: string;
  /** Stands for `/` in every path, in tests. */
  readonly root?: string;
}

/** Why the guard is not in force. */
export interface GuardGap {
  readonly why: string;
  readonly remedy: string;
}

export class StartGuard {
  readonly #context: HostContext;
  readonly #root: string;
  readonly #hookText: string;
  readonly #list: string;
  readonly #permits: string;
  /** Names the daemon that was running when the hook was installed, until that daemon has been reloaded. */
  readonly #unaware: string;

  constructor(context: HostContext, { stateDir, runDir, root = "/" }: StartGuardOptions) {
    this.#context = context;
    this.#root = root;
    this.#hookText = START_GUARD_HOOK.replace(/@STATE@|@RUN@/g, (name) =>
      quotedForShell(name === "@RUN@" ? runDir : stateDir),
    );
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

  async read(): Promise<GuardedVm[]> {
    return parseGuardList(await textOf(this.#list));
  }

  /** Stores the list, unless it is on disk already. Without any VM, the hook lets everything pass. */
  async write(vms: readonly GuardedVm[]): Promise<void> {
    if (vms.length === 0) return await rm(this.#list, { force: true });
    await replaceFile(join(dirname(this.#list), "check.pl"), START_GUARD_CHECK, 0o600);
    await replaceFile(this.#list, formatGuardList(vms), 0o600);
  }

  /**
   * Installs or repairs the hook, and has libvirt look for it. Returns null if it is in force. Call it only after libvirt
   * has answered, because a daemon that is still starting ignores a reload.
   */
  async install(): Promise<GuardGap | null> {
    const [hooks, hook] = [join(this.#root, HOOKS_DIRECTORY), join(this.#root, HOOK)];
    if (isInContainer() && !(await isAccessible(hooks, constants.F_OK)))
      return {
        why: `this container does not have the host's ${HOOKS_DIRECTORY}`,
        remedy: "Mount it, as deploy/compose/compose.yaml does.",
      };
    if (!(await isAccessible(hook, constants.X_OK))) {
      await mkdir(dirname(this.#unaware), { recursive: true });
      await writeFile(this.#unaware, await this.#daemon());
    }
    // libvirt would run a half-written file in qemu.d, and kill the VMs for which that fails.
    await replaceFile(hook, this.#hookText, 0o755, join(hooks, ".quorate.new"));
    if (!(await isAccessible(hook, constants.X_OK)))
      return { why: `${HOOK} cannot be executed`, remedy: "Mount its file system without noexec." };
    const unaware = await textOf(this.#unaware);
    if (unaware === "") return null;
    if (unaware === (await this.#daemon()) && !(await this.#reload(unaware)))
      return {
        why: "libvirt has not loaded the hook yet",
        remedy: "Restart its daemon, which leaves the VMs running: systemctl try-restart libvirtd virtqemud",
      };
    await rm(this.#unaware, { force: true });
    return null;
  }

  /** Returns the daemon's pid and start time. */
  async #daemon(): Promise<string> {
    const path = join(this.#root, DRIVER_PID);
    const status = await stat(path).catch(() => null);
    return `${(await textOf(path)).trim()} ${status?.mtimeMs ?? 0}`;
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

function textOf(path: string): Promise<string> {
  return readFile(path, "utf8").catch(() => "");
}

function isAccessible(path: string, mode: number): Promise<boolean> {
  return access(path, mode).then(
    () => true,
    () => false,
  );
}

/** After a power cut the file has its old content or the new one. */
async function replaceFile(path: string, text: string, mode: number, temporary = `${path}.new`) {
  const status = await stat(path).catch(() => null);
  if (status !== null && (status.mode & 0o777) === mode && (await textOf(path)) === text) return;
  await mkdir(dirname(path), { recursive: true });
  await writeFile(temporary, text, { mode, flush: true });
  await chmod(temporary, mode);
  await rename(temporary, path);
  const directory = await open(dirname(path), "r");
  try {
    await directory.sync();
  } finally {
    await directory.close();
  }
}
