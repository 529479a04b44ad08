/** Writes the definition of a running VM that is adopted to this host's own records, before a quorum stores it. */
import {
  isAdoptedProcess,
  isSameJson,
  QuorateError,
  quotedForShell,
  type VmRecord,
} from "@quorate/contracts";
import {
  commandView,
  domainStateOf,
  failoverAfterDefinition,
  networkDefault,
  placementOfAdoption,
  predecessorToAdopt,
  refuseNewName,
  startedByLibvirt,
  type StoredRecord,
  unmanagedError,
  type VmsLoop,
} from "@quorate/core-vm";
import { hotpluggedDevices, type Hypervisor } from "@quorate/host";
import type { FirmwareSync, Undo } from "../firmware/firmware-sync.ts";
import { type KnownDefinition, settingsOfDefinition } from "../inventory/definitions.ts";
import { type NameDeps, refuseClash, refuseLateName } from "./clashes.ts";
import type { DefinitionCommand } from "./cluster-define.ts";
import { type HostDeps, refuseAnotherUser, restoringAutostart } from "./define-on-host.ts";
import type { OtherVmsDeps } from "./other-vms.ts";

export type LocalDeps = NameDeps &
  OtherVmsDeps &
  HostDeps & {
    readonly vmLoop: Pick<VmsLoop, "toHost" | "inventory">;
    readonly hypervisor: Pick<Hypervisor, "live" | "claim">;
    readonly firmware: Pick<FirmwareSync, "adopt">;
  };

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
  deps: LocalDeps,
  { prio, wanted, anywhere, by }: DefinitionCommand,
  { digest, xml, parsed }: KnownDefinition,
  { autostarting, replica, undo }: LocalContext,
): Promise<boolean> {
  const { name: vm, uuid } = parsed;
  const elsewhere = await refuseClash(deps, parsed, replica);
  const record = deps.vmLoop.host.vms[vm]?.record ?? null;
  const state = domainStateOf(deps.vmLoop.host, vm);
  // A forgotten VM that is defined again counts as new.
  const known = record?.wanted === "undefined" ? null : record;
  if (known !== null && state !== null) await refuseAnotherUser(deps, known, uuid);
  const isAdopted = known === null && state === "running";
  if (known === null && state !== null && !isAdopted) throw unmanagedError(vm);
  const view = () => commandView(deps.vmLoop, replica);
  const after = isAdopted ? predecessorToAdopt(view(), vm) : elsewhere;
  if (known === null) refuseNewName(view(), vm);
  deps.ruleset.check(vm, parsed);
  // A host whose packet filter does not work accepts no VM.
  await deps.ruleset.load();
  if (known === null)
    await deps.firmware.adopt(xml, undo, isAdopted ? placementOfAdoption(after) : undefined);
  const running = isAdopted ? await adoptedInstance(deps, vm, { digest, xml }) : undefined;
  if (after !== null && running !== undefined) refuseOwnUser(vm, running);
  const hasAutostart = autostarting.includes(vm);
  await restoringAutostart(deps, parsed, hasAutostart, async () => {
    // Autostart is turned off before the record is written, or a crash could leave a managed VM that libvirt starts at
    // boot.
    if (hasAutostart) await deps.hypervisor.setAutostart(parsed, false);
    // There is no await between this check and the record, so another host's record cannot arrive in between.
    if (known === null && after === null) refuseLateName(deps, vm);
    if (isAdopted && !isSameJson(after, predecessorToAdopt(view(), vm))) throw notAccepted(vm);
    if (isAdopted) deps.hypervisor.claim(parsed);
    deps.vmLoop.toHost({
      kind: "define",
      after,
      ...(running === undefined ? {} : { running }),
      record: {
        vm,
        ...settingsOfDefinition({ digest, xml, parsed }),
        ...(known && failoverAfterDefinition(known, { gated: parsed.obstacles.length === 0, isEdit: false })),
        ...(known === null && networkDefault(view())),
        prio: prio ?? known?.prio ?? 0,
        wanted: wanted ?? known?.wanted ?? "running",
        ...(known === null && !isAdopted && anywhere !== true
          ? { firstNode: deps.vmLoop.host.config.node }
          : {}),
      },
      by: by ?? null,
    });
    const written = deps.vmLoop.host.vms[vm]?.record;
    if (after !== null && (written?.definition !== digest || written.wanted === "undefined"))
      throw notAccepted(vm);
  });
  return known === null;
}

/** The master tells an adopted successor from a stale instance of the earlier VM by its user. */
function refuseOwnUser(vm: string, started: NonNullable<VmRecord["started"]>): void {
  if (isAdoptedProcess({ started, released: null })) return;
  const name = quotedForShell(vm);
  throw new QuorateError(
    "MACHINE_BUSY",
    `${vm} runs with the user that Quorate gave to an earlier VM, so it can be adopted only while it is off.`,
    `virsh shutdown ${name}, and when it is off: quorate vm adopt ${name} && quorate vm start ${name}`,
  );
}

function notAccepted(vm: string): QuorateError {
  const message = `${vm} was not accepted yet: this host is still busy with an earlier command for it.`;
  return new QuorateError("MACHINE_BUSY", message, "Try again in a moment.");
}

async function adoptedInstance(
  { hypervisor }: LocalDeps,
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
  return startedByLibvirt(digest, hotpluggedDevices(live.xml, xml).names);
}
