/** What a host must have to start a VM. See docs/adr/0050-hosts-report-what-they-offer.md. */
import { createHash } from "node:crypto";
import { isIP } from "node:net";
import { posix } from "node:path";
import type { NicLink } from "@quorate/contracts";
import type { Element } from "@xmldom/xmldom";
import { parseDomain } from "../definition/parse-domain.ts";
import { child, children, layersOf } from "../definition/disk-layers.ts";
import { modelAndFeatures } from "../definition/guest-cpu.ts";
import { networkOfNic } from "../definition/libvirt-networks.ts";
import { volumeOf } from "../definition/libvirt-volumes.ts";
import { attribute, descendant, devicesOf, textAt } from "../definition/xml-elements.ts";
import { storageOf } from "../storage/kinds.ts";
import { hugepages, numaNodes } from "./memory-requirements.ts";
import type { Requirement } from "./types.ts";

/** Addresses that every host can listen on. */
const ON_EVERY_HOST = /^(127\.|0\.0\.0\.0$|::1?$)/;
const CHARACTER_DEVICES = ["serial", "parallel", "console", "channel", "redirdev"];
/** libvirt creates a directory for each domain's sockets. */
const CREATED_AT_START = /^\/(var\/lib|(var\/)?run)\/libvirt\//;
/** The protocols whose drivers are modules of QEMU. NBD is built in. */
const MODULE_PROTOCOLS = ["iscsi", "rbd", "nfs", "gluster", "ssh", "http", "https", "ftp", "ftps"];
/** These Hyper-V features are settings of QEMU, and need nothing of the host. */
const ALWAYS_OFFERED = ["spinlocks", "vendor_id"];

/** Names a requirement in messages between hosts. A host that does not know a key has not checked it. */
export function requirementKey(requirement: Requirement): string {
  return createHash("sha256").update(JSON.stringify(requirement)).digest("base64url").slice(0, 10);
}

/** Returns the distinct requirements of a stored definition, by key. Throws QuorateError DEFINITION_BROKEN. */
export function requirementsOf(xml: string): Map<string, Requirement> {
  return requirementsOfDomain(parseDomain(xml, "the definition"));
}

export function requirementsOfDomain(domain: Element): Map<string, Requirement> {
  const all = [
    platform,
    nics,
    disks,
    secrets,
    bootFiles,
    deviceFiles,
    hostDevices,
    hugepages,
    numaNodes,
    pinnedCpus,
    listeners,
  ].flatMap((of) => of(domain));
  return new Map(all.filter(({ name }) => name !== "").map((each) => [requirementKey(each), each]));
}

/** What a live migration needs for these NICs of a running VM, by key. */
export function requirementsOfLinks(links: readonly NicLink[]): Map<string, Requirement> {
  const all = links.flatMap(({ kind, source: name, network }): Requirement[] => {
    if (network !== undefined) return [{ kind: "network", name: network, resolvedAs: null, portgroup: "" }];
    if (kind.startsWith("direct")) return [{ kind: "interface", name }];
    return kind.startsWith("bridge") ? [{ kind: "bridge", name, isOpenVswitch: kind !== "bridge" }] : [];
  });
  return new Map(all.map((each) => [requirementKey(each), each]));
}

function platform(domain: Element): Requirement[] {
  const virtType = attribute(domain, "type");
  if (virtType !== "kvm" && virtType !== "qemu") return [];
  const [os, emulator] = [child(domain, "os"), textAt(domain, "devices", "emulator")];
  const [arch, machine] = [
    attribute(descendant(os, "type"), "arch"),
    attribute(descendant(os, "type"), "machine"),
  ];
  // Each stage adds one argument, so that a refusal names its cause without reading libvirt's translated message.
  const binary = { emulator, arch, virtType: "", machine: "" };
  const whole = { ...binary, virtType, machine };
  const isEfi = attribute(os, "firmware") === "efi" && textAt(os, "loader") === "";
  const found: Requirement[] = [
    { kind: "emulator", name: emulator || `for ${arch || "this architecture"}`, platform: binary },
    { kind: "KVM", name: virtType === "kvm" ? "KVM" : "", platform: { ...binary, virtType } },
    { kind: "machine type", name: machine, platform: whole },
    { kind: "firmware", name: isEfi ? "efi" : "", platform: whole },
  ];
  if (devicesOf(domain, "graphics").some((each) => attribute(each, "type") === "spice"))
    found.push({ kind: "display", name: "spice", platform: whole });
  if (devicesOf(domain, "tpm").some((each) => attribute(child(each, "backend"), "type") === "emulator"))
    found.push({ kind: "TPM", name: "emulator", platform: whole });
  for (const { type, source } of devicesOf(domain, "disk").flatMap(layersOf)) {
    const name = attribute(source, "protocol");
    if (type === "network" && MODULE_PROTOCOLS.includes(name))
      found.push({ kind: "block driver", name, platform: binary });
  }
  const cpu = child(domain, "cpu");
  if (cpu !== null && ["", "custom"].includes(attribute(cpu, "mode")))
    found.push({
      kind: "CPU model",
      name: textAt(cpu, "model"),
      platform: whole,
      compared: attribute(cpu, "check") === "none" ? "" : modelAndFeatures(cpu),
    });
  for (const name of virtType === "kvm" ? hypervFeatures(domain) : [])
    found.push({ kind: "Hyper-V feature", name, platform: whole });
  return found;
}

/** The enlightenments without which QEMU does not start the guest. virt-install gives Windows all that its host has. */
function hypervFeatures(domain: Element): string[] {
  const all = descendant(domain, "features", "hyperv")?.childNodes ?? [];
  return [...all].flatMap((node) =>
    node.nodeType === node.ELEMENT_NODE &&
    attribute(node as Element, "state") === "on" &&
    !ALWAYS_OFFERED.includes(node.nodeName)
      ? node.nodeName
      : [],
  );
}

function nics(domain: Element): Requirement[] {
  return devicesOf(domain, "interface").flatMap((nic): Requirement[] => {
    const filter: Requirement = { kind: "nwfilter", name: attribute(child(nic, "filterref"), "filter") };
    const [network, type, source] = [networkOfNic(nic), attribute(nic, "type"), child(nic, "source")];
    if (network !== null)
      return [
        filter,
        { kind: "network", name: network.name, resolvedAs: network.kind, portgroup: network.portgroup },
      ];
    if (type === "direct") return [filter, { kind: "interface", name: attribute(source, "dev") }];
    if (type !== "bridge") return [filter];
    const isOpenVswitch = child(nic, "virtualport") !== null;
    return [filter, { kind: "bridge", name: attribute(source, "bridge"), isOpenVswitch }];
  });
}

function disks(domain: Element): Requirement[] {
  return devicesOf(domain, "disk").flatMap((disk) => {
    const isMedium =
      ["cdrom", "floppy"].includes(attribute(disk, "device")) || child(disk, "readonly") !== null;
    return layersOf(disk).flatMap(({ type, source }): Requirement[] => {
      // Quorate starts a VM without a medium whose file is missing, unless the definition forbids that.
      const policy = attribute(source, "startupPolicy") || (isMedium && type !== "volume" ? "optional" : "");
      if (type === "network" || policy === "optional") return [];
      // The storage's probe tells which hosts can have it.
      if (storageOf({ type, source })?.appearsAtStart === true) return [];
      const pool = volumeOf(source)?.pool ?? "";
      if (type === "volume") return [{ kind: "pool", name: pool }];
      const path = attribute(source, "file") || attribute(source, "dev") || attribute(source, "dir");
      return file(isMedium ? "medium" : "disk", path, pool);
    });
  });
}

function secrets(domain: Element): Requirement[] {
  const devices = child(domain, "devices");
  const below = (tag: string) => [...(devices?.getElementsByTagName(tag) ?? [])];
  const byUuid = (uuid: string): Requirement => ({ kind: "secret", by: "uuid", name: uuid.toLowerCase() });
  return [
    ...below("secret").map((secret): Requirement => {
      const uuid = attribute(secret, "uuid");
      return uuid === "" ? { kind: "secret", by: "usage", name: attribute(secret, "usage") } : byUuid(uuid);
    }),
    ...below("encryption").map((each) => byUuid(attribute(each, "secret"))),
  ];
}

function bootFiles(domain: Element): Requirement[] {
  const os = child(domain, "os");
  return [
    ...["kernel", "initrd", "dtb"].flatMap((tag) => file(tag, textAt(os, tag))),
    ...file("firmware", textAt(os, "loader")),
    ...file("firmware", attribute(descendant(os, "nvram"), "template")),
    ...file("ACPI table", textAt(os, "acpi", "table")),
  ];
}

function deviceFiles(domain: Element): Requirement[] {
  const valuesOf = (tag: string, path: readonly string[], name: string) =>
    devicesOf(domain, tag).map((each) => attribute(descendant(each, ...path), name));
  const characterDevices = CHARACTER_DEVICES.flatMap((tag) => devicesOf(domain, tag));
  const pathsOf = (type: string) =>
    characterDevices.flatMap((each) =>
      attribute(each, "type") === type ? attribute(child(each, "source"), "path") : [],
    );
  const devices = [
    ...devicesOf(domain, "rng").map((rng) => textAt(rng, "backend")),
    ...pathsOf("dev"),
    ...valuesOf("tpm", ["backend", "device"], "path"),
    ...valuesOf("input", ["source"], "dev"),
    ...valuesOf("input", ["source"], "evdev"),
    ...valuesOf("graphics", ["gl"], "rendernode"),
  ];
  const inDirectories = [
    ...pathsOf("file"),
    ...[...pathsOf("unix"), ...pathsOf("pipe")].filter((path) => !CREATED_AT_START.test(path)),
    ...CHARACTER_DEVICES.flatMap((tag) => valuesOf(tag, ["log"], "file")),
  ].map((path) => posix.dirname(path));
  return [
    ...devices.flatMap((path) => file("device", path)),
    ...[...valuesOf("filesystem", ["source"], "dir"), ...inDirectories].flatMap((path) =>
      file("directory", path),
    ),
    ...valuesOf("filesystem", ["binary"], "path").flatMap((path) => file("program", path)),
  ];
}

/** PCI and mediated devices. Which device a host has at that address is not compared. */
function hostDevices(domain: Element): Requirement[] {
  const cards = devicesOf(domain, "interface").filter((nic) => attribute(nic, "type") === "hostdev");
  return [...devicesOf(domain, "hostdev"), ...cards].flatMap((device) => {
    const address = descendant(device, "source", "address");
    const type = attribute(address, "type") || attribute(device, "type");
    if (type === "mdev")
      return file("device", `/sys/bus/mdev/devices/${attribute(address, "uuid").toLowerCase()}`);
    const hex = (name: string, digits: number) =>
      Number(attribute(address, name)).toString(16).padStart(digits, "0");
    const name = `${hex("domain", 4)}:${hex("bus", 2)}:${hex("slot", 2)}.${hex("function", 1)}`;
    return type === "pci" ? file("device", `/sys/bus/pci/devices/${name}`) : [];
  });
}

function file(role: string, path: string, pool = ""): Requirement[] {
  return path.startsWith("/") ? [{ kind: "file", name: path, role, pool }] : [];
}

function pinnedCpus(domain: Element): Requirement[] {
  const tuning = child(domain, "cputune");
  const pins = ["vcpupin", "emulatorpin", "iothreadpin"].flatMap((tag) =>
    tuning === null ? [] : children(tuning, tag),
  );
  return [child(domain, "vcpu"), ...pins].map((each) => ({
    kind: "pinned CPU",
    name: attribute(each, "cpuset"),
  }));
}

function listeners(domain: Element): Requirement[] {
  const displays = devicesOf(domain, "graphics");
  const listens = displays.flatMap((each) => children(each, "listen"));
  const bound = CHARACTER_DEVICES.flatMap((tag) => devicesOf(domain, tag))
    .flatMap((device) => children(device, "source"))
    .filter((source) => attribute(source, "mode") === "bind");
  const addresses = [
    ...displays.map((each) => attribute(each, "listen")),
    ...listens.map((each) => (attribute(each, "type") === "address" ? attribute(each, "address") : "")),
    ...bound.map((source) => attribute(source, "host")),
  ];
  return [
    ...addresses.flatMap((name): Requirement[] =>
      isIP(name) === 0 || ON_EVERY_HOST.test(name) ? [] : [{ kind: "address", name }],
    ),
    ...listens.map(
      (each): Requirement => ({
        kind: "network",
        name: attribute(each, "network"),
        resolvedAs: null,
        portgroup: "",
      }),
    ),
  ];
}
