import { type Element, XMLSerializer } from "@xmldom/xmldom";
import { parseDomain } from "./definition.ts";
import { child } from "./disk-layers.ts";

const NVRAM_DIRECTORY = "/var/lib/libvirt/qemu/nvram";

/** The same definition under another name. Throws QuorateError DEFINITION_BROKEN. */
export function renameDefinition(xml: string, to: string): string {
  const domain = parseDomain(xml, "the definition");
  const name = child(domain, "name");
  if (name === null) return xml;
  pinVariables(domain, name.textContent?.trim() ?? "");
  name.textContent = to;
  return new XMLSerializer().serializeToString(domain);
}

/** Where a definition names no file for the UEFI variables, libvirt derives one from the VM's name. */
function pinVariables(domain: Element, name: string): void {
  const os = child(domain, "os");
  if (os === null) return;
  const loader = child(os, "loader");
  const isUefi = os.getAttribute("firmware") === "efi" || loader?.getAttribute("type") === "pflash";
  if (!isUefi || loader?.getAttribute("stateless") === "yes") return;
  const nvram = child(os, "nvram") ?? domain.ownerDocument?.createElement("nvram");
  if (nvram === undefined || child(nvram, "source") !== null || nvram.textContent?.trim()) return;
  const ending = nvram.getAttribute("format") === "qcow2" ? "qcow2" : "fd";
  nvram.textContent = `${NVRAM_DIRECTORY}/${name}_VARS.${ending}`;
  if (nvram.parentNode === null) os.appendChild(nvram);
}
