/** The twins' guest (assets/twin-guest.c) and its definition. */
import { mkdtempDisposableSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { command } from "../../command.ts";
import { ASSETS } from "../../paths.ts";

const COMPILER_FLAGS = [
  ...["-m16", "-march=i586", "-O1", "-ffreestanding", "-fno-pie", "-fno-toplevel-reorder"],
  ...["-fno-stack-protector", "-fcf-protection=none", "-fno-asynchronous-unwind-tables"],
];
const LINKER_FLAGS = ["-melf_i386", "-N", "-Ttext=0x7c00", "-e0x7c00", "--oformat=binary"];

/** Returns the first sectors of the guest's disk. */
export async function compileGuest(): Promise<Buffer> {
  using directory = mkdtempDisposableSync(join(tmpdir(), "quorate-twin-"));
  const [object, sectors] = [join(directory.path, "object"), join(directory.path, "sectors")];
  await command(["gcc", ...COMPILER_FLAGS, "-c", "-o", object, join(ASSETS, "twin-guest.c")]);
  await command(["ld", ...LINKER_FLAGS, "-o", sectors, object]);
  return readFileSync(sectors);
}

export function serialLog(vm: string): string {
  return `/var/log/libvirt/qemu/${vm}-serial.log`;
}

export function fileDiskXml(file: string, target: string): string {
  return diskXml("file", `<source file='${file}'/>`, target);
}

export function nbdDiskXml(name: string, address: string, port: number, target: string): string {
  const source = `<source protocol='nbd' name='${name}'><host name='${address}' port='${port}'/></source>`;
  return diskXml("network", source, target);
}

function diskXml(type: string, source: string, target: string): string {
  return `<disk type='${type}' device='disk'><driver name='qemu' type='qcow2'/>${source}<target dev='${target}' bus='virtio'/></disk>`;
}

export function twinXml(vm: string, uuid: string, mac: string, disk: string): string {
  return `<domain type='qemu'>
  <name>${vm}</name>
  <uuid>${uuid}</uuid>
  <memory unit='MiB'>16</memory>
  <vcpu current='1'>2</vcpu>
  <os><type arch='x86_64' machine='pc'>hvm</type></os>
  <features><acpi/><tcg><tb-cache unit='MiB'>8</tb-cache></tcg></features>
  <devices>
    ${disk}
    <disk type='file' device='cdrom'><driver name='qemu' type='raw'/><target dev='hdc' bus='ide'/></disk>
    <controller type='usb' model='none'/>
    <interface type='bridge'><mac address='${mac}'/><source bridge='vmbr0'/><model type='virtio'/><rom enabled='no'/></interface>
    <serial type='pty'><log file='${serialLog(vm)}' append='on'/></serial>
  </devices>
</domain>
`;
}
