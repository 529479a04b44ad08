/** Decides whether what a tool is starting may take the place of what Quorate has prepared. */
import { QuorateError } from "@quorate/contracts";
import type { Hypervisor, VmDefinition } from "@quorate/host";
import {
  editedDefinition,
  persistentDefinition,
  resolveDefinition,
  unpreparedPart,
  withNicsOf,
  withoutAttachedDevices,
} from "@quorate/host/resources";
import { hasGatedPorts } from "../gates/open-vswitch.ts";
import type { Definitions } from "../inventory/definitions.ts";

interface ObstacleDeps {
  readonly hypervisor: Pick<Hypervisor, "resources">;
  readonly definitions: Pick<Definitions, "read">;
  /** Names another VM that has one of these disks. */
  otherUserOf(parsed: VmDefinition): Promise<string | undefined>;
}

/** Without an obstacle, the gate has to open for these NICs. */
type Verdict =
  { readonly obstacle: string } | { readonly obstacle: null; readonly nics: VmDefinition["nics"] };

export async function judgeStart(
  deps: ObstacleDeps,
  given: string,
  parsed: VmDefinition,
  prepared: string,
): Promise<Verdict> {
  if (hasGatedPorts(parsed))
    return { obstacle: "its Open vSwitch ports must be gated before the guest runs" };
  try {
    if (unpreparedPart(given, prepared) === null) return { obstacle: null, nics: parsed.nics };
    const { xml, disks } = withoutAttachedDevices(given, prepared);
    // The master has checked only the disks of the stored definition.
    const { disks: all } = deps.definitions.read(editedDefinition(given), parsed.name);
    for (const disk of all.filter(({ target }) => disks.includes(target))) {
      const other = await deps.otherUserOf({ ...parsed, disks: [disk] });
      if (other !== undefined) return { obstacle: `its disk ${disk.target} belongs to ${other} now` };
    }
    if (unpreparedPart(xml, prepared) === null) return { obstacle: null, nics: parsed.nics };
    // A snapshot may have other NICs. Taps on a Linux bridge need no preparation, because the gate knows them by name.
    const own = await resolveDefinition(editedDefinition(xml), parsed.name, deps.hypervisor.resources);
    const found = deps.definitions.read(own, parsed.name);
    const hasOnlyTaps = found.nics.every(({ gated }) => gated) && !hasGatedPorts(found);
    const part = unpreparedPart(
      xml,
      hasOnlyTaps ? withNicsOf(persistentDefinition(own), prepared) : prepared,
    );
    return part === null
      ? { obstacle: null, nics: found.nics }
      : { obstacle: `it differs from its stored definition in ${part}` };
  } catch (error) {
    if (error instanceof QuorateError) return { obstacle: "libvirt's definition of it cannot be used" };
    throw error;
  }
}
