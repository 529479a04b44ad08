import type { GuardedVm } from "@quorate/contracts";
import { readDefinition } from "../../src/index.ts";
import { diskKeysOf } from "../../src/resources.ts";

/** What the state file of a version with the guard contains. */
export const LIFE_STATE = JSON.stringify({ incarnation: 1, permitsStarts: true });

export const uuidOf = (index: number) => `00000000-0000-4000-8000-${String(index).padStart(12, "0")}`;

export function domainOf(name: string, index: number, devices = ""): string {
  return `<domain type='qemu'><name>${name}</name><uuid>${uuidOf(index)}</uuid><memory unit='MiB'>16</memory>
<os><type arch='x86_64' machine='pc'>hvm</type></os><features><tcg><tb-cache unit='MiB'>8</tb-cache></tcg></features>
<devices>${devices}<controller type='usb' model='none'/><memballoon model='none'/></devices></domain>`;
}

export function diskOf(type: string, source: string, more = "", target = "vda"): string {
  return `<disk type='${type}' device='disk'><driver name='qemu' type='raw'/>${source}<target dev='${target}'/>${more}</disk>`;
}

export const fileDisk = (path: string, more = "", target = "vda") =>
  diskOf("file", `<source file='${path}'/>`, more, target);

/** The list's entry for a definition, on the VM's own host. */
export function entryOf(xml: string): GuardedVm {
  const { name, uuid, disks } = readDefinition(xml, "the definition");
  const { onAllHosts, onItsHost } = diskKeysOf(disks);
  return { name, uuid, isFree: false, text: `${name} is on h2.`, diskKeys: [...onAllHosts, ...onItsHost] };
}
