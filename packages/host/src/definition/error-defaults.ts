/**
 * libvirt calls no hook when a disk is attached, and QEMU cannot change a device's error policy afterwards. So a VM's
 * process gets `stop` as the default for the devices that it does not have yet (ADR 92).
 */
import type { Document, Element } from "@xmldom/xmldom";
import { child } from "./disk-layers.ts";
import { domainText, parseDomain } from "./parse-domain.ts";
import { disksOf } from "./running-disks.ts";
import { attribute, QEMU_NAMESPACE } from "./xml-elements.ts";

/** The buses that take a disk while the guest runs, and QEMU's devices for them. */
const BUSES = ["virtio", "scsi", "usb"];
const DEVICES = ["virtio-blk-device", "scsi-hd", "scsi-block", "usb-storage"];
const GLOBALS = DEVICES.flatMap((driver) =>
  ["werror", "rerror"].map((property) => `driver=${driver},property=${property},value=stop`),
);
/** What QEMU does by itself. A local disk keeps that, so that its guest can deal with a bad sector. */
const QEMU_POLICIES = Object.entries({ error_policy: "enospace", rerror_policy: "report" });
const PRINTED_GLOBAL = / *<qemu:arg value='-global'\/>\s*<qemu:arg value='(.*)'\/>\n/g;

export function hasErrorDefaults(xml: string): boolean {
  return GLOBALS.every((value) => xml.includes(value));
}

/** Takes XML from which a process may be started, whose shared disks are prepared. */
export function withErrorDefaults(xml: string): string {
  const domain = parseDomain(withoutErrorDefaults(xml), "the definition");
  const document = domain.ownerDocument as Document;
  for (const disk of disksWithoutPolicy(domain)) {
    const driver = child(disk, "driver") ?? (disk.appendChild(document.createElement("driver")) as Element);
    for (const [name, value] of QEMU_POLICIES) driver.setAttribute(name, value);
  }
  const commandLine = domain.appendChild(document.createElementNS(QEMU_NAMESPACE, "qemu:commandline"));
  for (const value of GLOBALS.flatMap((each) => ["-global", each])) {
    const argument = document.createElementNS(QEMU_NAMESPACE, "qemu:arg");
    argument.setAttribute("value", value);
    commandLine.appendChild(argument);
  }
  return domainText(domain);
}

/** Undoes `withErrorDefaults`. No stored definition has them, because 1.1.0 ends a VM's failover for any argument. */
export function withoutErrorDefaults(xml: string): string {
  return hasErrorDefaults(xml) ? withoutAnyErrorDefaults(xml) : xml;
}

/** Also removes what a tool has left of them. The disks at the targets `kept` keep their policies. */
export function withoutAnyErrorDefaults(xml: string, kept: readonly string[] = []): string {
  const domain = parseDomain(xml, "the definition");
  const all = [...domain.getElementsByTagNameNS(QEMU_NAMESPACE, "arg")];
  const valueAt = (index: number) => attribute(all[index], "value");
  // libvirt lists them together with the definition's own.
  const ours = all.filter((_, index) =>
    GLOBALS.includes(valueAt(index + Number(valueAt(index) === "-global"))),
  );
  for (const argument of ours) {
    const commandLine = argument.parentNode as Element;
    commandLine.removeChild(argument);
    if (commandLine.getElementsByTagName("*").length === 0) domain.removeChild(commandLine);
  }
  for (const [target, disk] of disksOf(domain)) {
    if (!kept.includes(target) && hasQemuPolicies(disk))
      for (const [name] of QEMU_POLICIES) child(disk, "driver")?.removeAttribute(name);
  }
  return domainText(domain);
}

/** Removes the policy that is left on a disk of which an edit has changed only the other one. */
export function withoutLeftPolicies(after: string, before: string, kept: readonly string[]): string {
  const domain = parseDomain(after, "the definition");
  const disks = disksOf(domain);
  for (const [target, earlier] of disksOf(parseDomain(before, "the definition"))) {
    const disk = disks.get(target);
    if (disk === undefined || kept.includes(target) || !hasQemuPolicies(earlier)) continue;
    const driver = child(disk, "driver");
    for (const [name, value] of QEMU_POLICIES)
      if (attribute(driver, name) === value) driver?.removeAttribute(name);
  }
  return domainText(domain);
}

function hasQemuPolicies(disk: Element): boolean {
  return QEMU_POLICIES.every(([name, value]) => attribute(child(disk, "driver"), name) === value);
}

/** For a snapshot that libvirt has printed. It edits the text, because the result is compared with libvirt's output byte for byte. */
export function printedWithoutErrorDefaults(xml: string): string {
  if (!hasErrorDefaults(xml)) return xml;
  return xml
    .replaceAll(PRINTED_GLOBAL, (text, value: string) => (GLOBALS.includes(value) ? "" : text))
    .replaceAll(/ *<qemu:commandline>\s*<\/qemu:commandline>\n/g, "")
    .replaceAll(QEMU_POLICIES.map(([name, value]) => ` ${name}='${value}'`).join(""), "");
}

/** Whether `withErrorDefaults` has nothing to add. */
export function hasAllErrorDefaults(xml: string): boolean {
  return hasErrorDefaults(xml) && disksWithoutPolicy(parseDomain(xml, "the definition")).length === 0;
}

/** The disks that follow the defaults, if the process has any. Another program serves a `vhostuser` disk. */
export function disksWithoutPolicy(domain: Element): Element[] {
  return [...disksOf(domain).values()].filter(
    (disk) =>
      BUSES.includes(busOf(disk)) &&
      attribute(disk, "type") !== "vhostuser" &&
      QEMU_POLICIES.every(([name]) => attribute(child(disk, "driver"), name) === ""),
  );
}

/** libvirt derives a missing bus from the device's name. */
function busOf(disk: Element): string {
  const target = child(disk, "target");
  return (
    attribute(target, "bus") || ({ vd: "virtio", sd: "scsi" }[attribute(target, "dev").slice(0, 2)] ?? "")
  );
}
