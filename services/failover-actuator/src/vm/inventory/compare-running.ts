import type { NodeId, QuorateError, VmRecord } from "@quorate/contracts";
import type { RunningVm } from "@quorate/core-vm";
import { runningChanges } from "@quorate/host";
import { hasGatedPorts } from "../gates/open-vswitch.ts";
import type { GateRuleset } from "../gates/ruleset.ts";
import type { VmStorage } from "../storage/vm-storage.ts";
import { type Definitions, relocatabilityOf, storagesOf } from "./definitions.ts";

export interface CompareOptions {
  readonly definitions: Definitions;
  readonly ruleset: GateRuleset;
  readonly storage: Pick<VmStorage, "host" | "confinements">;
  likelyHolders(): readonly NodeId[];
  found(running: RunningVm): void;
}

/**
 * Compares a running managed VM with its record, and reports a difference through `found`. Returns the reason why the
 * VM could not be restarted from its current state, or null if it could.
 */
export async function compareRunning(
  options: CompareOptions,
  record: VmRecord,
  live: string,
  hasUnhookedPort: boolean,
): Promise<QuorateError | null> {
  const { definitions, ruleset, storage, likelyHolders, found } = options;
  const ran = await definitions.find(record.started?.definition ?? record.definition, likelyHolders());
  const next = await definitions.find(record.definition, likelyHolders());
  const { arrivedWith } = record.started ?? {};
  const arrived = arrivedWith === undefined ? null : await definitions.text(arrivedWith, likelyHolders());
  const { runs, starts, removed, given } = runningChanges(live, {
    ran: ran.xml,
    next: next.xml,
    isNextReadable: next.parsed !== null,
    arrived,
    removed: record.started?.removed ?? [],
  });
  const isGiven =
    arrivedWith === undefined &&
    removed.join() === (record.started?.removed ?? []).join() &&
    given.names.join() === (record.started?.given ?? []).join() &&
    JSON.stringify(given.size) === JSON.stringify(record.started?.size);
  const isBound = record.started?.gated === false;
  const needsConfining = ran.parsed !== null && storage.host.needsConfining({ vm: record.vm, xml: ran.xml });
  // An adopted instance has no client to be confined to, and is known to bypass the gates.
  const isUnconfined = needsConfining && !given.bypassesGates && storage.confinements.mayBypass(record);
  const mayLoseGate = needsConfining || (ran.parsed !== null && hasGatedPorts(ran.parsed));
  if (runs === null && starts === null && isGiven && !mayLoseGate)
    return next.parsed === null ? next.problem : null;
  const [running, following] = [
    runs === null ? ran : await definitions.addLive(runs),
    starts === null ? next : await definitions.addLive(starts),
  ];
  // The gates use the last readable definition.
  const held = running.parsed === null ? ran : running;
  const problem = following.parsed === null ? following.problem : null;
  // XML that differs only in spelling, such as a storage given by name, completes to the same digest.
  const isSame = held.digest === ran.digest && following.digest === next.digest;
  const isBypassed = given.bypassesGates || hasUnhookedPort || isUnconfined;
  const gated = running.parsed !== null && relocatabilityOf(running.parsed).gated && !isBypassed;
  const isGatedAsBefore = !mayLoseGate || gated === (record.started?.gated ?? record.gated);
  if (isGiven && isSame && isGatedAsBefore && (running.parsed !== null || isBound)) return problem;
  // The next lease renewal loads these storages into the kernel.
  for (const { parsed } of [running, following]) if (parsed !== null) ruleset.addStorage(parsed);
  const { parsed } = following;
  const relocatability =
    parsed === null
      ? { storage: "local" as const, gated: false, snapshot: null, storages: record.storages }
      : { ...relocatabilityOf(parsed), storages: storagesOf(parsed) };
  found({
    vm: record.vm,
    seen: { definition: record.definition, started: record.started?.definition ?? null },
    next: { definition: following.digest, ...relocatability },
    started: {
      definition: held.digest,
      gated,
      ...(held.parsed !== null && relocatabilityOf(held.parsed).fencedByStorage
        ? { fencedByStorage: true }
        : {}),
      ...(given.names.length === 0 ? {} : { given: [...given.names] }),
      ...(removed.length === 0 ? {} : { removed }),
      ...(given.size === undefined ? {} : { size: given.size }),
    },
  });
  return problem;
}
