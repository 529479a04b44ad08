/** Rewrites a VM's definition into the XML that libvirt starts. */
import { type Document, type Element, XMLSerializer } from "@xmldom/xmldom";
import { child, children, layersOf } from "./disk-layers.ts";
import { isEmulated, mediumOf } from "./host-differences.ts";
import { restoreNics } from "./libvirt-networks.ts";
import { isVmUser, vmMac, vmUser, tapName } from "./vm-number.ts";
import { rewriteDisks, storageOf } from "../storage/kinds.ts";
import { parseDomain, textOf } from "./parse-domain.ts";
import { readNic } from "./read-definition.ts";
import { devicesOf } from "./xml-elements.ts";

/**
 * Channel sockets that libvirt created. The directory, and which paths libvirt recognises as its own, depend on its
 * version.
 */
const LIBVIRT_SOCKET_PATH = /^\/(var\/)?(run|lib)\/libvirt\/qemu\/channel\//;

/**
 * Returns the XML with which the VM is started. Its process runs as the VM's own user, by which the kernel identifies
 * its connections, and its taps are named so that the gate covers them from the moment they appear.
 */
export function prepareDefinition(xml: string, { number }: { readonly number: number }): string {
  const domain = parseDomain(xml, "the definition");
  setUser(domain, vmUser(number));
  const devices = child(domain, "devices");
  prepareDisks(domain, number);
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

/** Whether a start gives this disk `error_policy='stop'`, unless it has a policy. */
export function pausesOnIoError(disk: Element): boolean {
  return layersOf(disk).some((layer) => layer.type === "network" || storageOf(layer) !== null);
}

export function prepareDisks(domain: Element, number: number): void {
  const disks = devicesOf(domain, "disk");
  for (const disk of disks) if (pausesOnIoError(disk)) pauseOnIoError(disk);
  for (const disk of disks) if (mediumOf(disk) !== null) makeMediumOptional(disk);
  rewriteDisks(domain, number);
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
export function makeMediumOptional(disk: Element): void {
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

/** For a process that keeps libvirt's user through a live migration, and is transient on the target. */
export function withPersistentTpm(xml: string): string {
  const domain = parseDomain(xml, "the running VM");
  for (const tpm of devicesOf(domain, "tpm")) if (isEmulated(tpm)) persistTpmState(tpm);
  return new XMLSerializer().serializeToString(domain);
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
