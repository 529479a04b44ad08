import { child } from "../definition/disk-layers.ts";
import { attribute, devicesOf, parseLibvirtXml } from "../definition/xml-elements.ts";
import type { LiveVm, ObservedVm } from "./hypervisor.ts";

/**
 * Names the disk for which each VM is paused, if libvirt's event said that its storage is full. `virsh domblkerror` says
 * that too, but waits for QEMU, which another disk may block.
 */
export async function withFullDisks(
  seen: ObservedVm[],
  aliases: ReadonlyMap<string, string>,
  live: (names: readonly string[]) => Promise<LiveVm[]>,
): Promise<ObservedVm[]> {
  const names = seen.flatMap(({ name, state, identity }) =>
    state === "paused" && identity === undefined && aliases.has(name) ? name : [],
  );
  if (names.length === 0) return seen;
  // The states must not fail for this detail. The VM's next pause brings it again.
  const found = await live(names).catch(() => []);
  const targets = new Map(found.map(({ name, xml }) => [name, targetOf(xml, aliases.get(name))]));
  return seen.map((each) => {
    const fullDisk = targets.get(each.name) ?? "";
    return fullDisk === "" ? each : { ...each, fullDisk };
  });
}

function targetOf(live: string, alias: string | undefined): string {
  const disk = devicesOf(parseLibvirtXml(live), "disk").find(
    (each) => attribute(child(each, "alias"), "name") === alias,
  );
  return disk === undefined ? "" : attribute(child(disk, "target"), "dev");
}
