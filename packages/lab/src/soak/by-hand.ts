/** The soak test's `virsh` commands that move a disk between VMs, or edit, define and start domains beside Quorate. Pure. */
import { DEFINITION_DIRECTORY, STORAGE_ADDRESS } from "../guest/guests.ts";
import { BORROWER, DATA_GUEST, hasDataDisk, OWNER } from "./data-disk.ts";
import { pick, type Step } from "./steps.ts";
import { toolStart, toolStop } from "./tool-actions.ts";
import {
  type CommandAction,
  connectedHosts,
  guestOf,
  type Hold,
  type ListedVm,
  listedVms,
  type Model,
  onHost,
  type View,
} from "./world.ts";

/** The guests do not answer a PCI unplug request, and a SCSI disk needs no answer. */
const CONTROLLER = `<controller type="scsi" model="virtio-scsi"/>`;
const DATA_DISK = `<disk type="network" device="disk"><driver name="qemu" type="raw" cache="none" error_policy="stop"/><source protocol="nbd" name="${DATA_GUEST.name}"><host name="${STORAGE_ADDRESS}" port="${DATA_GUEST.diskPort}"/></source><target dev="sda" bus="scsi"/></disk>`;

/** The edit, for sed, that lets the guest take the data disk. */
export function diskEdit(guest: string): string {
  return `s|</devices>|${CONTROLLER}${guest === OWNER ? DATA_DISK : ""}&|`;
}

function running(guest: string, model: Model, view: View): (ListedVm & { node: number }) | undefined {
  const found = listedVms(model, view).find(({ vm }) => guestOf(vm) === guest);
  if (found?.state !== "running" || found.node === null) return undefined;
  return connectedHosts(model).includes(found.node) ? { ...found, node: found.node } : undefined;
}

/** The administrator never attaches the disk while a VM has it, so only Quorate can give it two writers. */
export function diskActions(step: Step, model: Model, view: View): CommandAction[] {
  const [owner, borrower] = [running(OWNER, model, view), running(BORROWER, model, view)];
  const hasDisk = (guest: string) => hasDataDisk(guest, view);
  const detach = ({ vm, node }: { vm: string; node: number }) => onHost(node, `virsh detach-disk ${vm} sda`);
  const attach = (vm: string) =>
    `echo '${DATA_DISK}' > /tmp/data.xml && virsh attach-device ${vm} /tmp/data.xml`;
  if (hasDisk(BORROWER)) {
    if (owner !== undefined && step.variant % 3 !== 0) {
      const destroy = toolStop("destroy", owner.vm, owner.node, model);
      // In ignore mode Quorate tries to start it again by itself.
      return model.libvirtTools === "follow" ? [destroy, toolStart(owner.vm, owner.node, model)] : [destroy];
    }
    return borrower === undefined ? [] : [detach(borrower)];
  }
  // An instance on a failed host may still have the disk.
  if (model.fault !== null || (owner === undefined && hasDisk(OWNER))) return [];
  const detached = owner !== undefined && hasDisk(OWNER) ? [detach(owner)] : [];
  if (owner !== undefined && (borrower === undefined || step.variant % 4 === 0))
    return hasDisk(OWNER) ? detached : [onHost(owner.node, attach(owner.vm))];
  const mayStart = listedVms(model, view).some(
    ({ vm, wanted }) => guestOf(vm) === OWNER && wanted === "running",
  );
  if (borrower === undefined || (owner === undefined && mayStart)) return [];
  const begins: Hold = { kind: "disk", undo: `virsh detach-disk ${borrower.vm} sda`, vm: borrower.vm };
  return [...detached, onHost(borrower.node, attach(borrower.vm), { begins })];
}

/** Lets one start pass libvirt's hook, so that it meets the gates. */
function pastGuard(vm: string, line: string): string {
  const permits = "/run/quorate/start-guard/start";
  return `mkdir -p ${permits} && touch ${permits}/${vm}; ${line}; rm -f ${permits}/${vm}`;
}

/** Every start here must fail: the VM runs already, or the hook or the gate refuses it. */
export function byHandActions(
  step: Step,
  model: Model,
  { vm, node, keeper, state }: ListedVm,
): CommandAction[] {
  const host = pick(connectedHosts(model), step.host);
  const leftover = (at: number): Hold => ({ kind: "definition", undo: `virsh undefine ${vm}`, host: at });
  const define = `quorate vm dumpxml ${vm} > /tmp/by-hand.xml && virsh define /tmp/by-hand.xml`;
  const original = `${DEFINITION_DIRECTORY}/${guestOf(vm)}.xml`;
  const stray = `sed 's|<name>vm|<name>stray|;/<uuid>/d' ${original} > /tmp/stray.xml && virsh create /tmp/stray.xml`;
  const strays = [
    [onHost(host, stray)],
    [onHost(host, pastGuard((guestOf(vm) ?? "").replace("vm", "stray"), stray))],
  ];
  if (model.libvirtTools === "follow") {
    // On the VM's own host these would be an edit and a start. Elsewhere the domain is soon removed, hence one line.
    const away = pick(
      connectedHosts(model).filter((id) => id !== keeper),
      step.host,
    );
    const uses = [`virsh start ${vm}`, pastGuard(vm, `virsh start ${vm}`), `virsh autostart ${vm}`];
    return pick([...uses.map((use) => [onHost(away, `${define} && ${use}`)]), ...strays], step.variant);
  }
  const home = state === "running" ? connectedHosts(model).find((id) => id === node) : undefined;
  const edit = `EDITOR='sed -i s/98304/131072/' virsh edit ${vm}`;
  const defined = (line = define) => onHost(host, line, { begins: leftover(host) });
  return pick(
    [
      home === undefined ? [] : [onHost(home, edit, { begins: leftover(home) })],
      [defined(), onHost(host, `virsh start ${vm}`)],
      [defined(), onHost(host, pastGuard(vm, `virsh start ${vm}`))],
      [defined(`${define} && virsh autostart ${vm}`)],
      ...strays,
    ],
    step.variant,
  );
}

/** The `virsh` commands that `status` gives as remedies, each on the host that it names. */
export function remedyActions(model: Model, view: View): CommandAction[] {
  const degraded = model.fault === null ? (view.hosts[0]?.degraded ?? []) : [];
  return degraded.flatMap(({ message, facts }) => {
    const line = /: (virsh [^:]*)$/.exec(facts?.remedy ?? "")?.[1];
    return line === undefined || facts?.node === undefined
      ? []
      : onHost(facts.node, line, { clears: message });
  });
}
