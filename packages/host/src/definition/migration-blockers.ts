/** What a domain's XML shows of the reasons for which libvirt or QEMU refuses every live migration. */
import type { Element } from "@xmldom/xmldom";
import { child, children } from "./disk-layers.ts";
import { parseDomain } from "./parse-domain.ts";
import { attribute, descendant, devicesOf } from "./xml-elements.ts";

/** QEMU's drivers for these formats cannot hand an image over to another process. */
const FIXED_FORMATS = ["qcow", "vdi", "vhdx", "vmdk", "vpc"];

/** The checks that libvirt makes itself, so that QEMU does not list them. */
export function libvirtBlockers(domain: Element): string[] {
  const cpu = child(domain, "cpu");
  const hasInvtsc = (cpu === null ? [] : children(cpu, "feature")).some(
    (each) =>
      attribute(each, "name") === "invtsc" && ["", "require", "force"].includes(attribute(each, "policy")),
  );
  return whichHold({
    "its CPU has the feature invtsc without a fixed TSC frequency": hasInvtsc && !hasTscFrequency(domain),
    "it has a <shmem> without role='master'": devicesOf(domain, "shmem").some(
      (each) => attribute(each, "role") !== "master",
    ),
    "it has a <transient> disk": devicesOf(domain, "disk").some((each) => child(each, "transient") !== null),
  });
}

/**
 * Predicts the blockers of a domain whose QEMU cannot be asked: it does not run yet, or Quorate does not manage it. Devices
 * and directories of the host are left out, because only QEMU knows whether they can migrate.
 */
export function predictedBlockers(domain: Element): string[] {
  const isKvm = attribute(domain, "type") === "kvm";
  const disks = devicesOf(domain, "disk");
  const formats = new Set(disks.map((each) => attribute(child(each, "driver"), "type")));
  return [
    ...libvirtBlockers(domain),
    ...whichHold({
      "its CPU has migratable='off'":
        isKvm && attribute(child(domain, "cpu"), "migratable") === "off" && !hasTscFrequency(domain),
      "it has <hyperv mode='passthrough'>":
        isKvm && attribute(descendant(domain, "features", "hyperv"), "mode") === "passthrough",
      "it has 3D graphics": devicesOf(domain, "video").some(
        (each) => attribute(descendant(each, "model", "acceleration"), "accel3d") === "yes",
      ),
      "its memory is encrypted (<launchSecurity>)": child(domain, "launchSecurity") !== null,
    }),
    ...FIXED_FORMATS.flatMap((format) =>
      formats.has(format) ? `it has a disk in the format ${format}` : [],
    ),
  ];
}

export function migrationWarnings(xml: string): string[] {
  return predictedBlockers(parseDomain(xml, "the definition")).map(
    (why) => `it cannot be live-migrated, because ${why}`,
  );
}

function hasTscFrequency(domain: Element): boolean {
  const clock = child(domain, "clock");
  return (clock === null ? [] : children(clock, "timer")).some(
    (timer) => attribute(timer, "name") === "tsc" && Number(attribute(timer, "frequency")) > 0,
  );
}

function whichHold(checks: Record<string, boolean>): string[] {
  return Object.keys(checks).filter((why) => checks[why]);
}
