/** Writes a definition to this host's own records: for a running VM that is adopted, or while the cluster has no records. */
import { isOutcomeUnknown, QuorateError, quotedForShell, type VmRecord } from "@quorate/contracts";
import type { StoredRecord } from "@quorate/core-vm";
import { hotpluggedDevices } from "@quorate/host";
import type { VmComponents } from "../components.ts";
import type { Undo } from "../firmware/firmware-sync.ts";
import { type KnownDefinition, settingsOfDefinition } from "../inventory/definitions.ts";
import { refuseClash, refuseLateName } from "./clashes.ts";
import type { DefinitionCommand } from "./cluster-define.ts";

interface LocalContext {
  readonly autostarting: readonly string[];
  readonly replica: readonly StoredRecord[];
  readonly undo: Undo;
}

/**
 * Defines the VM in this host's own records. Returns whether it is new, and so must be checked against other hosts'
 * records.
 */
export async function defineLocally(
  components: VmComponents,
  {
    prio,
    wanted,
    running: isRunning,
    anywhere,
    by,
  }: DefinitionCommand & { readonly running?: boolean | undefined },
  { digest, xml, parsed }: KnownDefinition,
  { autostarting, replica, undo }: LocalContext,
): Promise<boolean> {
  const { name: vm, uuid } = parsed;
  const after = await refuseClash(components, parsed, replica);
  const { record = null, instance = null } = components.vmLoop.host.vms[vm] ?? {};
  // A forgotten VM that is defined again counts as new.
  const known = record?.wanted === "undefined" ? null : record;
  if (known !== null && instance !== null) await refuseAnotherUser(components, known, uuid);
  const isAdopted = isRunning === true && record === null && after === null && instance?.state === "running";
  if (known === null && instance !== null && !isAdopted)
    throw unmanagedError(vm, record === null && after === null);
  components.ruleset.check(vm, parsed);
  // A host whose packet filter does not work accepts no VM.
  await components.ruleset.load();
  if (known === null) await components.firmware.adopt(xml, undo, { isRunning: isAdopted });
  const running = isAdopted ? await adoptedInstance(components, vm, { digest, xml }) : undefined;
  const hasAutostart = autostarting.includes(vm);
  await restoringAutostart(components, vm, hasAutostart, async () => {
    // Autostart is turned off before the record is written, or a crash could leave a managed VM that libvirt starts at
    // boot.
    if (hasAutostart) await components.hypervisor.setAutostart(vm, false);
    // There is no await between this check and the record, so another host's record cannot arrive in between.
    if (known === null && after === null) refuseLateName(components, vm);
    components.vmLoop.toHost({
      kind: "define",
      after,
      ...(running === undefined ? {} : { running }),
      record: {
        vm,
        ...settingsOfDefinition({ digest, xml, parsed }),
        prio: prio ?? known?.prio ?? 0,
        wanted: wanted ?? known?.wanted ?? "running",
        ...(known === null && !isAdopted && anywhere !== true
          ? { firstNode: components.vmLoop.host.config.node }
          : {}),
      },
      by: by ?? null,
    });
    if (after !== null && components.vmLoop.host.vms[vm]?.record?.definition !== digest) {
      const message = `${vm} was not accepted yet: this host is still busy with an earlier command for it.`;
      throw new QuorateError("MACHINE_BUSY", message, "Try again in a moment.");
    }
  });
  return known === null;
}

/** Turns libvirt's autostart on again if `act` refuses the command and the domain had it. */
export async function restoringAutostart<Result>(
  { hypervisor, logFailure }: VmComponents,
  vm: string,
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
        .setAutostart(vm, true)
        .catch((failure: unknown) =>
          logFailure(failure, `the autostart of ${vm} could not be turned on again`),
        );
    throw error;
  }
}

export function unmanagedError(vm: string, canBeAdopted: boolean): QuorateError {
  const name = quotedForShell(vm);
  return new QuorateError(
    "MACHINE_BUSY",
    `${vm} runs here, but was not started by Quorate, which therefore cannot cut it off.`,
    canBeAdopted
      ? `To manage it without a restart: quorate vm adopt ${name}. Or shut it down (virsh shutdown ${name}) and define it again; then it is started.`
      : `Shut it down (virsh shutdown ${name}) and define it again; then it is started.`,
  );
}

/** Describes an adopted instance for its record. It is not gated until it is live-migrated or restarted. */
async function adoptedInstance(
  { hypervisor }: VmComponents,
  vm: string,
  { digest, xml }: { digest: string; xml: string },
): Promise<NonNullable<VmRecord["started"]>> {
  const [live] = await hypervisor.live([vm]);
  if (live === undefined)
    throw new QuorateError(
      "MACHINE_BUSY",
      `${vm} has just ended.`,
      "Define it (quorate vm define); then it is started.",
    );
  return { definition: digest, gated: false, given: [...hotpluggedDevices(live.xml, xml).names] };
}

/**
 * Refuses to change a running VM's UUID. The UUID determines the user by which the kernel recognises the VM's
 * connections, so a change would cut them off.
 */
export async function refuseAnotherUser(
  components: VmComponents,
  { vm, definition, started }: VmRecord,
  uuid: string,
) {
  const { parsed } = await components.definitions.find(
    started?.definition ?? definition,
    components.otherNodes(),
  );
  // No instance can have been started from an unreadable definition.
  if (parsed === null || parsed.uuid === uuid) return;
  throw new QuorateError(
    "MACHINE_BUSY",
    `${vm} runs with the UUID ${parsed.uuid}, not ${uuid}, which cannot change while it runs.`,
    `Keep the UUID, or stop it first: quorate vm stop ${quotedForShell(vm)}`,
  );
}
