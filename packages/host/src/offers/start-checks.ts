/** Finds out whether this host can start any VM at all. */
import { tmpdir } from "node:os";
import { QuorateError } from "@quorate/contracts";
import { START_TEST_DOMAIN } from "../hypervisor/test-domains.ts";
import { linesOf, virsh, type VirshOptions } from "../hypervisor/virsh.ts";
import { withFile } from "../hypervisor/with-file.ts";
import type { HostContext } from "../tools/host-context.ts";
import { runTool } from "../tools/run-tool.ts";

/** libvirt writes to each of these when it starts a domain. */
const DIRECTORIES = ["/var/lib/libvirt/qemu", "/run/libvirt/qemu", "/var/log/libvirt/qemu"];
/** With a little more room a start may still fail, which `testStart` then shows. */
const LEAST_BYTES = 32 * 1024;
const LEAST_INODES = 4;
const START_TIMEOUT_MS = 60_000;
export const EMPTY_DOMAIN = `<domain type='qemu'><name>${START_TEST_DOMAIN}</name><memory unit='MiB'>16</memory>
<os><type${process.arch === "arm64" ? " machine='virt'" : ""}>hvm</type></os>
<devices><controller type='usb' model='none'/><memballoon model='none'/></devices></domain>`;

/** Returns the first directory that a start needs and whose file system is full. A child process asks, because a mount may hang. */
export async function findFullDirectory(context: HostContext): Promise<string | null> {
  const command = ["stat", "--file-system", "--format=%n %S %b %f %c %d", ...DIRECTORIES, tmpdir()];
  const { output } = await runTool(context, command, { isLowPriority: true });
  for (const line of output.split("\n")) {
    const [directory = "", ...counts] = line.split(" ");
    const [size = 0, blocks = 0, freeBlocks = 0, inodes = 0, freeInodes = 0] = counts.map(Number);
    // A file system without a limit, such as btrfs for inodes, reports a total of 0.
    if ((blocks > 0 && freeBlocks * size < LEAST_BYTES) || (inodes > 0 && freeInodes < LEAST_INODES))
      return directory;
  }
  return null;
}

/**
 * Starts a paused domain without devices, which libvirt destroys when virsh exits. Returns libvirt's refusal, or null.
 * Throws QuorateError if libvirt does not answer, or the domain of the last test is not gone yet.
 */
export async function testStart(context: HostContext, { uri }: VirshOptions): Promise<string | null> {
  const options = { uri, timeoutMs: START_TIMEOUT_MS };
  if (linesOf(await virsh(context, options, ["list", "--name"])).includes(START_TEST_DOMAIN))
    throw new QuorateError("MACHINE_EXISTS", "The domain of the last test has not ended yet.", "Try again.");
  try {
    await withFile(EMPTY_DOMAIN, (path) =>
      virsh(context, options, ["create", path, "--paused", "--autodestroy"]),
    );
    return null;
  } catch (error) {
    if (error instanceof QuorateError && ["HYPERVISOR_DOWN", "TOOL_MISSING"].includes(error.code))
      throw error;
    // A real start writes such a file too, so a failure of that counts as a refusal.
    const message = error instanceof Error ? error.message : String(error);
    return message.replace(/^.*?Failed to create domain from \S+ /, "").replace(/\.?$/, ".");
  }
}
