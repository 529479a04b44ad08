/** Asks libvirt which processor features a guest gets. */
import { attribute, descendant, elementsIn, readXml } from "../definition/xml-elements.ts";
import type { HostContext } from "../tools/host-context.ts";
import { virsh, type VirshOptions } from "./virsh.ts";
import { withFile } from "./with-file.ts";

/**
 * libvirt names the details of `vmx` only since 9.10, and adds them to a guest that arrives from an older one. No
 * processor has had `pcommit`, which QEMU 7.2 emulates and 10 does not.
 */
const NOT_COMPARED = /^(vmx-|pcommit$)/;

/** See `HostResources.guestFlags`. */
export async function readGuestFlags(
  context: HostContext,
  options: VirshOptions,
  cpu?: string,
): Promise<string | null> {
  const described = cpu ?? (await virsh(context, options, ["domcapabilities"]));
  if (cpu === undefined && !hasHostModel(described)) return null;
  // Versions of libvirt name different models for one processor, so the model is expanded into its features.
  const expanded = await withFile(described, (path) =>
    virsh(context, options, ["hypervisor-cpu-baseline", "--features", path]),
  );
  const flags = elementsIn(readXml(expanded), "feature")
    .filter((feature) => attribute(feature, "policy") === "require")
    .map((feature) => attribute(feature, "name"))
    .filter((name) => !NOT_COMPARED.test(name));
  return flags.length === 0 ? null : flags.sort().join(" ");
}

/** On ARM libvirt has no model of the host, and on POWER one without features. */
function hasHostModel(capabilities: string): boolean {
  const mode = elementsIn(readXml(capabilities), "mode").find(
    (each) => attribute(each, "name") === "host-model",
  );
  return attribute(descendant(mode ?? null, "model"), "fallback") === "forbid";
}
