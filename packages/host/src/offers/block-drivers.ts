import { libvirtAccount } from "../hypervisor/libvirt-account.ts";
import type { HostContext } from "../tools/host-context.ts";
import { inHostMounts } from "../tools/host-mounts.ts";
import { runTool } from "../tools/run-tool.ts";
import { asUser } from "../tools/setpriv.ts";
import type { Requirement } from "./types.ts";
import { driverKey, type EmulatorFacts, platformKey } from "./verdicts.ts";

const TIMEOUT_MS = 20_000;

/**
 * Has QEMU load each block driver that is required. libvirt does not report them, and `-drive format=help` also lists
 * modules that are not installed. The drive names no server, so QEMU ends with an error and connects to nothing.
 */
export async function readBlockDrivers(
  context: HostContext,
  requirements: readonly Requirement[],
  emulators: EmulatorFacts | null,
): Promise<Map<string, boolean>> {
  const found = new Map<string, boolean>();
  for (const each of requirements) {
    if (each.kind !== "block driver") continue;
    const emulator = emulators?.platforms.get(platformKey(each.platform))?.path ?? "";
    if (emulator === "") continue;
    const { user, group } = libvirtAccount();
    const drive = `if=none,readonly=on,driver=${each.name}`;
    const command = [
      ...asUser(user, group),
      emulator,
      ...["-machine", "none", "-nodefaults", "-no-user-config", "-display", "none", "-drive", drive],
    ];
    const result = await runTool(inHostMounts(context), command, {
      timeoutMs: TIMEOUT_MS,
      isLowPriority: true,
    }).catch(() => null);
    // Any other message comes from a QEMU that did not get as far, or from a container that may not run it.
    if (result?.errorOutput.includes(`-drive ${drive}: `) === true)
      found.set(driverKey(each), !/Unknown driver|is not whitelisted/.test(result.errorOutput));
  }
  return found;
}
