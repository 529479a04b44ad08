/** Installs and serves the program that libvirt's daemon runs in the place of qemu-img (ADR 79). */
import { chmod, constants } from "node:fs/promises";
import { join } from "node:path";
import { quotedForShell } from "@quorate/contracts";
import { pathOf } from "../definition/disk-layers.ts";
import { vmUser } from "../definition/vm-number.ts";
import { attribute, elementsIn, readXml } from "../definition/xml-elements.ts";
import { QEMU_IMG_WRAPPER } from "../scripts.embedded.ts";
import {
  DaemonScript,
  DRIVER_PID,
  type GuardGap,
  HOOKS_DIRECTORY,
  type ScriptTester,
} from "../start-guard/daemon-script.ts";
import { DAEMONS, RESTART_DAEMON, type StartGuardOptions } from "../start-guard/start-guard.ts";
import { mayHaveMarks } from "../storage/marks.ts";
import {
  MOUNTS_DIRECTORY,
  mountsDirectoryOf,
  privatePath,
  withoutPrivatePaths,
} from "../storage/nfs/exports.ts";
import type { BackingImages } from "../storage/storage-kind.ts";
import type { HostContext } from "../tools/host-context.ts";
import { isAccessible, replaceFile, textOf } from "../tools/host-files.ts";
import { isInContainer } from "../tools/host-mounts.ts";
import { serveRequests } from "../tools/request-socket.ts";
import { runTool, runToolOrThrow } from "../tools/run-tool.ts";

/** The daemon's AppArmor profile lets it run what is below the hooks. It takes nothing in this directory for a hook. */
const DIRECTORY = `${HOOKS_DIRECTORY}/quorate-bin`;
/** What systemd gives a service. */
const PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
const DROP_IN = `# Installed by Quorate. See vm-virsh.md in its manual.\n[Service]\nEnvironment=PATH=${DIRECTORY}:${PATH}\n`;
const RELOAD_TIMEOUT_MS = 60_000;
/** Deleting a snapshot of a large image can take hours. */
const SNAPSHOT_TIMEOUT_MS = 86_400_000;
/** An NFSv4 server opens no file for 90 s after its restart. */
const CREATE_TIMEOUT_MS = 120_000;
/** The directory may be root's. Where root is squashed, this leaves nothing, and the VM's user creates the file itself. */
const CREATE_FOR_USER = 'set -Ce; umask 077; : >"$1"; chown "$2:$2" "$1" || rm "$1"';

/** libvirt creates, applies or deletes an internal snapshot of a domain that has no process, or creates an overlay. */
export interface ImageRequest {
  readonly image: string;
  readonly isRevert: boolean;
  /** For an overlay on `image`: the directory of the VM's own NFS mounts, with a final slash. */
  readonly overlayIn?: string;
  /** Runs libvirt's command behind the launcher of a hold. Throws QuorateError. */
  run(launcher: readonly string[]): Promise<unknown>;
  /** With `pass`, the wrapper runs the command itself. */
  finish(outcome: "done" | "pass"): void;
  refuse(text: string): void;
}

/** Whether a stored definition may have snapshots on disks that Quorate attaches. */
export function needsWrapper(xml: string): boolean {
  return (
    mayHaveMarks(xml) && elementsIn(readXml(xml), "*").some((each) => attribute(each, "type") === "qcow2")
  );
}

export class QemuImgWrapper {
  readonly script: DaemonScript;
  readonly #context: HostContext;
  readonly #root: string;
  readonly #socket: string;
  readonly #overlays = new Map<string, { path: string; format: string }>();

  constructor(context: HostContext, { runDir, root = "/" }: Omit<StartGuardOptions, "stateDir">) {
    this.#context = context;
    this.#root = root;
    this.#socket = join(root, runDir, "qemu-img/socket");
    const text = QEMU_IMG_WRAPPER.replace("@PATH@", PATH).replace("@SOCKET@", () =>
      quotedForShell(this.#socket),
    );
    // libvirt 9 remembers where it has found qemu-img.
    this.script = new DaemonScript({
      root,
      path: `${DIRECTORY}/qemu-img`,
      text,
      fallback: "/usr/bin/qemu-img",
    });
  }

  /** Returns null if libvirt uses it. The daemon is not restarted, because that would break other programs' backups. */
  async install(tester: ScriptTester): Promise<GuardGap | null> {
    if (isInContainer()) return { why: "Quorate runs in a container", remedy: "Use its package." };
    const at = (path: string) => join(this.#root, path);
    const result = await this.script.install(tester);
    if (result.outcome !== "runs") return await this.script.gapOf(result);
    // libvirt also runs it as the owner of a new volume.
    await chmod(at(DIRECTORY), 0o755);
    const hasSystemd = await isAccessible(at("/run/systemd/system"), constants.F_OK);
    if (hasSystemd) await this.#installDropIns();
    const environment = await textOf(at(`/proc/${(await textOf(at(DRIVER_PID))).trim()}/environ`));
    if (environment.includes(`PATH=${DIRECTORY}:`)) return null;
    const remedy = hasSystemd ? RESTART_DAEMON : `Start its daemon with ${DIRECTORY} first in its PATH.`;
    return { why: "it does not use Quorate's wrapper for qemu-img yet", remedy };
  }

  /** Returns a function that stops listening. */
  serve(handle: (request: ImageRequest) => void): Promise<() => void> {
    return serveRequests(this.#socket, ([flag = "", image = "", ...snapshot], answer) => {
      if (flag.startsWith("create "))
        return handle({
          ...this.#creation(flag.slice("create ".length), image, snapshot.join("\n")),
          finish: answer,
          refuse: answer,
        });
      const command = ["qemu-img", "snapshot", flag, snapshot.join("\n"), image];
      const options = { timeoutMs: SNAPSHOT_TIMEOUT_MS, isLowPriority: true } as const;
      const run = (launcher: readonly string[]) =>
        runToolOrThrow({ ...this.#context, commandPrefix: launcher }, command, options);
      handle({ image, isRevert: flag === "-a", run, finish: answer, refuse: answer });
    });
  }

  /** The overlays that were created for this persistent definition, with their backing images. */
  overlaysIn(xml: string): BackingImages {
    const named = elementsIn(readXml(xml), "source").map(pathOf);
    const found = new Map([...this.#overlays].filter(([path]) => named.some((each) => each.endsWith(path))));
    for (const { path } of found.values()) {
      const below = this.#overlays.get(path);
      if (below !== undefined) found.set(path, below);
    }
    return found;
  }

  /** Call this once the stored definition names the overlays, because a later merge may change their backing images. */
  forgetOverlays(overlays: BackingImages): void {
    for (const path of overlays.keys()) this.#overlays.delete(path);
  }

  #creation(type: string, settings: string, target: string): Omit<ImageRequest, "finish" | "refuse"> {
    const [, format = "", escaped = ""] = /^backing_fmt=(\w+),backing_file=(.*)/.exec(settings) ?? [];
    const image = escaped.replaceAll(",,", ",");
    const number = parseInt(image.slice(MOUNTS_DIRECTORY.length + 1), 10);
    const overlay = withoutPrivatePaths(target);
    const options = { timeoutMs: CREATE_TIMEOUT_MS, isLowPriority: true } as const;
    const run = async (commandPrefix: readonly string[]) => {
      const file = [privatePath(number, overlay), String(vmUser(number))];
      await runTool(this.#context, ["sh", "-c", CREATE_FOR_USER, "create", ...file], options);
      const command = ["qemu-img", "create", "-f", type, "-o", settings, target];
      await runToolOrThrow({ ...this.#context, commandPrefix }, command, options);
      this.#overlays.set(overlay, { path: withoutPrivatePaths(image), format });
    };
    return { image, isRevert: false, overlayIn: `${mountsDirectoryOf(number)}/`, run };
  }

  async #installDropIns(): Promise<void> {
    const paths = [...DAEMONS].map((name) =>
      join(this.#root, `/etc/systemd/system/${name}.service.d/quorate-path.conf`),
    );
    const written = await Promise.all(paths.map((path) => replaceFile(path, DROP_IN, 0o644)));
    const options = { timeoutMs: RELOAD_TIMEOUT_MS, isLowPriority: true } as const;
    if (written.includes(true)) await runToolOrThrow(this.#context, ["systemctl", "daemon-reload"], options);
  }
}
