/** What other programs, such as virsh or Pacemaker, do to libvirt's domains. */
import { withEdit } from "../domains/texts.ts";
import type { Node } from "../host/node.ts";
import type { Edit, ToolAction } from "../schedule.ts";
import type { World } from "../world/world.ts";
import type { GuestInstance, HookedStart, VmKernel } from "./kernel.ts";
import { isPlainName } from "./storage.ts";

/** The longest stage of a start or a live migration. */
const STAGE_US = 400_000;
const ENDS = { shutdown: "shut-down", destroy: "destroyed", save: "saved", revert: "reverted" } as const;

/** Returns false if libvirt or the start guard refuses at once. */
export function useTool(world: World, vm: string, action: ToolAction): boolean {
  const host = hostOf(world, vm, action !== "start" && !isOfDefinition(action));
  const kernel = host?.vmKernel;
  if (host === undefined || kernel == null || kernel.hooked.has(vm) || kernel.starts.has(vm)) return false;
  world.log(() => `node ${host.id} tool ${action} ${vm}`);
  if (isOfDefinition(action)) return redefine(world, host, vm, action);
  const instance = kernel.instances.get(vm);
  const ofStart = host.disk.savedStates.has(vm) ? "restore" : "boot";
  const hooked = { vm, purpose: action === "start" ? ofStart : "unknown" } as const;
  if (instance === undefined)
    return (action === "start" || action === "revert") && start(world, host, kernel, hooked);
  if (action === "start" || instance.hold !== undefined) return false;
  const isAtRest = instance.state === "running" && instance.migration === null && !kernel.hasQueued(vm);
  if (action !== "destroy" && !isAtRest) return false;
  if (action === "migrate") return isPlainName(vm) && migrate(world, host, vm, instance);
  if (action === "save" && instance.execution !== null && host.disk.definitions.has(vm))
    host.disk.savedStates.set(vm, instance.execution.id);
  kernel.end(vm, ENDS[action], true);
  if (action === "revert") start(world, host, kernel, hooked);
  kernel.notifyChanged();
  return true;
}

/** Starts an unmanaged domain with the VM's name. libvirt refuses that on a host that has the VM's own domain. */
export function takeName({ up, disk, vmKernel: kernel }: Node, vm: string): boolean {
  if (!up || kernel === null || disk.definitions.has(vm) || kernel.instances.has(vm)) return false;
  kernel.instances.set(vm, { ...plainInstance(), state: "running", hasOtherUuid: true });
  kernel.notifyChanged();
  return true;
}

function isOfDefinition(action: ToolAction): action is Edit | "undefine" {
  return ["edit", "add-device", "bad-edit", "undefine"].includes(action);
}

/** Any host with the domain's definition may be used, even if the VM has left it. */
function hostOf(world: World, vm: string, needsProcess: boolean): Node | undefined {
  const up = world.all.filter((host) => host.up && host.witness === null);
  const running = up.filter((host) => host.vmKernel?.instances.has(vm));
  const defining = up.filter(({ disk }) => isPlainName(vm) || disk.definitions.has(vm));
  const hosts = running.length > 0 && (needsProcess || isPlainName(vm)) ? running : defining;
  return hosts[0]?.random("tools").pick(hosts);
}

/** libvirt sends no event for these. */
function redefine(world: World, { disk }: Node, vm: string, action: Edit | "undefine"): boolean {
  const text = disk.definitions.get(vm);
  if (text === undefined) return false;
  if (action === "undefine") return !disk.savedStates.has(vm) && disk.definitions.delete(vm);
  const edited = withEdit(text, action, world.nowUs);
  disk.definitions.set(vm, edited);
  world.domainChecker.noteEdited(edited);
  return true;
}

function start(
  world: World,
  host: Node,
  kernel: VmKernel,
  { vm, purpose }: Pick<HookedStart, "vm" | "purpose">,
): boolean {
  const startPlain = () => {
    // An administrator does not start a released VM whose name or disk Quorate is being given again.
    if (!isPlainName(vm) && world.commandChecker?.staysReleased(vm) !== true) return;
    host.disk.savedStates.delete(vm);
    const instance = plainInstance();
    kernel.instances.set(vm, instance);
    inStages(host, [() => (instance.state = "running")], () => kernel.notifyChanged());
  };
  const isFree = host.disk.vmInventory.records.some(
    (each) => each.vm === vm && each.handedBack !== undefined,
  );
  if (isPlainName(vm) || (isFree && !host.actuator.running)) startPlain();
  else if (host.actuator.running) {
    const hooked = { vm, purpose, startPlain, isDecided: false };
    kernel.hooked.set(vm, hooked);
    host.actuator.deliverToVms(({ toolStarts }) => toolStarts.take(hooked));
  } else return false;
  return true;
}

/** The driver reports a domain that is starting up as `incoming`. */
function plainInstance(): GuestInstance {
  return { state: "incoming", execution: null, migration: null, isPlain: true };
}

/** Shows both hosts each state of a live migration. One in four fails in its last round. */
function migrate(world: World, from: Node, vm: string, source: GuestInstance): boolean {
  const random = from.random("tools");
  const to = random.pick(world.all.filter((host) => host !== from && host.witness === null));
  const [here, there] = [from.vmKernel, to.vmKernel];
  if (!to.up || here === null || there === null || there.instances.has(vm)) return false;
  const target = plainInstance();
  there.instances.set(vm, target);
  source.migration = { to: to.id, cancelled: false };
  const finish = (survivor: GuestInstance, other: GuestInstance, ofOther: VmKernel) => () => {
    Object.assign(survivor, { state: "running", migration: null });
    if (ofOther.instances.get(vm) === other) ofOther.end(vm, "migrated", true);
  };
  const rest = random.chance(0.25)
    ? [finish(source, target, there)]
    : [() => (target.state = "incoming-complete"), finish(target, source, here)];
  inStages(from, [() => (source.state = "moved-out"), ...rest], () => {
    here.notifyChanged();
    there.notifyChanged();
  });
  world.countFault("vm-tool-migrated");
  return true;
}

function inStages(host: Node, [next, ...rest]: readonly (() => void)[], changed: () => void): void {
  changed();
  if (next === undefined) return;
  host.world.after(host.random("tools").between(0, STAGE_US), () => {
    next();
    inStages(host, rest, changed);
  });
}
