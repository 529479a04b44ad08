/** Compares the domains of this host's libvirt with the managed VMs. */
import {
  type HostRefusal,
  type Leftover,
  type ListedDomain,
  printable,
  quotedForShell,
  undefineCommand,
} from "@quorate/contracts";

interface Identity {
  readonly name: string;
  /** Empty if it is not known. */
  readonly uuid: string;
}

/** Returns the persistent definitions of the managed VMs, and the other domains that keep one from starting here. */
export function matchDomains<Domain extends ListedDomain>(
  domains: readonly Domain[],
  vms: Iterable<Identity>,
) {
  const byName = new Map(domains.map((domain) => [domain.name, domain]));
  const byUuid = new Map(domains.map((domain) => [domain.uuid, domain]));
  const own: Domain[] = [];
  const refusals: HostRefusal[] = [];
  for (const { name, uuid } of vms) {
    if (uuid === "") continue;
    const [named, same] = [byName.get(name), byUuid.get(uuid.toLowerCase())];
    if (named !== undefined && named === same) {
      if (named.persistent) own.push(named);
      continue;
    }
    if (named !== undefined) refusals.push(refusalFor(name, named, "name"));
    if (same !== undefined) refusals.push(refusalFor(name, same, "UUID"));
  }
  return { own, refusals };
}

function refusalFor(vm: string, domain: ListedDomain, taken: "name" | "UUID"): HostRefusal {
  const other = taken === "name" ? "another domain of that name" : `the domain ${domain.name} with that UUID`;
  const handle = handleOf(domain);
  const remedy = domain.persistent
    ? `${taken === "name" ? "Rename that domain (virsh domrename), or s" : "S"}hut it down and remove it there: ${undefineCommand(handle)}`
    : `Shut that domain down there: virsh shutdown ${quotedForShell(handle)}`;
  const what = `a free ${taken} for ${vm}, because its libvirt has ${other}`;
  return { kind: "name", vms: [vm], what: printable(what), remedy: printable(remedy) };
}

/** virsh first tries a number as a domain's id. */
function handleOf({ name, uuid }: ListedDomain): string {
  return /^\d+$|^-/.test(name) ? uuid : name;
}

export function leftoverOf(domain: ListedDomain, differences: readonly string[]): Leftover {
  const { name: vm, autostart, hasSavedState } = domain;
  return {
    vm,
    ...(handleOf(domain) === vm ? {} : { handle: handleOf(domain) }),
    ...(autostart ? { autostart } : {}),
    ...(hasSavedState ? { hasSavedState } : {}),
    ...(differences.length === 0 ? {} : { differences: [...differences] }),
  };
}
