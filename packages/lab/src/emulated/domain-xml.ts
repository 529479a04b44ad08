/** The smallest VM that libvirt and Quorate treat like any other, with one disk and one network card. */
import type { BedStorage } from "./storage-kinds.ts";

export type DomainPlan = {
  name: string;
  disk: BedStorage["disk"];
  /** Compiling a VM's AppArmor profile takes half of its start under emulation, so long series go without. */
  hasAppArmor: boolean;
  /** The file on its host that receives the guest's serial port. */
  serialFile?: string;
  /** A file on every host that replaces the BIOS. */
  firmware?: string;
};

export function domainXml({ name, disk, hasAppArmor, serialFile, firmware }: DomainPlan): string {
  const loader = firmware === undefined ? "" : `<loader type='rom' readonly='yes'>${firmware}</loader>`;
  const serial =
    serialFile === undefined ? "" : `<serial type='file'><source path='${serialFile}' append='on'/></serial>`;
  return `<domain type='qemu'>
  <name>${name}</name>
  <memory unit='MiB'>16</memory>
  <vcpu>1</vcpu>
  <os><type arch='x86_64' machine='pc'>hvm</type>${loader}<boot dev='hd'/></os>
  <features><tcg><tb-cache unit='MiB'>8</tb-cache></tcg></features>
  <cpu mode='custom' match='exact' check='none'><model fallback='forbid'>qemu64</model></cpu>
  <devices>
    <disk type='${disk.type}' device='disk'>
      <driver name='qemu' type='raw' cache='none'/>
      ${disk.source}
      <target dev='vda' bus='virtio'/>
    </disk>
    <interface type='bridge'><source bridge='vmbr0'/><model type='virtio'/><rom enabled='no'/></interface>
    ${serial}
    <controller type='usb' model='none'/>
    <video><model type='none'/></video>
    <memballoon model='none'/>
  </devices>
  ${hasAppArmor ? "" : "<seclabel type='none' model='apparmor'/>"}
</domain>
`;
}
