import { children } from "./disk-layers.ts";
import { parseDomain } from "./parse-domain.ts";

/** Warns about what works for this VM under plain libvirt, but fails once its process runs as its own user. */
export function ownUserWarnings(xml: string): string[] {
  const labels = xml.includes("seclabel") ? children(parseDomain(xml, "the definition"), "seclabel") : [];
  if (labels.every((label) => label.getAttribute("model") || label.getAttribute("type") === "dynamic"))
    return [];
  return [
    "its <seclabel> has no model and is left out, because libvirt accepts none such beside the label of the VM's own user. To run it without AppArmor, write <seclabel type='none' model='apparmor'/>",
  ];
}
