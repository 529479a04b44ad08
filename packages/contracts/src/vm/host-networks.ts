/**
 * libvirt creates a NAT, routed or isolated network on each host by itself, so another host's network of that name is a
 * different one. A VM on such a network stays on its host, unless its rule `leave_network` lets it go (ADR 116).
 */
import { quotedForShell } from "../util/printable.ts";
import type { VmRecord } from "./record.ts";
import { rulesOf, type VmRules } from "./rules.ts";

/** Returns the networks that keep the VM on its host. */
export function keptNetworksOf(
  { vm, hostNetworks = [], keepsNetworks }: Pick<VmRecord, "vm" | "hostNetworks" | "keepsNetworks">,
  rules: readonly VmRules[] | undefined,
): readonly string[] {
  if (hostNetworks.length === 0) return hostNetworks;
  const mayLeave = rulesOf(rules, vm)?.leaveNetwork ?? keepsNetworks !== true;
  return mayLeave ? [] : hostNetworks;
}

/** A clause about the VM, such as "it is on its host's own network default". */
export function hostNetworksText(networks: readonly string[]): string {
  return `it is on its host's own ${networks.length === 1 ? "network" : "networks"} ${networks.join(", ")}`;
}

export function leaveNetworkHint(vm: string): string {
  return `To let it run on other hosts, in their networks of the same name: quorate vm policy ${quotedForShell(vm)} --leave-network yes`;
}
