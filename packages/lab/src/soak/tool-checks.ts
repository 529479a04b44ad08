/** What must hold in the soak test under `libvirt_tools: follow`, once the cluster has settled. Pure. */
import type { Violation } from "./checks.ts";
import {
  type CommandAction,
  guestOf,
  type HostView,
  type ListedVm,
  listedVms,
  type Model,
  type View,
} from "./world.ts";

/** A host that is cut off is left out, because it cannot know what it has lost. */
export function domainViolations(model: Model, view: View): Violation[] {
  if (model.libvirtTools !== "follow") return [];
  const hosts = view.hosts.filter(({ id }) => id !== model.fault?.host);
  return [
    ...listedVms(model, view).flatMap((line) => misplaced(line, hosts, model)),
    ...hosts.flatMap((host) => wrongDomains(host, model)),
  ].map((message) => ({ check: "wrong-domain", message }));
}

function misplaced({ vm, keeper }: ListedVm, hosts: readonly HostView[], { fault }: Model): string[] {
  const actual = hosts.flatMap(({ id, persistent = {} }) => (vm in persistent ? id : []));
  // A VM that has not failed over, such as a stopped one, has its domain on the failed host.
  const isRight = actual.join() === (keeper === fault?.host ? "" : String(keeper));
  const where = actual.length === 0 ? "no connected host" : `node ${actual.join(" and ")}`;
  return isRight ? [] : [`${vm} has its record on node ${keeper}, and is persistent on ${where}`];
}

function wrongDomains({ id, persistent = {} }: HostView, model: Model): string[] {
  return Object.entries(persistent).flatMap(([vm, { memoryMib, autostart }]) => {
    const has = `libvirt on node ${id} has ${vm}`;
    // A domain without a guest is the administrator's own.
    if (!(vm in model.wanted)) return guestOf(vm) === null ? [] : `${has}, which is no longer managed`;
    if (autostart) return `${has} with autostart`;
    const expected = model.memoryMib[vm];
    return memoryMib === expected ? [] : `${has} with ${memoryMib} MiB instead of ${expected}`;
  });
}

export function storedViolations(model: Model, { stored }: View): Violation[] {
  if (stored === undefined || stored.memoryMib === model.memoryMib[stored.vm]) return [];
  const { vm, memoryMib } = stored;
  const message = `${vm} is stored with ${memoryMib ?? "unknown"} MiB instead of ${model.memoryMib[vm]}`;
  return [{ check: "lost-edit", message }];
}

export function undoViolations({ host, undoneTo }: CommandAction, { hosts }: View): Violation[] {
  if (undoneTo === undefined) return [];
  const { vm, memoryMib } = undoneTo;
  const { persistent = {}, degraded = [] } = hosts.find(({ id }) => id === host) ?? {};
  const edit = `the refused edit of ${vm} on node ${host}`;
  if (persistent[vm]?.memoryMib !== memoryMib)
    return [{ check: "wrong-domain", message: `${edit} is not undone` }];
  return degraded.some(({ code }) => code === "VM_EDIT_UNDONE")
    ? []
    : [{ check: "lost-edit", message: `${edit} is not reported` }];
}
