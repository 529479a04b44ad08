import type { FeatureInUse } from "@quorate/contracts";
import { needsConfinement } from "@quorate/host";
import type { Inventory } from "@quorate/core-vm";
import type { Definitions } from "../inventory/definitions.ts";

interface WebServersDeps {
  readonly inventory: Pick<Inventory, "all">;
  readonly definitions: Pick<Definitions, "peek">;
}

export function webServersInUse({ inventory, definitions }: WebServersDeps): FeatureInUse[] {
  const vms = inventory.all().flatMap(({ record: { vm, wanted, definition } }) => {
    const xml = wanted === "undefined" ? undefined : definitions.peek(definition)?.xml;
    return xml !== undefined && needsConfinement(xml) ? [vm] : [];
  });
  if (vms.length === 0) return [];
  return [
    {
      feature: "confinement",
      message: `${vms.join(", ")}: an older version cannot start a VM whose web or FTP server has no numeric address and port.`,
      remedy: "Define these VMs again with the server's address and port, or without that medium.",
    },
  ];
}
