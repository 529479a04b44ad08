/**
 * The gate of taps that libvirt has named, such as that of a hot-plugged NIC (ADR 92). libvirt reuses their names, so
 * each is put into the device group that has the number of its VM's user. That mark ends with the tap.
 */
import { isVmUser, VM_USER_FIRST, VM_USER_LAST, vmUser } from "../definition/vm-number.ts";
import { type HostLink, hostLinks } from "../tools/host-links.ts";
import type { HostContext } from "../tools/host-context.ts";
import { runToolOrThrow } from "../tools/run-tool.ts";

export const GROUP_SET = "tap_group";
export const GROUP_SET_LINES = [`set ${GROUP_SET} {`, "type devgroup", "flags timeout", "}"];

export function groupRule(side: "iif" | "oif"): string {
  return `${side}group ${VM_USER_FIRST}-${VM_USER_LAST} ${side}group != @${GROUP_SET} drop`;
}

export async function hasGroupedTaps(context: HostContext): Promise<boolean> {
  return [...(await hostLinks(context)).values()].some(({ group }) => isVmUser(Number(group)));
}

export interface AddedTaps {
  readonly number: number;
  readonly taps: readonly string[];
  /** Asks libvirt again, and returns the taps that may be changed. */
  confirm(): Promise<readonly string[]>;
}

/**
 * Returns those of the taps that are in the VM's group afterwards, or have been detached. A tap is changed by the index
 * that it had before `confirm`. Indexes are not reused, so this cannot hit a later tap of the same name.
 */
export async function groupTaps(
  context: HostContext,
  { number, taps, confirm }: AddedTaps,
): Promise<string[]> {
  const group = String(vmUser(number));
  const all = await hostLinks(context);
  const links = taps.flatMap((tap) => all.get(tap) ?? []).filter(canBeGated);
  const grouped = links.filter((link) => link.group === group).map(({ ifname }) => ifname);
  // Any other group is the administrator's.
  const fresh = links.filter((link) => link.group === "default" || link.group === "0");
  const missing = taps.filter((tap) => !all.has(tap));
  const confirmed = fresh.length + missing.length === 0 ? [] : await confirm();
  for (const { ifname, ifindex } of fresh.filter((link) => confirmed.includes(link.ifname))) {
    await runToolOrThrow(context, ["ip", "link", "set", "dev", `if${ifindex}`, "group", group]);
    grouped.push(ifname);
  }
  return [...grouped, ...missing.filter((tap) => !confirmed.includes(tap))];
}

/** A persistent tap would take the mark to its next user. A tap has no bridge while that is being created again. */
function canBeGated({ linkinfo }: HostLink): boolean {
  return linkinfo?.info_data?.persist !== true && (linkinfo?.info_slave_kind ?? "bridge") === "bridge";
}
