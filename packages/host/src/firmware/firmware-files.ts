/** Where libvirt keeps a VM's UEFI variables and TPM state. */
import { posix } from "node:path";
import type { FirmwareFile } from "@quorate/contracts";
import type { Element } from "@xmldom/xmldom";
import { parseDomain } from "../definition/parse-domain.ts";
import { readUuid } from "../definition/read-definition.ts";
import { isBelow } from "../definition/read-disks.ts";
import { child, children } from "../definition/disk-layers.ts";
import { isEmulated } from "../definition/host-differences.ts";

export const TPM_DIRECTORY = "/var/lib/libvirt/swtpm";
const NVRAM_DIRECTORY = "/var/lib/libvirt/qemu/nvram";

export interface VmFirmware {
  readonly vm: string;
  readonly uuid: string;
  readonly files: readonly FirmwareFile[];
}

/** Returns null if the VM has no such files. Throws QuorateError DEFINITION_BROKEN. */
export function firmwareOf(xml: string): VmFirmware | null {
  // Most definitions have neither UEFI nor a TPM, and need not be parsed.
  if (!["nvram", "pflash", "firmware", "<tpm"].some((word) => xml.includes(word))) return null;
  const domain = parseDomain(xml, "the definition");
  const vm = child(domain, "name")?.textContent?.trim() ?? "";
  const uuid = readUuid(domain, vm, "the definition");
  const files = [nvramOf(domain, vm), tpmOf(domain, uuid)].filter((file) => file !== null);
  return files.length === 0 ? null : { vm, uuid, files };
}

/** Drops the files on shared mounts, which need no copying because every host sees them. */
export function withoutSharedFiles(
  firmware: VmFirmware | null,
  sharedMounts: readonly string[],
): VmFirmware | null {
  const files = firmware?.files.filter(({ path }) => !isBelow(sharedMounts, path)) ?? [];
  return firmware === null || files.length === 0 ? null : { ...firmware, files };
}

export function nvramOf(domain: Element, vm: string): FirmwareFile | null {
  const os = child(domain, "os");
  if (os === null) return null;
  const [loader, nvram] = [child(os, "loader"), child(os, "nvram")];
  const type = loader?.getAttribute("type") || (os.getAttribute("firmware") === "efi" ? "pflash" : "rom");
  // A writable loader holds the variables itself.
  const hasNone = loader?.getAttribute("stateless") === "yes" || loader?.getAttribute("readonly") === "no";
  if (type !== "pflash" || hasNone || (nvram?.getAttribute("type") || "file") !== "file") return null;
  const source = nvram === null ? null : child(nvram, "source");
  const named = source?.getAttribute("file") || nvram?.textContent?.trim();
  const isQcow2 = [nvram, loader].some((each) => each?.getAttribute("format") === "qcow2");
  const pathOf = (name: string) => `${NVRAM_DIRECTORY}/${name}_VARS.${isQcow2 ? "qcow2" : "fd"}`;
  const path = named ? posix.normalize(named) : pathOf(vm);
  return { kind: "nvram", path, slot: path === pathOf(vm) ? pathOf("*") : path };
}

function tpmOf(domain: Element, uuid: string): FirmwareFile | null {
  const devices = child(domain, "devices");
  const tpm = devices === null ? undefined : children(devices, "tpm").find(isEmulated);
  const backend = tpm === undefined ? null : child(tpm, "backend");
  if (backend === null || backend.getAttribute("persistent_state") === "no") return null;
  const kind = backend.getAttribute("version") === "1.2" ? "tpm1.2" : "tpm2";
  const source = child(backend, "source");
  const named = source?.getAttribute("path") || `${TPM_DIRECTORY}/${uuid}/${kind}`;
  // The other files of swtpm hold volatile state, which a cold start discards.
  const permanent = kind === "tpm2" ? "tpm2-00.permall" : "tpm-00.permall";
  const path = source?.getAttribute("type") === "file" ? named : posix.join(named, permanent);
  return { kind, path, slot: path };
}
