/** VMs whose firmware only halts, each with one disk. They cost their host no CPU time once they run. */
import type { ShellHost } from "../test-bed.ts";
import { domainXml } from "./domain-xml.ts";
import type { EmulatedHost } from "./emulated-host.ts";
import type { StorageBed } from "./storage-bed.ts";

const FIRMWARE = "/usr/share/qemu/halt.bin";

/** Returns its path on every host. */
export async function installHaltingFirmware(bed: { readonly hosts: readonly ShellHost[] }): Promise<string> {
  // 0364 is the instruction HLT.
  await Promise.all(
    bed.hosts.map((each) => each.run(`head -c 64K /dev/zero | tr '\\0' '\\364' > ${FIRMWARE}`)),
  );
  return FIRMWARE;
}

/** Creates the disks, by default on the NFS export, and the definitions on `host`. Returns the paths of the definitions. */
export async function installIdleVms(
  bed: StorageBed,
  host: EmulatedHost,
  names: readonly string[],
  { holder = bed.server, directory = "/srv/vms", size = "1M" } = {},
): Promise<string[]> {
  const firmware = await installHaltingFirmware(bed);
  await holder.run(`cd ${directory}; truncate -s ${size} ${names.map((name) => `${name}.raw`).join(" ")}`);
  const definitions = names.map((name) => {
    const disk = { type: "file", source: `<source file='${directory}/${name}.raw'/>` } as const;
    return `cat > ${name}.xml <<'END'\n${domainXml({ name, disk, hasAppArmor: false, firmware })}END`;
  });
  await host.run(`cd /root\n${definitions.join("\n")}`);
  return names.map((name) => `/root/${name}.xml`);
}
