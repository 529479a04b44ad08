// What a definition needs of a host, and what the host has.
export type { HostResources, LibvirtObjects } from "./hypervisor/host-resources.ts";
export {
  localBridge,
  refuseUngatedNetworks,
  resolveDefinition,
  withLibvirtNetworks,
} from "./hypervisor/resolve-definition.ts";
export { type Requirement, requirementsOf } from "./offers/requirements.ts";
export type { Verdict } from "./offers/verdicts.ts";
