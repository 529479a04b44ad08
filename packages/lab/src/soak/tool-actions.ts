/** The soak test's commands that manage a VM with libvirt's tools, under `libvirt_tools: follow`. Pure. */
import { BORROWER, hasDataDisk, OWNER } from "./data-disk.ts";
import { pick, type Step } from "./steps.ts";
import {
  type CommandAction,
  connectedHosts,
  guestOf,
  type Hold,
  type ListedVm,
  type Model,
  onHost,
  type View,
} from "./world.ts";

const EDITS = "/var/lib/quorate/machines/edits";
const SIZES_MIB = [104, 112, 120];
/** No valid edit has this size, so it shows where a refused edit has ended up. */
const REFUSED_MIB = 136;
const OVERSIZE = `perl -pe 's|</name>|"$&<description>" . "x" x 300000 . "</description>"|e'`;

const resizing = (mib: number) => `sed -E /emory.unit/s/[0-9]+/${mib * 1024}/`;

/** The VM must be on `home`, which has its lease. */
export function toolStop(
  verb: "shutdown" | "destroy" | "managedsave",
  vm: string,
  home: number,
  model: Model,
): CommandAction {
  const stop = onHost(home, `virsh ${verb} ${vm}`, { affects: [guestOf(vm) ?? vm] });
  return model.libvirtTools === "follow" ? { ...stop, sets: { [vm]: "stopped" }, mustSucceed: true } : stop;
}

export function toolStart(vm: string, home: number, { holds }: Model): CommandAction {
  return onHost(home, `virsh start ${vm}`, {
    sets: { [vm]: "running" },
    // libvirt can only report a failure when a rule delays the VM or puts it elsewhere.
    doneDespite: /it boots on .* instead|will boot as soon as it can/,
    mustSucceed: !holds.some(({ kind }) => kind === "disk"),
  });
}

/** A host that is cut off keeps the domains that it had, whatever has become of their VMs. */
function staleDomain(vm: string, { fault }: Model, { hosts }: View) {
  const host = fault?.kind === "partition" ? hosts.find(({ id }) => id === fault.host) : undefined;
  const domain = host?.persistent?.[vm];
  return host === undefined || domain === undefined ? undefined : { host: host.id, ...domain };
}

export function toolPowerActions(
  step: Step,
  model: Model,
  view: View,
  { vm, keeper, state }: ListedVm,
): CommandAction[] {
  const stale = staleDomain(vm, model, view);
  // Without a lease neither command may change what is wanted.
  if (stale !== undefined && step.host % 2 === 0)
    return [onHost(stale.host, `virsh destroy ${vm}`), onHost(stale.host, `virsh start ${vm}`)];
  const home = connectedHosts(model).find((id) => id === keeper);
  if (home === undefined) return [];
  const start = toolStart(vm, home, model);
  if (state === "stopped") return [start];
  if (state !== "running") return [];
  const destroy = toolStop("destroy", vm, home, model);
  // If the start were refused, only half of this line would be done.
  const atOnce =
    start.mustSucceed === true ? [{ ...destroy, ...start, line: `${destroy.line} && ${start.line}` }] : [];
  return pick([[toolStop("shutdown", vm, home, model), start], [destroy, start], atOnce], step.variant);
}

export function toolEditActions(
  step: Step,
  model: Model,
  view: View,
  { vm, keeper }: ListedVm,
): CommandAction[] {
  const stale = staleDomain(vm, model, view);
  const resize = `virsh setmaxmem ${vm} ${REFUSED_MIB}M --config`;
  if (stale !== undefined && step.host % 2 === 0) return refusedEdit(vm, stale.host, stale.memoryMib, resize);
  const [home, storedMib] = [connectedHosts(model).find((id) => id === keeper), model.memoryMib[vm]];
  if (home === undefined || storedMib === undefined) return [];
  // No definition is accepted with a disk that another VM has open. On a failed host, that may or may not be so.
  if (guestOf(vm) === OWNER && model.holds.some(({ kind }) => kind === "disk"))
    return model.fault === null && hasDataDisk(BORROWER, view)
      ? refusedEdit(vm, home, storedMib, resize)
      : [];
  const mib = pick(
    SIZES_MIB.filter((size) => size !== storedMib),
    step.target,
  );
  const edit = (line: string, memoryMib: number) => [
    onHost(home, line, { stores: { vm, memoryMib }, mustSucceed: true }),
  ];
  const dump = (filter: string) => `virsh dumpxml --inactive ${vm} | ${filter} > /tmp/edit.xml`;
  const define = "virsh define /tmp/edit.xml";
  return pick(
    [
      edit(`virsh setmaxmem ${vm} ${mib}M --config && virsh setmem ${vm} ${mib}M --config`, mib),
      edit(`EDITOR='${resizing(mib)} -i' virsh edit ${vm}`, mib),
      edit(`${dump(resizing(mib))} && virsh undefine ${vm} && ${define}`, mib),
      edit(`virsh undefine ${vm}`, storedMib),
      edit(`virsh autostart ${vm}`, storedMib),
      refusedEdit(vm, home, storedMib, `${dump(`${resizing(REFUSED_MIB)} | ${OVERSIZE}`)} && ${define}`),
    ],
    step.variant,
  );
}

/** The edit, and then the removal of its file, which fails unless the edit is in it. */
function refusedEdit(vm: string, host: number, memoryMib: number, line: string): CommandAction[] {
  const kept = `${EDITS}/${vm}.*.undone.xml`;
  const hold: Hold = { kind: "edit", undo: `grep -q '>${REFUSED_MIB * 1024}<' ${kept} && rm ${kept}`, host };
  return [
    onHost(host, line, { undoneTo: { vm, memoryMib }, begins: hold, mustSucceed: true }),
    onHost(host, hold.undo, { ends: hold, mustSucceed: true }),
  ];
}
