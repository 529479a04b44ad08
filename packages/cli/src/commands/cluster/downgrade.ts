/** What `quorate upgrade` ends before it installs a version that has no lease grace for VMs (ADR 94). */
import { QuorateError, type VmFeature } from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import {
  ANNOUNCE_DOWNGRADE_SCRIPT,
  END_DOWNGRADE_SCRIPT,
  type HostSet,
  type Member,
  scriptError,
} from "@quorate/provision";

export const LEASE_GRACE: VmFeature = "lease-grace";

/** A host that is away counts only when its VMs' gates have closed, which takes up to half a minute. */
const END_WAIT = { everyMs: 500, limitMs: 60_000 };

/** Returns once no gate outlasts its host's lease. Throws QuorateError. */
export async function endLeaseGrace(
  members: readonly Member[],
  set: HostSet,
  progress: (text: string) => void,
): Promise<void> {
  if (isInUse(members.map(({ facts }) => facts)))
    progress("That version pauses VMs as soon as their host has no quorum: going back to that first…");
  for (const { host } of members) {
    const result = await set.shell(host).run(ANNOUNCE_DOWNGRADE_SCRIPT);
    if (result.code !== 0) throw scriptError(host, "announce the older version", result);
  }
  const check = async () => {
    const hosts = await set.inspect();
    return isInUse(members.map(({ host }) => hosts.get(host) ?? null)) ? null : true;
  };
  if ((await poll(check, END_WAIT)) !== null) return;
  await allowLeaseGrace(members, set);
  throw new QuorateError(
    "REQUEST_TIMEOUT",
    "Not all hosts have confirmed that their VMs no longer run on without a quorum. No package was installed.",
    "See which host does not answer the master: quorate status. Then run the same command again.",
  );
}

/** A failure does not matter, because the request expires. */
export async function allowLeaseGrace(members: readonly Member[], set: HostSet): Promise<void> {
  await Promise.all(members.map(({ host }) => set.shell(host).run(END_DOWNGRADE_SCRIPT)));
}

function isInUse(hosts: readonly Member["facts"][]): boolean {
  return hosts.some((facts) => facts?.status?.featuresInUse?.some(({ feature }) => feature === LEASE_GRACE));
}
