import type { FeatureInUse } from "@quorate/contracts";
import { namesWithSpacesInUse } from "../compat/blank-names.ts";
import { doubtsInUse } from "../compat/disk-doubts.ts";
import { holdsInUse } from "../compat/disk-holds.ts";
import { leaseGraceInUse } from "../compat/lease-grace.ts";
import { libvirtToolsInUse } from "../compat/libvirt-tools.ts";
import { releasesInUse } from "../compat/vm-release.ts";
import { shutdownGraceInUse, vmRulesInUse } from "../compat/vm-rules.ts";
import { webServersInUse } from "../compat/web-servers.ts";
import { firmwareInUse } from "../firmware/commands.ts";
import { gatedPortsInUse } from "../gates/port-marks.ts";
import { reservedLunsInUse } from "../storage/reserved-luns.ts";
import { storageKindsInUse } from "../storage/vm-storage.ts";
import type { VmComponents } from "./components.ts";

/** What an earlier version could not handle, and therefore prevents a downgrade. */
export function featuresInUse(components: VmComponents): FeatureInUse[] {
  const { inventory, definitions } = components;
  return [
    ...namesWithSpacesInUse(inventory),
    ...gatedPortsInUse(components),
    ...webServersInUse(components),
    ...reservedLunsInUse(definitions.storageConfig),
    ...storageKindsInUse(inventory, definitions),
    ...vmRulesInUse(components.config().machines),
    ...shutdownGraceInUse(components.config().machines),
    ...libvirtToolsInUse(components.config().machines),
    ...leaseGraceInUse(components.vmLoop.cluster),
    ...doubtsInUse(inventory),
    ...holdsInUse(inventory),
    ...releasesInUse(inventory, components.vmLoop.cluster.nodes),
    ...firmwareInUse(components.firmware, inventory),
  ];
}
