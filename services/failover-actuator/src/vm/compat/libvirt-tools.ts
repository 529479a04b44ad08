import type { FeatureInUse, VmsConfig } from "@quorate/contracts";

/** An older version ignores the key, and would leave persistent domains whose edits are lost. */
export function libvirtToolsInUse(machines: VmsConfig | undefined): FeatureInUse[] {
  if (machines?.libvirtTools !== "follow") return [];
  return [
    {
      feature: "libvirt-tools",
      message: "The configuration has libvirt_tools: follow.",
      remedy: "Remove it: quorate config set machines.libvirt_tools=default",
    },
  ];
}
