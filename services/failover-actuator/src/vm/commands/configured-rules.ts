/** Reads and changes what the configuration says about a VM. */
import { type ClusterConfig, type Issuer, issuedBy, type Reason, type VmId } from "@quorate/contracts";
import type { ConfiguredVm } from "@quorate/core-vm";
import { printDocument, setConfigVersion, vmsWithSection } from "@quorate/corosync-conf";
import {
  ASK_LIMIT_MS,
  committedRevision,
  editRules,
  groupLines,
  parseConfiguration,
  type RulesEdit,
} from "@quorate/queries";
import { type Bus, retryTransient } from "@quorate/runtime";

const SERVICE = "config-distributor";
/** A commit takes a few round trips. It takes longer only during an election. */
const PROPOSE_LIMIT_MS = 10_000;

export interface Configuration {
  readonly text: string;
  readonly config: ClusterConfig;
  about(vm: VmId): ConfiguredVm;
}

export async function readConfiguration(bus: Bus): Promise<Configuration> {
  const { text } = await bus.request(SERVICE, "status", bus.nodeId, {}, ASK_LIMIT_MS);
  const { document, config } = parseConfiguration(text, "running.conf");
  const about = (vm: VmId) => ({
    hasSection: vmsWithSection(document).includes(vm),
    isInGroups: groupLines(config.machines).some(({ members }) => members.includes(vm)),
    dependents: (config.machines?.rules ?? []).flatMap((rules) =>
      rules.after?.includes(vm) ? rules.vm : [],
    ),
  });
  return { text, config, about };
}

/**
 * Commits an edit. After a concurrent change it is applied and validated again, so that neither is lost. Throws
 * QuorateError.
 */
export function commitRules(
  bus: Bus,
  reason: Reason,
  by: Issuer | null,
  edit: RulesEdit,
): Promise<{ isChanged: boolean; version: number }> {
  return retryTransient(async () => {
    const { base, running } = await committedRevision(bus, bus.nodeId);
    const text = printDocument(setConfigVersion(editRules(running, edit).document, base.version + 1));
    const proposal = { base, text, reason: by === null ? reason : issuedBy(reason, by) };
    const { ref } = await bus.request(SERVICE, "propose", bus.nodeId, proposal, PROPOSE_LIMIT_MS);
    return { isChanged: ref.digest !== base.digest, version: ref.version };
  });
}
