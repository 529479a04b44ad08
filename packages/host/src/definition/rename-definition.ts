import { type Element, XMLSerializer } from "@xmldom/xmldom";
import { parseDomain } from "./parse-domain.ts";
import { child } from "./disk-layers.ts";
import { nvramOf } from "../firmware/firmware-files.ts";

/**
 * Returns the definition under another name. With `movesVariables`, a file of UEFI variables that is named after the VM
 * gets the new name too; otherwise the definition names the old file. Throws QuorateError DEFINITION_BROKEN.
 */
export function renameDefinition(xml: string, to: string, { movesVariables = false } = {}): string {
  const domain = parseDomain(xml, "the definition");
  const name = child(domain, "name");
  if (name === null) return xml;
  const file = nvramOf(domain, name.textContent?.trim() ?? "");
  if (file !== null && file.slot !== file.path)
    setVariables(domain, movesVariables ? file.slot.replace("*", to) : file.path);
  name.textContent = to;
  return new XMLSerializer().serializeToString(domain);
}

function setVariables(domain: Element, path: string): void {
  const os = child(domain, "os");
  if (os === null) return;
  const nvram = child(os, "nvram") ?? domain.ownerDocument?.createElement("nvram");
  if (nvram === undefined) return;
  const source = child(nvram, "source");
  if (source === null) nvram.textContent = path;
  else source.setAttribute("file", path);
  if (nvram.parentNode === null) os.appendChild(nvram);
}
