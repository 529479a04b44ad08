import { UNGATED_PROCESS_NOTE } from "@quorate/contracts";
import { parseDomain } from "./parse-domain.ts";
import { isStartedOutside } from "./prepare-definition.ts";
import { layersOf, nameOfLayer } from "./disk-layers.ts";
import { isVmLink } from "./vm-number.ts";
import { applyResolvedVolumes } from "./libvirt-volumes.ts";
import { disksOf, isReplacedByAnother } from "./running-disks.ts";
import { addedResources, largerSize, type VmSize } from "./running-size.ts";
import { nameOfNic, tapOf, undefinedNics } from "./running-nics.ts";
import { devicesOf } from "./xml-elements.ts";

export interface HotpluggedDevices {
  /** Descriptions of what the VM loses at a restart. */
  readonly names: readonly string[];
  /** Descriptions of the devices that bypass the gates, in its definition or not. */
  readonly ungated: readonly string[];
  /** The VM's memory and CPUs, if it has more of either than its definition. */
  readonly size?: VmSize;
}

/**
 * Finds what was hot-plugged into a running VM and is missing from its definition. `ran` is the definition with which
 * the VM was started, and `vacated` lists the targets from which the defined disk was detached. `gatedTaps` are
 * behind the gate although libvirt has named them.
 */
export function hotpluggedDevices(
  live: string,
  definition: string,
  ran = definition,
  vacated: readonly string[] = [],
  gatedTaps: readonly string[] = [],
): HotpluggedDevices {
  const running = parseDomain(live, "the running VM");
  const defined = parseDomain(definition, "the definition");
  const known = disksOf(defined);
  const isOutside = isStartedOutside(running);
  const started = ran === definition ? defined : parseDomain(ran, "the definition");
  applyResolvedVolumes(running, defined);
  const disks = [...disksOf(running)].filter(([target, disk]) => {
    const named = known.get(target);
    return named === undefined || (vacated.includes(target) && isReplacedByAnother(named, disk));
  });
  const nics = isOutside ? [] : undefinedNics(running, defined, started);
  const ungatedNics = devicesOf(running, "interface").filter(
    (nic) => !isVmLink(tapOf(nic)) && !gatedTaps.includes(tapOf(nic)),
  );
  const hostDevices = (expected: (tag: string) => number) =>
    ["hostdev", "filesystem", "shmem"]
      .filter((tag) => devicesOf(running, tag).length > expected(tag))
      .map((tag) => `a <${tag}> of this host`);
  const size = largerSize(running, defined);
  return {
    ...(size === null ? {} : { size }),
    names: [
      ...(isOutside ? [UNGATED_PROCESS_NOTE] : []),
      ...disks.map(
        ([target, disk]) => `disk ${target} (${layersOf(disk).slice(0, 1).map(nameOfLayer).join()})`,
      ),
      ...nics.map(nameOfNic),
      ...hostDevices((tag) => devicesOf(defined, tag).length),
      ...addedResources(running, defined),
    ],
    ungated: isOutside ? [UNGATED_PROCESS_NOTE] : [...ungatedNics.map(nameOfNic), ...hostDevices(() => 0)],
  };
}
