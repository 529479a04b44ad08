import type { FeatureInUse } from "@quorate/contracts";
import type { StorageConfig } from "@quorate/host";

/** A reservation outlives a downgrade, and an older version registers no path that needs it. */
export function reservedLunsInUse({ luns = [] }: StorageConfig): FeatureInUse[] {
  if (luns.length === 0) return [];
  return [
    {
      feature: "san-storage",
      message: `Quorate keeps ${luns.join(", ")} reserved. Under an older version a host could not write there after its next login.`,
      remedy: 'Follow "Remove the reservations" in the manual\'s page "Put VM disks on a SAN".',
    },
  ];
}
