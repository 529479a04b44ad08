// What a definition needs of a host, and what the host has.
export type { HostResources, LibvirtObjects } from "./hypervisor/host-resources.ts";
export {
  localBridge,
  refuseUngatedNetworks,
  resolveDefinition,
  withLibvirtNetworks,
} from "./hypervisor/resolve-definition.ts";
export { requirementsOf } from "./offers/requirements.ts";
export type { Requirement, Verdict } from "./offers/types.ts";
