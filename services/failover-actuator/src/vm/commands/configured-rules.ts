/** Reads and changes what the configuration says about a VM that is forgotten or renamed. */
import { type Issuer, issuedBy, QuorateError, type Reason, type VmId } from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import type { ConfiguredVm } from "@quorate/core-vm";
import { type ConfDocument, printDocument, setConfigVersion, vmsWithSection } from "@quorate/corosync-conf";
import { ASK_LIMIT_MS, editRules, groupLines, parseConfiguration } from "@quorate/queries";
import type { Bus } from "@quorate/runtime";

const SERVICE = "config-distributor";
const PROPOSE_LIMIT_MS = 10_000;
/** A new master first commits the configuration again, and accepts no change until then. */
const NEW_MASTER_WAIT = { everyMs: 250, limitMs: 10_000 };

export interface Configuration {
  readonly text: string;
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
  return { text, about };
}

/** Commits an edit. After a concurrent change it is applied again, so that neither is lost. Throws QuorateError. */
export async function commitRules(
  bus: Bus,
  reason: Reason,
  by: Issuer | null,
  edit: (document: ConfDocument) => ConfDocument,
): Promise<void> {
  let failure = new QuorateError(
    "NOT_MASTER",
    "The configuration cannot be changed now: there is no master, or it has just been elected.",
    "See: quorate status",
  );
  const attempt = async () => {
    const {
      committed: base,
      stored,
      text,
    } = await bus.request(SERVICE, "status", bus.nodeId, {}, ASK_LIMIT_MS);
    if (base?.digest !== stored.digest) return false;
    const next = printDocument(setConfigVersion(editRules(text, edit).document, base.version + 1));
    const proposal = { base, text: next, reason: by === null ? reason : issuedBy(reason, by) };
    try {
      await bus.request(SERVICE, "propose", bus.nodeId, proposal, PROPOSE_LIMIT_MS);
      return true;
    } catch (error) {
      if (!(error instanceof QuorateError) || !["NOT_MASTER", "CONFIG_STALE"].includes(error.code))
        throw error;
      failure = error;
      return false;
    }
  };
  if ((await poll(attempt, NEW_MASTER_WAIT)) === null) throw failure;
}
