/** Whether a host has the memory for a VM, and what to tell the administrator if it does not (ADR 108). */
import { MEMORY_PERCENT_MAXIMUM } from "@quorate/contracts";
import type { PlanNode, PlanVm } from "./inputs.ts";

/** A host, and the memory of the managed VMs that are on it. */
interface Host {
  readonly node: PlanNode;
  readonly memoryMib: number;
}

/** A suggested `memory_percent` is rounded up to this, so that it still holds when the host's own use has grown a little. */
const PERCENT_STEP = 5;

function unmanagedMib(vm: PlanVm, node: PlanNode): number {
  return vm.lastHost === node.node ? 0 : (node.unmanagedMib ?? 0);
}

/** What a `memory_percent` below 100 leaves to the host already is not subtracted again. */
function reservedMib({ memoryMib, hostUseMib = 0 }: PlanNode, percent: number): number {
  return Math.max(0, hostUseMib - Math.max(0, memoryMib - limitMib(memoryMib, percent)));
}

export function limitMib(hostMib: number, percent: number): number {
  return Math.floor((hostMib * percent) / 100);
}

function freeMib(vm: PlanVm, { node, memoryMib }: Host, percent: number): number {
  return limitMib(node.memoryMib, percent) - memoryMib - unmanagedMib(vm, node) - reservedMib(node, percent);
}

/** Whether the VM has run on this host, and on no other since. */
export function hasRunOn({ lastHost, ranWithMib }: PlanVm, node: PlanNode): boolean {
  return lastHost === node.node && ranWithMib !== undefined;
}

export function hasMemoryFor(vm: PlanVm, host: Host, percent: number): boolean {
  if (vm.memoryMib <= freeMib(vm, host, percent)) return true;
  return hasRunOn(vm, host.node) && host.memoryMib + vm.memoryMib <= (vm.ranWithMib ?? 0);
}

/** For example `512 MiB needed, 256 MiB free: 4096 less 3072 for VMs and 768 for the host`. */
export function memoryFigures(vm: PlanVm, host: Host, percent: number): string {
  const { node } = host;
  const uses = [
    [host.memoryMib, "VMs"],
    [unmanagedMib(vm, node), "unmanaged VMs"],
    [reservedMib(node, percent), "the host"],
  ] as const;
  const parts = uses.flatMap(([mib, user]) => (mib === 0 ? [] : `${mib} for ${user}`));
  const less = parts.length === 0 ? "" : ` less ${parts.join(" and ")}`;
  const share = percent === 100 ? "" : `${percent} % of `;
  const sum = share + less === "" ? "" : `: ${share}${node.memoryMib}${less}`;
  return `${vm.memoryMib} MiB needed, ${Math.max(0, freeMib(vm, host, percent))} MiB free${sum}`;
}

/** Says how to make room on one of these hosts, which lack only memory. The sentence has no full stop. */
export function memoryRemedy(vm: PlanVm, hosts: readonly Host[]): string {
  // The kernel refuses QEMU more memory than the host has, whatever the limit.
  const largeEnough = hosts.filter(({ node }) => vm.memoryMib <= node.memoryMib);
  if (largeEnough.length === 0) return "It is larger than those hosts, so give it less memory";
  const text = "To make room, stop or move other VMs, or give this one less memory";
  for (let percent = PERCENT_STEP; percent <= MEMORY_PERCENT_MAXIMUM; percent += PERCENT_STEP) {
    if (!largeEnough.some((host) => vm.memoryMib <= freeMib(vm, host, percent))) continue;
    const how = percent > 100 ? "overcommit, although hosts may then swap" : "raise the limit";
    return `${text}. Or ${how} (quorate config set memory_percent=${percent})`;
  }
  return text;
}
