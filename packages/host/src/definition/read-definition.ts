/** Reads from a domain's XML what Quorate needs to know about a VM. */
import { quotedShort, VmIdSchema } from "@quorate/contracts";
import type { Element } from "@xmldom/xmldom";
import type { VmDefinition, VmNic } from "../hypervisor/hypervisor.ts";
import { child, children } from "./disk-layers.ts";
import { differencesElsewhere } from "./host-differences.ts";
import { canonicalUuid } from "./identity.ts";
import { isLibvirtBridge, isPerHost, networkOfNic } from "./libvirt-networks.ts";
import { vmMac, vmNumber } from "./vm-number.ts";
import { isGatedPort } from "./open-vswitch.ts";
import { parseDomain, definitionError, positionOf, textOf } from "./parse-domain.ts";
import { readDisk, readDataStores, readPersistentMemory, isHostLocalDisk, isBelow } from "./read-disks.ts";
import { obstaclesOf } from "./fencing-obstacles.ts";

/**
 * Parses a domain's XML. Throws QuorateError DEFINITION_BROKEN, with line and column, if the XML is malformed, lacks
 * something that a VM needs, or is too large to parse safely. `fileName` is used in error messages. `sharedMounts` are
 * the directories that all hosts mount from the same storage.
 */
export function readDefinition(
  xml: string,
  fileName: string,
  sharedMounts: readonly string[] = [],
): VmDefinition {
  return readDomain(parseDomain(xml, fileName), fileName, sharedMounts);
}

/** Like `readDefinition`, for XML that is parsed already. */
export function readDomain(domain: Element, fileName: string, sharedMounts: readonly string[]): VmDefinition {
  const name = textOf(domain, "name") ?? "";
  if (!VmIdSchema.safeParse(name).success) {
    throw definitionError(
      positionOf(domain, fileName),
      name === "" ? "the VM has no name" : `${quotedShort(name)} cannot be used as a VM's name`,
      "Use a <name> of at most 63 letters, digits, blanks and _ . + - that begins with a letter or digit.",
    );
  }
  // The cores keep VMs in plain objects by name.
  if (name in Object.prototype)
    throw definitionError(
      positionOf(domain, fileName),
      `${quotedShort(name)} is a reserved name`,
      "Use another <name>.",
    );
  const uuid = readUuid(domain, name, fileName);
  const devices = child(domain, "devices");
  const disks =
    devices === null
      ? []
      : [
          ...children(devices, "disk").flatMap((disk) => readDisk(disk, fileName, sharedMounts)),
          ...children(devices, "disk").flatMap((disk) => readDataStores(disk, fileName, sharedMounts)),
          ...children(devices, "memory").flatMap((memory, index) =>
            readPersistentMemory(memory, index, sharedMounts),
          ),
        ];
  const nics =
    devices === null
      ? []
      : children(devices, "interface").map((nic, index) => {
          const mac = child(nic, "mac")?.getAttribute("address")?.toLowerCase();
          return { ...readNic(nic), mac: mac || vmMac(vmNumber(uuid), index) };
        });
  return {
    name,
    uuid,
    memoryMib: readMemory(domain, fileName),
    vcpus: readVcpus(domain, fileName),
    disks,
    nics,
    obstacles: obstaclesOf(disks, nics, devices),
    // A VM with a local disk is never started on another host.
    elsewhere: disks.some(isHostLocalDisk)
      ? []
      : differencesElsewhere(domain, (path) => isBelow(sharedMounts, path)),
  };
}

/** Returns the UUID in canonical form, because VMs are identified by it and their numbers are derived from it. */
export function readUuid(domain: Element, name: string, fileName: string): string {
  const text = textOf(domain, "uuid") ?? "";
  const uuid = canonicalUuid(text);
  if (uuid !== null) return uuid;
  throw definitionError(
    positionOf(child(domain, "uuid") ?? domain, fileName),
    text === "" ? `${name} has no UUID` : `${quotedShort(text)} is not a UUID`,
    "Add a <uuid>, for example from uuidgen. It must stay the same on every host.",
  );
}

export function readMemory(domain: Element, fileName: string): number {
  const element = child(domain, "memory");
  const amount = Number(element?.textContent?.trim() ?? Number.NaN);
  const unit = bytesOf(element?.getAttribute("unit") || "KiB");
  if (element !== null && Number.isSafeInteger(amount) && amount > 0 && unit !== null)
    return Math.ceil((amount * unit) / 1024 ** 2);
  throw definitionError(
    positionOf(element ?? domain, fileName),
    "the VM's memory size is missing or invalid",
    "Write, for example, <memory unit='MiB'>2048</memory>.",
  );
}

/** Returns the size of a unit as libvirt reads it, ignoring case: `k` and `KiB` are 1024 bytes, `KB` is 1000. */
export function bytesOf(unit: string): number | null {
  const found = /^(?:(b|bytes?)|([kmgtpe])(|b|ib))$/i.exec(unit);
  if (found === null) return null;
  const [, one, letter = "", ending = ""] = found;
  if (one !== undefined) return 1;
  return (ending.toLowerCase() === "b" ? 1000 : 1024) ** ("kmgtpe".indexOf(letter.toLowerCase()) + 1);
}

export function readVcpus(domain: Element, fileName: string): number {
  const element = child(domain, "vcpu");
  if (element === null) return 1;
  const vcpus = Number(element.textContent?.trim());
  if (Number.isSafeInteger(vcpus) && vcpus > 0) return vcpus;
  throw definitionError(
    positionOf(element, fileName),
    `${quotedShort(element.textContent?.trim() ?? "")} is not a number of processors`,
    "Write, for example, <vcpu>2</vcpu>.",
  );
}

export function readNic(nic: Element): Omit<VmNic, "mac"> {
  const kind = nic.getAttribute("type") ?? "?";
  const source = child(nic, "source");
  const name =
    ["bridge", "network", "dev"].map((key) => source?.getAttribute(key) ?? null).find(Boolean) ?? "";
  const port = child(nic, "virtualport")?.getAttribute("type") ?? null;
  const isHooked = kind === "bridge" && isGatedPort(nic);
  const isTap = isHooked || (kind === "bridge" && port === null);
  const network = networkOfNic(nic);
  return {
    ...{ kind: port === null ? kind : `${kind} (${port})`, source: name, gated: isTap },
    ...(isHooked ? { hooked: true } : {}),
    ...(network !== null && { network: network.name }),
    ...((network === null ? kind === "bridge" && isLibvirtBridge(name) : isPerHost(network.kind)) && {
      isPerHost: true,
    }),
  };
}
