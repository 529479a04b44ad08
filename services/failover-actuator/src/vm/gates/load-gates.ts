import { parseArgs } from "node:util";
import { QuorateError } from "@quorate/contracts";
import { hostConfig } from "@quorate/corosync-conf";
import { createRealVmGate, type VmGate } from "@quorate/host";
import { StartGuard } from "@quorate/host/resources";
import {
  createLogger,
  DEFAULT_CONFIG_FILE,
  DEFAULT_RUN_DIR,
  DEFAULT_STATE_DIR,
  type Logger,
  monotonicUs,
  readRunningConf,
} from "@quorate/runtime";
import { Definitions, addRecordToRuleset, recordsToGate } from "../inventory/definitions.ts";
import { releasedUuids } from "./released-domains.ts";
import { GateRuleset } from "./ruleset.ts";
import { RecordStore } from "../inventory/record-store.ts";

const GATE_TIMEOUT_MS = 10_000;

export interface LoadGatesOptions {
  readonly stateDir: string;
  /** The path of the operator's file. The running configuration is read from the state directory. */
  readonly configFile: string;
  readonly gate: VmGate;
  readonly logger: Logger;
}

/**
 * Installs the VM gates, closed, before libvirt starts. They cover every VM that this host has a record of, and every
 * storage that a VM or the configuration names. Existing gates are left as they are, even open ones, which belong to a
 * running node.
 * Returns a summary for the operator. Throws the QuorateErrors of a service's start and of the gate's `load`.
 */
export async function loadGates({ stateDir, configFile, gate, logger }: LoadGatesOptions): Promise<string> {
  const text = readRunningConf({ stateDir, configFile, logger });
  const { machines } = hostConfig(text, configFile);
  if (machines === undefined)
    return "The configuration has no section machines, so no packet filter for VMs is needed.";
  const store = new RecordStore(stateDir);
  const definitions = new Definitions(store, () => Promise.resolve(null));
  const ruleset = new GateRuleset(gate, () => true);
  ruleset.configure(machines.storage, machines.storageNetworks);
  ruleset.admitLibvirtUser(releasedUuids(stateDir).length > 0);
  let gatedCount = 0;
  for (const record of recordsToGate(store.peekRecords(logger))) {
    ruleset.require();
    try {
      await addRecordToRuleset(record, ruleset, (digest) => definitions.find(digest, []));
      gatedCount += 1;
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      // The VM's tap is still blocked, like every Quorate tap whose gate has not been opened.
      logger.warn({ code: error.code, vm: record.vm }, error.message);
    }
  }
  const guard = new StartGuard({ nowUs: monotonicUs }, { stateDir, runDir: DEFAULT_RUN_DIR });
  if ((await guard.read()).length > 0) ruleset.require();
  if (!(await ruleset.isNeeded())) return "The cluster manages no VM, so no packet filter for VMs is needed.";
  await ruleset.load();
  for (const [vm, { code, message }] of await ruleset.unhookedPorts()) logger.warn({ code, vm }, message);
  const { open, differences } = await gate.inspect();
  const [difference] = differences;
  if (difference !== undefined) {
    const hint = "See: nft list table inet quorate_machines; nft list table bridge quorate_machines.";
    throw new QuorateError("TOOL_FAILED", `The packet filter for VMs was changed: ${difference}.`, hint);
  }
  const what = `The packet filter for VMs is loaded, with the storages of ${gatedCount} VM${gatedCount === 1 ? "" : "s"} of this host`;
  return open.length === 0
    ? `${what}; all VMs are cut off until the node runs.`
    : `${what}; ${open.map(({ vm }) => vm).join(", ")} ${open.length === 1 ? "is" : "are"} connected, because a node runs here.`;
}

/**
 * Runs `load-gates --node-id N [--state-dir DIR] [--config FILE]`, once at boot and without a bus, before the node
 * starts.
 */
export async function runLoadGates(argv: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      "node-id": { type: "string", default: "0" },
      "state-dir": { type: "string", default: DEFAULT_STATE_DIR },
      config: { type: "string", default: DEFAULT_CONFIG_FILE },
    },
  });
  // The timeout is long because no lease depends on it, and a booting host is busy.
  const gate = createRealVmGate({ nowUs: monotonicUs }, { answerTimeoutMs: GATE_TIMEOUT_MS });
  try {
    const logger = createLogger({ service: "load-gates", node: Number(values["node-id"]) });
    const summary = await loadGates({
      stateDir: values["state-dir"],
      configFile: values.config,
      gate,
      logger,
    });
    process.stdout.write(`${summary}\n`);
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    process.stderr.write(`${error.message}\n  what to do: ${error.hint}\n`);
    process.exitCode = error.exitCode;
  } finally {
    await gate.close();
  }
}
