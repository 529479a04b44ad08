/** What a definition checks and changes on the host that receives it, with or without the cluster's records. */
import {
  isOutcomeUnknown,
  type NodeId,
  QuorateError,
  quotedForShell,
  runningDefinition,
  type VmRecord,
} from "@quorate/contracts";
import { domainStateOf, unmanagedError, type VmsLoop } from "@quorate/core-vm";
import type { Hypervisor, VmDefinition } from "@quorate/host";
import type { GateRuleset } from "../gates/ruleset.ts";
import type { Definitions } from "../inventory/definitions.ts";

export interface HostDeps {
  readonly vmLoop: Pick<VmsLoop, "host">;
  readonly hypervisor: Pick<Hypervisor, "setAutostart">;
  readonly ruleset: Pick<GateRuleset, "check" | "addVm" | "load">;
  readonly definitions: Pick<Definitions, "find">;
  readonly otherNodes: () => NodeId[];
  readonly logFailure: (error: unknown, what: string) => void;
}

/** Refuses a definition that does not fit the instance that runs under its name, or that the gates cannot hold. */
export async function refuseForInstance(
  deps: HostDeps,
  parsed: VmDefinition,
  before: VmRecord | null,
): Promise<void> {
  const { name: vm, uuid } = parsed;
  const isNew = before === null || before.wanted === "undefined";
  if (isNew && domainStateOf(deps.vmLoop.host, vm) !== null) throw unmanagedError(vm);
  if (!isNew && before.released === null) await refuseAnotherUser(deps, before, uuid);
  deps.ruleset.check(vm, parsed);
}

/** Turns libvirt's autostart on again if `act` refuses the command and the domain had it. */
export async function restoringAutostart<Result>(
  { hypervisor, logFailure }: HostDeps,
  { name: vm, uuid }: VmDefinition,
  hadAutostart: boolean,
  act: () => Promise<Result>,
): Promise<Result> {
  try {
    return await act();
  } catch (error) {
    if (hadAutostart && isOutcomeUnknown(error)) {
      // The VM may be managed by now, and libvirt must not start it at boot then.
      const hint = `${error.hint}\nIf ${vm} is to stay unmanaged: virsh autostart ${quotedForShell(vm)}`;
      throw new QuorateError(error.code, `${error.message} libvirt's autostart of ${vm} is off now.`, hint);
    }
    if (hadAutostart)
      await hypervisor
        .setAutostart({ name: vm, uuid }, true)
        .catch((failure: unknown) =>
          logFailure(failure, `the autostart of ${vm} could not be turned on again`),
        );
    throw error;
  }
}

/**
 * Refuses to change a running VM's UUID. The UUID determines the user by which the kernel recognises the VM's
 * connections, so a change would cut them off.
 */
export async function refuseAnotherUser(deps: HostDeps, record: VmRecord, uuid: string) {
  const { vm } = record;
  const { parsed } = await deps.definitions.find(runningDefinition(record), deps.otherNodes());
  // No instance can have been started from an unreadable definition.
  if (parsed === null || parsed.uuid === uuid) return;
  throw new QuorateError(
    "MACHINE_BUSY",
    `${vm} runs with the UUID ${parsed.uuid}, not ${uuid}, which cannot change while it runs.`,
    `Keep the UUID, or stop it first: quorate vm stop ${quotedForShell(vm)}`,
  );
}

/** Takes back the firmware state that a failed definition has stored, unless it may have taken effect. */
export async function undoIfRefused(
  { logFailure }: HostDeps,
  undo: AsyncDisposableStack,
  error: unknown,
): Promise<void> {
  if (isOutcomeUnknown(error)) return;
  await undo
    .disposeAsync()
    .catch((failure: unknown) => logFailure(failure, "a refused VM's firmware state stays stored"));
}

/**
 * The records are written by now, so a failure is only logged. A VM's start loads the filter again and reports any
 * error.
 */
export async function gateAcceptedVms({ ruleset, logFailure }: HostDeps, accepted: readonly VmDefinition[]) {
  if (accepted.length === 0) return;
  for (const parsed of accepted) {
    try {
      ruleset.addVm(parsed.name, parsed);
    } catch (error) {
      logFailure(error, `${parsed.name} is not in the packet filter yet`);
    }
  }
  await ruleset
    .load()
    .catch((error: unknown) => logFailure(error, "new VMs are not in the packet filter yet"));
}

/** Pacemaker would take the VM's first move for a failure, and stop the VM or start it again. */
export async function refusePacemakerVm(
  { hypervisor }: { hypervisor: Pick<Hypervisor, "resources"> },
  vm: string,
): Promise<void> {
  if (!(await hypervisor.resources.pacemakerVms()).includes(vm)) return;
  const hint =
    "Do not just stop Pacemaker, which shuts its VMs down: from-pacemaker.md in the manual has the steps.";
  throw new QuorateError("MACHINE_BUSY", `${vm} is a resource of Pacemaker, which still runs.`, hint);
}
