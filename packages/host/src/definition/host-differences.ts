import { posix } from "node:path";
import { printable } from "@quorate/contracts";
import type { Element } from "@xmldom/xmldom";
import { child, children, targetOf } from "./disk-layers.ts";
import { networkNotes } from "./libvirt-networks.ts";
import { devicesOf, parseLibvirtXml } from "./xml-elements.ts";

/** Addresses that exist on every host. */
const ON_EVERY_HOST = /^(127\.|0\.0\.0\.0$|::1?$|localhost$)/;

/**
 * Describes what the VM uses from this host without being tied to it. On another host, the VM runs without it or uses
 * that host's own. `isShared` tells whether a path is below a directory that all hosts share.
 */
export function differencesElsewhere(domain: Element, isShared: (path: string) => boolean): string[] {
  const devices = child(domain, "devices");
  if (devices === null) return variablesOf(domain);
  const media = children(devices, "disk").flatMap((disk) => {
    const path = mediumOf(disk);
    const target = targetOf(disk);
    if (path === null || isShared(path)) return [];
    return [
      isOptional(disk)
        ? `a host without ${path} starts it without that medium (${target})`
        : `a host without ${path} cannot start it (${target})`,
    ];
  });
  const cards = children(devices, "interface").filter((nic) => nic.getAttribute("type") === "hostdev");
  const passthrough = [...children(devices, "hostdev"), ...cards].map(
    (device) => `it needs ${nameOfDevice(device)} there too, at the same address`,
  );
  const directories = children(devices, "filesystem").flatMap((directory) => {
    const source = child(directory, "source");
    const path = ["dir", "file", "dev"].flatMap((key) => source?.getAttribute(key) || [])[0] ?? null;
    return path === null || isShared(path) ? [] : [`it uses that host's own ${path}`];
  });
  return [
    ...media,
    ...variablesOf(domain),
    ...passthrough,
    ...directories,
    ...networkNotes(domain),
    ...children(devices, "graphics").flatMap(addressOfDisplay),
  ].map(printable);
}

/** QEMU fails to start on a host that lacks the display's listen address. */
function addressOfDisplay(graphics: Element): string[] {
  const named = children(graphics, "listen").map((each) => each.getAttribute("address"));
  const addresses = new Set([graphics.getAttribute("listen"), ...named]);
  return [...addresses].flatMap((address) =>
    !address || ON_EVERY_HOST.test(address)
      ? []
      : [
          `a host without the address ${address} cannot start it (its ${graphics.getAttribute("type") ?? "display"} listens there)`,
        ],
  );
}

/** Returns the path of a read-only medium that is a file or device of the host, or null for any other disk. */
export function mediumOf(disk: Element): string | null {
  const isRead = ["cdrom", "floppy"].includes(disk.getAttribute("device") ?? "");
  if (!isRead && child(disk, "readonly") === null) return null;
  const source = child(disk, "source");
  const path = source?.getAttribute("file") || source?.getAttribute("dev") || null;
  return path === null ? null : posix.normalize(path);
}

/** Whether the VM may start without the medium. That is Quorate's default if the definition has no `startupPolicy`. */
function isOptional(disk: Element): boolean {
  return ["", "optional"].includes(child(disk, "source")?.getAttribute("startupPolicy") ?? "");
}

export function isEmulated(tpm: Element): boolean {
  return child(tpm, "backend")?.getAttribute("type") === "emulator";
}

export function hasEmulatedTpm(xml: string): boolean {
  return devicesOf(parseLibvirtXml(xml), "tpm").some(isEmulated);
}

/** UEFI variables in a file are copied between hosts. Those on a block device are not. */
function variablesOf(domain: Element): string[] {
  const os = child(domain, "os");
  const isOnDevice = os !== null && child(os, "nvram")?.getAttribute("type") === "block";
  return isOnDevice ? ["its UEFI variables are on a block device, which is not copied"] : [];
}

export function nameOfDevice(device: Element): string {
  const source = child(device, "source");
  const parts = ["vendor", "product"].flatMap((tag) => {
    const part = source === null ? null : child(source, tag);
    return part?.getAttribute("id") ?? [];
  });
  const address = source === null ? null : child(source, "address");
  // An `<interface>` gives the device type on its `<address>`.
  const kind = address?.getAttribute("type") || (device.getAttribute("type") ?? "host");
  if (parts.length === 2) return `the ${kind.toUpperCase()} device ${parts.join(":")}`;
  const place = ["domain", "bus", "slot", "function", "device", "uuid"].flatMap((key) => {
    const value = address?.getAttribute(key) ?? null;
    return value === null ? [] : value.replace(/^0x/, "");
  });
  return `the ${kind.toUpperCase()} device${place.length === 0 ? "" : ` ${place.join(":")}`}`;
}
