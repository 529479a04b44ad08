import { isIP } from "node:net";
import { posix } from "node:path";
import {
  DEFINITION_LIMIT_BYTES,
  DEFINITION_LIMIT_NAMESPACES,
  DEFINITION_LIMIT_TAGS,
  printable,
  QuorateError,
  quotedShort,
  VmIdSchema,
} from "@quorate/contracts";
import { DOMParser, type Document, type Element, XMLSerializer } from "@xmldom/xmldom";
import {
  child,
  children,
  dataStoresOf,
  DEFAULT_PORTS,
  type DiskLayer,
  hostsOf,
  isOnWebServer,
  layersOf,
  nameOfLayer,
  networksOf,
  pathOf,
  targetOf,
} from "./disk-layers.ts";
import type { DiskImage, VmDefinition, VmDisk, VmNic, StorageEndpoint } from "../hypervisor/hypervisor.ts";
import { isWithin } from "../tools/subnets.ts";
import { differencesElsewhere, isEmulated, mediumOf } from "./host-differences.ts";
import { networkOfNic, obstacleOfNetwork, restoreNics } from "./libvirt-networks.ts";
import { obstacleOfVolume } from "./libvirt-volumes.ts";
import { isVmUser, vmMac, vmNumber, vmUser, tapName } from "./vm-number.ts";
import { dropNetworkHosts } from "./network-hosts.ts";
import {
  obstacleOfConnections,
  obstacleOfNic,
  obstacleOfPath,
  obstacleOfSharedFile,
} from "./obstacle-texts.ts";
import { isGatedPort } from "./open-vswitch.ts";

/**
 * The protocols whose every connection is named in the definition. For Ceph it names only the monitors, not the OSDs.
 */
const FULLY_NAMED_PROTOCOLS: ReadonlySet<string> = new Set(["nbd", "iscsi"]);
const PARSER_MESSAGE_LIMIT = 120;
/**
 * Channel sockets that libvirt created. The directory, and which paths libvirt recognises as its own, depend on its
 * version.
 */
const LIBVIRT_SOCKET_PATH = /^\/(var\/)?(run|lib)\/libvirt\/qemu\/channel\//;
const QEMU_NAMESPACE = "http://libvirt.org/schemas/domain/qemu/1.0";
const UUID = /^([0-9a-f]{8})-?([0-9a-f]{4})-?([0-9a-f]{4})-?([0-9a-f]{4})-?([0-9a-f]{12})$/i;

function broken(where: string, what: string, hint: string): QuorateError {
  return new QuorateError("DEFINITION_BROKEN", `${where}: ${what}.`, hint);
}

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
  const domain = parseDomain(xml, fileName);
  const name = textOf(domain, "name") ?? "";
  if (!VmIdSchema.safeParse(name).success) {
    throw broken(
      positionOf(domain, fileName),
      name === "" ? "the VM has no name" : `${quotedShort(name)} cannot be used as a VM's name`,
      "Use a <name> of at most 63 letters, digits, blanks and _ . + - that begins with a letter or digit.",
    );
  }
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

/**
 * Returns the XML with which the VM is started. Its process runs as the VM's own user, by which the kernel identifies
 * its connections, and its taps are named so that the gate covers them from the moment they appear.
 */
export function prepareDefinition(xml: string, { number }: { readonly number: number }): string {
  const domain = parseDomain(xml, "the definition");
  setUser(domain, vmUser(number));
  dropNetworkHosts(domain);
  const devices = child(domain, "devices");
  const disks = devices === null ? [] : children(devices, "disk");
  for (const disk of disks) if (layersOf(disk).some(({ type }) => type === "network")) pauseOnIoError(disk);
  for (const disk of disks) if (mediumOf(disk) !== null) makeMediumOptional(disk);
  for (const tpm of devices === null ? [] : children(devices, "tpm"))
    if (isEmulated(tpm)) persistTpmState(tpm);
  for (const channel of devices === null ? [] : children(devices, "channel")) dropGeneratedSocket(channel);
  const all = devices === null ? [] : children(devices, "interface");
  for (const [index, nic] of all.entries()) setMac(nic, vmMac(number, index));
  const nics = all.filter((nic) => readNic(nic).gated);
  for (const [index, nic] of nics.entries())
    childOrAppend(nic, "target").setAttribute("dev", tapName(number, index));
  restoreNics(domain);
  return new XMLSerializer().serializeToString(domain);
}

/**
 * Whether this running VM was started outside Quorate, as libvirt's shared user. The gate cannot tell such a VM's
 * connections from others. Libvirt prints the user for every running domain, so XML without one is an inactive
 * definition.
 */
export function isStartedOutside(domain: Element): boolean {
  const label = children(domain, "seclabel").find((each) => each.getAttribute("model") === "dac");
  if (label === undefined) return false;
  const user = /^\+?(\d+)/.exec(textOf(label, "label") ?? "")?.[1];
  return user === undefined || !isVmUser(Number(user));
}

/**
 * Runs the VM as `user`. Libvirt also makes that user the owner of the VM's files, if it is configured to change
 * owners.
 */
function setUser(domain: Element, user: number): void {
  for (const label of children(domain, "seclabel")) {
    // A running domain's XML includes labels that libvirt generated for that host, which another host may not support.
    const isGenerated = label.getAttribute("type") === "dynamic" && child(label, "baselabel") === null;
    // Libvirt accepts a label without a model only when it is the only one.
    if (isGenerated || ["dac", ""].includes(label.getAttribute("model") ?? "")) domain.removeChild(label);
  }
  const seclabel = append(domain, "seclabel");
  for (const [key, value] of Object.entries({ type: "static", model: "dac", relabel: "yes" })) {
    seclabel.setAttribute(key, value);
  }
  // Libvirt grants no supplementary groups, and /dev/kvm belongs to the group kvm. It is named, because its id differs
  // between hosts.
  const isKvm = domain.getAttribute("type") === "kvm";
  const devices = child(domain, "devices");
  // The directory of the TPM sockets can also belong to only one group.
  const hasTpm = devices !== null && children(devices, "tpm").some(isEmulated);
  const group = isKvm || hasTpm ? "kvm" : `+${user}`;
  append(seclabel, "label").textContent = `+${user}:${group}`;
}

/**
 * A closed gate resets the storage connection, and QEMU's NBD client then fails a request or two before it reconnects.
 * The guest must not see those errors, so it is paused instead, and the request is retried when it is resumed.
 */
function pauseOnIoError(disk: Element): void {
  const driver = child(disk, "driver");
  const policies = driver ?? append(disk, "driver");
  if (driver === null) policies.setAttribute("name", "qemu");
  for (const policy of ["error_policy", "rerror_policy"]) {
    if (!policies.hasAttribute(policy)) policies.setAttribute(policy, "stop");
  }
}

/** Makes the medium optional, so that a host without it starts the VM with an empty drive. */
function makeMediumOptional(disk: Element): void {
  const source = child(disk, "source");
  if (source !== null && !source.getAttribute("startupPolicy"))
    source.setAttribute("startupPolicy", "optional");
}

/**
 * A running domain's XML names the socket that libvirt created for that run, in a directory that is removed when the
 * run ends.
 */
function dropGeneratedSocket(channel: Element): void {
  const source = child(channel, "source");
  if (LIBVIRT_SOCKET_PATH.test(source?.getAttribute("path") ?? "")) source?.removeAttribute("path");
}

/** By default, libvirt deletes the TPM state of a transient domain when the domain stops. */
function persistTpmState(tpm: Element): void {
  const backend = child(tpm, "backend");
  if (backend?.hasAttribute("persistent_state") === false) backend.setAttribute("persistent_state", "yes");
}

/** Without a MAC address in the definition, libvirt would generate a different one at each start. */
function setMac(nic: Element, mac: string): void {
  const element = childOrAppend(nic, "mac");
  if (!element.getAttribute("address")) element.setAttribute("address", mac);
}

function childOrAppend(parent: Element, tag: string): Element {
  return child(parent, tag) ?? append(parent, tag);
}

function append(parent: Element, tag: string): Element {
  const element = (parent.ownerDocument as Document).createElement(tag);
  parent.appendChild(element);
  return element;
}

/** The context that the XML parser passes to its error handler. */
interface Located {
  readonly locator?: { readonly lineNumber?: number; readonly columnNumber?: number };
}

/** Parsing time grows with the square of the nesting depth, so XML beyond these limits never reaches the parser. */
function refuseTooLarge(xml: string, fileName: string): void {
  const hint = "Remove what libvirt does not need: metadata, comments.";
  const bytes = Buffer.byteLength(xml);
  if (bytes > DEFINITION_LIMIT_BYTES) {
    const limit = `${DEFINITION_LIMIT_BYTES / 1024} KiB`;
    throw broken(
      fileName,
      `it has ${Math.ceil(bytes / 1024)} KiB; a definition may have ${limit} at most`,
      hint,
    );
  }
  const counted = [
    { limit: DEFINITION_LIMIT_TAGS, mark: "<", what: "tags" },
    { limit: DEFINITION_LIMIT_NAMESPACES, mark: "xmlns", what: "declarations of namespaces" },
  ];
  for (const { limit, mark, what } of counted) {
    if (xml.split(mark, limit + 2).length - 1 > limit)
      throw broken(fileName, `it has more than ${limit} ${what}, which is more than any VM needs`, hint);
  }
}

/** Returns the `<domain>` element. Throws like `readDefinition`. */
export function parseDomain(xml: string, fileName: string): Element {
  refuseTooLarge(xml, fileName);
  const faults: { position: string; detail: string }[] = [];
  let document: Document | undefined;
  try {
    document = new DOMParser({
      onError: (level, message, context) => {
        if (level === "warning") return;
        const { lineNumber, columnNumber } = (context as Located).locator ?? {};
        // The parser reports line 0 if it fails before the first element.
        faults.push({ position: `:${Math.max(1, lineNumber ?? 1)}:${columnNumber ?? 1}`, detail: message });
      },
    }).parseFromString(xml, "text/xml");
  } catch (error) {
    const detail = error instanceof Error ? error.message : String(error);
    if (faults.length === 0) faults.push({ position: ":1:1", detail });
  }
  const second = faults.length === 0 ? null : /<\/domain>\s*<domain[\s>]/.exec(xml);
  if (second !== null) {
    const line = xml.slice(0, second.index).split("\n").length + 1;
    throw broken(
      `${fileName}:${line}:1`,
      "a second <domain> begins here",
      "Keep only one of them. virt-install --print-xml prints one for the installation and one for afterwards; with --print-xml 2 only the latter.",
    );
  }
  const [fault] = faults;
  const hint = "Correct the XML at that place. virsh dumpxml NAME prints libvirt's own version.";
  if (fault !== undefined) throw broken(fileName + fault.position, cleanParserMessage(fault.detail), hint);
  const domain = document?.documentElement ?? null;
  if (domain === null || domain.tagName !== "domain") {
    throw broken(
      `${fileName}:1:1`,
      "this is not a <domain> of libvirt",
      "virsh dumpxml NAME prints an existing one; virt-install --import … --print-xml creates one.",
    );
  }
  return domain;
}

function cleanParserMessage(detail: string): string {
  const [first = detail] = detail.split("\n");
  const bare = first
    .replace(/^\[xmldom \w+\]\s*/, "")
    .replace(/@?#?\[line:.*$/, "")
    .trim();
  // The parser quotes the offending input, however long it is.
  return printable(bare.length > PARSER_MESSAGE_LIMIT ? `${bare.slice(0, PARSER_MESSAGE_LIMIT)}…` : bare);
}

function positionOf(element: Element, fileName: string): string {
  return `${fileName}:${element.lineNumber ?? 1}:${element.columnNumber ?? 1}`;
}

function textOf(parent: Element, tag: string): string | null {
  return child(parent, tag)?.textContent?.trim() ?? null;
}

/** Returns the UUID in canonical form, because VMs are identified by it and their numbers are derived from it. */
export function readUuid(domain: Element, name: string, fileName: string): string {
  const text = textOf(domain, "uuid") ?? "";
  const parts = UUID.exec(text)?.slice(1);
  if (parts !== undefined) return parts.join("-").toLowerCase();
  throw broken(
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
  throw broken(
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
  throw broken(
    positionOf(element, fileName),
    `${quotedShort(element.textContent?.trim() ?? "")} is not a number of processors`,
    "Write, for example, <vcpu>2</vcpu>.",
  );
}

/** Returns an empty list for a drive without a medium. */
function readDisk(disk: Element, fileName: string, sharedMounts: readonly string[]): VmDisk[] {
  const layers = layersOf(disk);
  if (layers.every(({ source }) => isOnWebServer(source))) return [];
  const images = layers.map((layer) => readImage(layer, fileName, sharedMounts));
  const [top, ...below] = images;
  if (top === undefined) return [];
  const writing = writingOf(disk);
  // A read-only medium is either available on the other host or left out, so no data is lost with it.
  if (top.kind !== "network" && writing === "none") return [];
  const other = below.find(({ kind }) => kind === (top.kind === "local" ? "network" : "local"))?.source;
  return [
    {
      ...{ target: targetOf(disk), kind: top.kind, source: top.source, writing, images },
      ...(top.networks === undefined ? {} : { networks: top.networks }),
      // Backing images are read through their own connections.
      endpoints: images.flatMap(({ endpoints }) => endpoints),
      ...(other === undefined ? {} : { [top.kind === "local" ? "snapshotOf" : "standsOn"]: other }),
    },
  ];
}

/** A data store is written like the disk itself, so each one counts as a disk with the same target. */
function readDataStores(disk: Element, fileName: string, sharedMounts: readonly string[]): VmDisk[] {
  const top = child(disk, "source");
  return dataStoresOf(disk).flatMap((store) => {
    const image = readImage(store, fileName, sharedMounts);
    const writing = store.source.parentNode?.parentNode === top ? writingOf(disk) : "none";
    if (image.kind !== "network" && writingOf(disk) === "none") return [];
    return [{ ...image, target: targetOf(disk), writing, images: [image] }];
  });
}

/** The guest keeps data in that file as it does on a disk, unless the mapping is private. */
function readPersistentMemory(memory: Element, index: number, sharedMounts: readonly string[]): VmDisk[] {
  const model = memory.getAttribute("model") ?? "";
  const source = child(memory, "source");
  const path = source === null ? null : textOf(source, "path");
  if (!["nvdimm", "virtio-pmem"].includes(model) || path === null) return [];
  if (memory.getAttribute("access") === "private") return [];
  const image: DiskImage = {
    kind: isBelow(sharedMounts, path) ? "shared-mount" : "local",
    source: path,
    endpoints: [],
  };
  return [{ ...image, target: `${model}${index}`, writing: "alone", images: [image] }];
}

function readImage(layer: DiskLayer, fileName: string, sharedMounts: readonly string[]): DiskImage {
  const { type, source } = layer;
  if (type !== "network")
    return {
      kind: isBelow(sharedMounts, pathOf(source)) ? "shared-mount" : "local",
      source: pathOf(source),
      endpoints: [],
    };
  const protocol = source.getAttribute("protocol") ?? "?";
  const endpoints = (isOnWebServer(source) ? [] : hostsOf(source)).map((host) =>
    readEndpoint(host, protocol, fileName),
  );
  const networks = networksOf(source);
  return {
    ...{ kind: "network", source: nameOfLayer(layer), endpoints },
    ...(networks.length === 0 ? {} : { networks }),
  };
}

/** Whether the disk depends on a local image, so that no other host can start the VM. */
export function isHostLocalDisk({ kind, standsOn }: VmDisk): boolean {
  return kind === "local" || standsOn !== undefined;
}

export function isBelow(mounts: readonly string[], path: string): boolean {
  return mounts.some((mount) => posix.normalize(path).startsWith(`${mount}/`));
}

function writingOf(disk: Element): VmDisk["writing"] {
  if (["cdrom", "floppy"].includes(disk.getAttribute("device") ?? "") || child(disk, "readonly") !== null)
    return "none";
  return child(disk, "shareable") === null ? "alone" : "shareable";
}

function readEndpoint(host: Element, protocol: string, fileName: string): StorageEndpoint {
  const address = host.getAttribute("name") ?? "";
  const port = Number(host.getAttribute("port") ?? DEFAULT_PORTS[protocol] ?? Number.NaN);
  if (
    host.getAttribute("transport") !== "unix" &&
    isIP(address) !== 0 &&
    Number.isSafeInteger(port) &&
    port > 0
  )
    return { address, port };
  throw broken(
    positionOf(host, fileName),
    `the storage ${quotedShort(address)} cannot be cut off`,
    "Give it as a numeric address and a port: <host name='10.0.9.1' port='10809'/>.",
  );
}

function readNic(nic: Element): Omit<VmNic, "mac"> {
  const kind = nic.getAttribute("type") ?? "?";
  const source = child(nic, "source");
  const name =
    ["bridge", "network", "dev"].map((key) => source?.getAttribute(key) ?? null).find(Boolean) ?? "";
  const port = child(nic, "virtualport")?.getAttribute("type") ?? null;
  const isHooked = kind === "bridge" && isGatedPort(nic);
  const isTap = isHooked || (kind === "bridge" && port === null);
  const network = networkOfNic(nic)?.name;
  return {
    ...{ kind: port === null ? kind : `${kind} (${port})`, source: name, gated: isTap },
    ...(isHooked ? { hooked: true } : {}),
    ...(network === undefined ? {} : { network }),
  };
}

/** Matches by namespace rather than prefix, because many programs write `ns0:` where libvirt writes `qemu:`. */
function hasQemuArguments(domain: Element): boolean {
  const found = domain.getElementsByTagNameNS(QEMU_NAMESPACE, "commandline");
  return [...found].some((each) => each.parentNode === domain);
}

function obstaclesOf(disks: readonly VmDisk[], nics: readonly VmNic[], devices: Element | null): string[] {
  const obstacles: string[] = [];
  const unnamed: VmDisk[] = [];
  for (const disk of disks) {
    const { target, kind, source, endpoints, networks, snapshotOf, standsOn } = disk;
    const [protocol = ""] = source.split(":", 1);
    const isNamed =
      FULLY_NAMED_PROTOCOLS.has(protocol) ||
      (networks !== undefined && endpoints.every((endpoint) => isWithin(endpoint, networks)));
    if (kind === "network" && (endpoints.length === 0 || !isNamed)) unnamed.push(disk);
    if (kind === "local" && snapshotOf === undefined)
      obstacles.push(obstacleOfVolume(devices, target) ?? obstacleOfPath(disk));
    if (standsOn !== undefined)
      obstacles.push(
        `disk ${target} (${source}) is based on an image that is on this host only (${standsOn})`,
      );
    if (snapshotOf !== undefined)
      obstacles.push(
        `disk ${target} is written to a snapshot file on this host (${source}) until the snapshot is merged into ${snapshotOf}`,
      );
    if (kind === "shared-mount") obstacles.push(obstacleOfSharedFile(disk));
  }
  const interfaces = devices === null ? [] : children(devices, "interface");
  for (const [index, nic] of nics.entries()) {
    const element = interfaces[index];
    const network = nic.kind === "network" && element !== undefined ? networkOfNic(element) : null;
    if (network !== null) obstacles.push(obstacleOfNetwork(network));
    else if (!nic.gated) obstacles.push(obstacleOfNic(nic, element));
  }
  if (devices === null) return obstacles;
  for (const tag of ["hostdev", "filesystem", "shmem"]) {
    const count = children(devices, tag).length;
    if (count > 0) obstacles.push(`it has ${count} <${tag}> of this host`);
  }
  for (const disk of children(devices, "disk")) {
    const known = disks.find(({ target }) => target === targetOf(disk));
    // A disk with a local image is already listed as an obstacle.
    if (known?.kind === "local" || known?.standsOn !== undefined) continue;
    if (layersOf(disk).length > 1) obstacles.push(`disk ${targetOf(disk)} is based on another image`);
  }
  if (hasQemuArguments(devices.parentNode as Element))
    obstacles.push("it has its own arguments for QEMU, which Quorate cannot check");
  const connections = unnamed.map((disk) => obstacleOfConnections(disk, obstacles.length > 0));
  return [...connections, ...obstacles].map(printable);
}
