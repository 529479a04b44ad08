/**
 * Guests that watch a UPS shut down just before their hosts. libvirt reports that like a `virsh shutdown`, so they are not
 * started again, but named.
 */
import { type NodeId, nullIfExpected, quotedForShell } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";
import { peerLog } from "../why/peer-logs.ts";
import { vmLines } from "./lines.ts";
import { requestVms } from "./requests.ts";

const RECENT_MINUTES = 10;

/** The VMs that a guest or a libvirt tool has just stopped, and that are still off. A silent host's are missing. */
export async function recentStops(bus: Bus, hosts: readonly NodeId[]): Promise<string[]> {
  const span = { fromMs: Date.now() - RECENT_MINUTES * 60_000, untilMs: Date.now() + 60_000 };
  const ofHost = async (node: NodeId) => {
    const { decisions } = await peerLog(bus, node, span);
    const vms = decisions.flatMap(({ code, facts }) => (code === "VM_STAYS_OFF" ? String(facts["vm"]) : []));
    if (vms.length === 0) return [];
    const known = await requestVms(bus, node, { vms }).catch(nullIfExpected);
    if (known === null) return [];
    return vmLines(known, known).flatMap(({ vm, wanted }) =>
      wanted === "stopped" && vms.includes(vm) ? vm : [],
    );
  };
  return [...new Set((await Promise.all(hosts.map(ofHost))).flat())].sort();
}

export function recentStopsText(vms: readonly string[]): { text: string; remedy: string } {
  const were = vms.length === 1 ? "was stopped by its guest" : "were stopped by their guests";
  return {
    text: `${vms.join(", ")} ${were} or by a libvirt tool in the last ${RECENT_MINUTES} minutes, and will not start with the hosts.`,
    remedy: `Once the hosts are back: ${vms.map((vm) => `quorate vm start ${quotedForShell(vm)}`).join("; ")}`,
  };
}
