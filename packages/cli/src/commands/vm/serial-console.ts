/** `quorate vm console`: `virsh console` on whichever host runs the VM. */
import { spawnSync } from "node:child_process";
import { QuorateError, quotedForShell } from "@quorate/contracts";
import { uuidOf } from "@quorate/host/identity";
import type { NodeDirs } from "@quorate/queries";
import type { CommandResult } from "../../output.ts";
import { DEFINE_LIMIT_MS } from "./define.ts";
import { locateVm } from "./libvirt-uri.ts";
import { withVms } from "./vms.ts";

export async function openSerialConsole(
  paths: NodeDirs,
  name: string,
  { force = false }: { force?: boolean },
): Promise<CommandResult> {
  const { vm, node, uri, xml } = await withVms(paths, async (bus, { nodeId }) => {
    const found = await locateVm(bus, nodeId, name, { local: true });
    if (!process.stdin.isTTY)
      throw new QuorateError("USAGE", "A serial console needs a terminal.", "Over ssh, add its option -t.");
    const exported = await bus.request(
      "failover-actuator",
      "machine-export",
      nodeId,
      { vm: found.vm },
      DEFINE_LIMIT_MS,
    );
    return { ...found, xml: exported.xml };
  });
  // virsh would take a name such as 100 for the id of another domain.
  const args = ["-c", uri, "console", "--domain", uuidOf(xml) ?? vm, ...(force ? ["--force"] : [])];
  const { status, error } = spawnSync("virsh", args, { stdio: "inherit" });
  if (error !== undefined)
    throw new QuorateError(
      "TOOL_FAILED",
      `virsh cannot be run: ${error.message}`,
      "Install libvirt-clients.",
    );
  if (status === 0) return { json: null, text: "" };
  throw new QuorateError(
    "TOOL_FAILED",
    `virsh could not open the serial console of ${vm} on node ${node}, or has lost it.`,
    `If it is in use, add --force. The VM needs a <console type='pty'/>, and this must work: virsh -c ${quotedForShell(uri)} list`,
  );
}
