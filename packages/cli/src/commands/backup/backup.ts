import { ASK_LIMIT_MS, fetchVmKnowledge, vmLines, parseConfiguration, type NodeDirs } from "@quorate/queries";
import { type ClusterConfig, QuorateError } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";
import { type SavedVm, writeBackup } from "./backup-file.ts";
import type { CommandResult } from "../../output.ts";
import { withBus } from "../config/change.ts";
import { COMMAND_LIMIT_MS } from "../vm/pending.ts";

/** Saves the configuration and every VM's definition, policies, UEFI variables and TPM state. An incomplete backup never replaces the file. */
export async function backUp(paths: NodeDirs, file: string, isForced: boolean): Promise<CommandResult> {
  return withBus(paths, async (bus, { nodeId }) => {
    const { text, committed } = await bus.request("config-distributor", "status", nodeId, {}, ASK_LIMIT_MS);
    const { config } = parseConfiguration(text, "running.conf");
    const known = config.machines === undefined ? null : await fetchVmKnowledge(bus, nodeId);
    const isCurrent = committed !== null && known?.master !== null;
    if (!isCurrent && !isForced) {
      throw new QuorateError(
        "NOT_QUORATE",
        "This node has no master at present, so it may lack VMs or recent changes. No file was written.",
        "Try again when there is a master (quorate status). To save what this node knows, add --force.",
      );
    }
    const vms: SavedVm[] = [];
    for (const { vm } of known === null ? [] : vmLines(known.own, known.master)) {
      const saved = await savedVm(bus, config, vm, isCurrent);
      if (saved !== null) vms.push(saved);
    }
    const { clusterName: cluster, configVersion } = config;
    await writeBackup(file, { cluster, madeAt: new Date().toISOString(), configuration: text, vms });
    const warning = isCurrent ? "" : "There is no master, so it may lack VMs or recent changes.\n";
    return {
      json: { file, cluster, configVersion, vms: vms.map(({ vm }) => vm), isCurrent },
      text: `${file} has version ${configVersion} of the configuration and ${vms.length} VM${vms.length === 1 ? "" : "s"}, without their disks. Keep it as a secret.\n${warning}`,
    };
  });
}

/** Returns null if the VM was forgotten in the meantime. */
async function savedVm(
  bus: Bus,
  { nodes }: ClusterConfig,
  vm: string,
  isCurrent: boolean,
): Promise<SavedVm | null> {
  try {
    const { node, record, xml, firmware } = await bus.request(
      "failover-actuator",
      "machine-export",
      bus.nodeId,
      { vm, withFirmware: isCurrent ? "newest" : "stored" },
      COMMAND_LIMIT_MS,
    );
    const { prio, move, relocateAfterMs, wanted, storage } = record;
    const disksOn =
      storage === "local" ? (nodes.find(({ id }) => id === node)?.addresses[0] ?? `node ${node}`) : undefined;
    return { vm, prio, move, relocateAfterMs, wasRunning: wanted === "running", disksOn, xml, firmware };
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    if (error.code === "MACHINE_UNKNOWN") return null;
    throw new QuorateError(
      error.code,
      `${vm} cannot be saved, so no file was written: ${error.message}`,
      error.hint,
    );
  }
}
