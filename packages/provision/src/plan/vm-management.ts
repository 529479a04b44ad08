import type { HostFacts } from "./inspect/facts.ts";

/** libvirt's one daemon, or the modular one for QEMU. */
export const LIBVIRT_UNITS = ["libvirtd", "virtqemud"] as const;

export function hasLibvirt({ units }: HostFacts): boolean {
  return LIBVIRT_UNITS.some((name) => units[name]?.isThere === true);
}

/**
 * Appends the `machines` section. It turns VM management on, but no VM is affected until it is defined or adopted.
 */
export function withVmsSection(document: string): string {
  const ending = document.includes("\r\n") ? "\r\n" : "\n";
  return `${document}${document.endsWith("\n") ? "" : ending}machines {${ending}\tlibvirt_tools: follow${ending}}${ending}`;
}
