/** The names, addresses and libvirt definitions of the lab's VMs. */
import { devicesXml, nbdDiskXml } from "./devices-xml.ts";
import { INITRD_FILE, KERNEL_FILE } from "./image.ts";

export const STORAGE_ADDRESS = "172.31.223.250";
/** Large enough for half an hour of numbers before the first is overwritten. */
export const DISK_BYTES = 64 * 1024 * 1024;
export const MAX_GUESTS = 80;
export const DEFAULT_GUESTS = 3;

const FIRST_ADDRESS = 150;
const FIRST_PORT = 10_809;
const MEMORY_MIB = 96;
/** The interval at which a guest writes on its own, without a request. */
const WRITE_EVERY_MS = 100;

/** Tracing, BTF and signature checks, which no guest uses. Without KVM they take a quarter of the boot's CPU time. */
export const UNUSED_INITCALLS = [
  ...["init_kprobe_trace", "tracer_init_tracefs", "trace_eval_init", "ftrace_check_for_weak_functions"],
  ...["btf_module_init", "slab_sysfs_init", "crypto_kdf108_init", "init_ima", "load_system_certificate_list"],
  // The first of these that runs parses the kernel's BTF. TCP uses Reno instead of CUBIC.
  ...["cubictcp_register", "bpf_rstat_kfunc_init", "bpf_key_sig_kfuncs_init", "bpf_prog_test_run_init"],
  ...["bpf_tcp_ca_kfunc_init", "kfunc_init"],
];

/** Hardening and subsystems that only lengthen the boot. */
const UNUSED_FEATURES = [
  ...["lsm=capability", "audit=0", "init_on_alloc=0", "rodata=off", "noreplace-smp", "nowatchdog", "nomce"],
  ...["8250.nr_uarts=1", "ipv6.disable=1"],
];

/**
 * On the machine type "pc", evaluating ACPI's interrupt routing takes a tenth of the boot's CPU time. The guest uses
 * the routing that the BIOS has set up instead, which excludes MSI.
 */
export const BIOS_INTERRUPTS = "pci=noacpi,nomsi";

/** The kernel options that shorten a guest's boot. */
export const FAST_BOOT = [
  ...["console=ttyS0", "quiet", "panic=1", "nokaslr", "mitigations=off", "no_timer_check"],
  ...["tsc=reliable", "i8042.nopnp", "i8042.noaux", "i8042.nokbd", "cryptomgr.notests"],
  ...UNUSED_FEATURES,
  `initcall_blacklist=${UNUSED_INITCALLS.join(",")}`,
];

/** Paths in a lab host (assets/init.sh). */
const IMAGE_DIRECTORY = "/var/lib/quorate-guests";
const CONSOLE_DIRECTORY = "/var/log/quorate-guests";
/** The directory of the VM definitions on a lab host. */
export const DEFINITION_DIRECTORY = "/etc/quorate/vms";

export type Guest = {
  number: number;
  name: string;
  uuid: string;
  mac: string;
  address: string;
  /** The storage host's port for its disk. */
  diskPort: number;
};

/** Guest 1 is vm1. */
export function guestOf(number: number): Guest {
  const digits = number.toString(16).padStart(2, "0");
  return {
    number,
    name: `vm${number}`,
    uuid: `51554f52-4154-4500-8000-0000000000${digits}`,
    mac: `52:54:00:51:55:${digits}`,
    address: `172.31.223.${FIRST_ADDRESS + number}`,
    diskPort: FIRST_PORT + number - 1,
  };
}

export function guestsOf(count: number): Guest[] {
  return Array.from({ length: count }, (_, index) => guestOf(index + 1));
}

/** Returns the `machines` section of cluster.conf, or nothing if there are no guests. */
export function vmsSection(count: number, relocateAfterMs: number | undefined): string[] {
  if (count === 0) return [];
  const storage = guestsOf(count).flatMap(({ diskPort }) => [
    "\tstorage {",
    `\t\taddress: ${STORAGE_ADDRESS}`,
    `\t\tport: ${diskPort}`,
    "\t}",
  ]);
  const wait = relocateAfterMs === undefined ? [] : [`\trelocate_after: ${relocateAfterMs}`];
  // All hosts share the computer's few cores, so the vCPU limit is raised until it no longer restricts the number of
  // guests.
  return ["machines {", "\tvcpu_percent: 2000", ...wait, ...storage, "}"];
}

/** The guest's kernel command line: its identity, and options that shorten the boot. */
export function kernelArguments({ name, address }: Guest): string {
  const own = [`quorate.name=${name}`, `quorate.address=${address}/24`, `quorate.write_ms=${WRITE_EVERY_MS}`];
  return [...FAST_BOOT, ...own].join(" ");
}

/** An ordinary definition for `quorate vm define`, with nothing specific to Quorate in it. */
export function domainXml(guest: Guest): string {
  const { name, uuid, mac, diskPort } = guest;
  const serial = `    <serial type='file'>
      <source path='${CONSOLE_DIRECTORY}/${name}.log' append='on'/>
      <target port='0'/>
    </serial>
`;
  return `<domain type='qemu'>
  <name>${name}</name>
  <uuid>${uuid}</uuid>
  <memory unit='MiB'>${MEMORY_MIB}</memory>
  <vcpu>1</vcpu>
  <os>
    <type arch='x86_64' machine='pc'>hvm</type>
    <kernel>${IMAGE_DIRECTORY}/${KERNEL_FILE}</kernel>
    <initrd>${IMAGE_DIRECTORY}/${INITRD_FILE}</initrd>
    <cmdline>${kernelArguments(guest)} ${BIOS_INTERRUPTS}</cmdline>
  </os>
  <features>
    <acpi/>
    <tcg><tb-cache unit='MiB'>32</tb-cache></tcg>
  </features>
  <!-- rdrand: each run's name is drawn in its first second. -->
  <cpu mode='custom' match='exact' check='none'>
    <model fallback='forbid'>qemu64</model>
    <feature policy='require' name='rdrand'/>
  </cpu>
  <clock offset='utc'/>
  <on_poweroff>destroy</on_poweroff>
  <on_reboot>destroy</on_reboot>
  <on_crash>destroy</on_crash>
${devicesXml(nbdDiskXml(name, STORAGE_ADDRESS, diskPort), mac, serial)}
</domain>
`;
}

/**
 * A VM with nothing to boot, for tests that only need many VMs. Its disk is an empty file beside its definition on one
 * host, so it can run only there.
 */
export function tinyDomainXml(name: string, index: number): string {
  const digits = index.toString(16).padStart(2, "0");
  const disk = `    <disk type='file' device='disk'>
      <driver name='qemu' type='raw'/>
      <source file='${DEFINITION_DIRECTORY}/${name}.raw'/>
      <target dev='vda' bus='virtio'/>
    </disk>
`;
  return `<domain type='qemu'>
  <name>${name}</name>
  <uuid>51554f52-4154-4500-a000-0000000000${digits}</uuid>
  <memory unit='MiB'>16</memory>
  <vcpu>1</vcpu>
  <os>
    <type arch='x86_64' machine='pc'>hvm</type>
  </os>
  <features>
    <acpi/>
    <tcg><tb-cache unit='MiB'>8</tb-cache></tcg>
  </features>
  <cpu mode='custom' match='exact' check='none'>
    <model fallback='forbid'>qemu64</model>
  </cpu>
  <on_poweroff>destroy</on_poweroff>
  <on_reboot>destroy</on_reboot>
  <on_crash>destroy</on_crash>
${devicesXml(disk, `52:54:00:51:56:${digits}`)}
</domain>
`;
}
