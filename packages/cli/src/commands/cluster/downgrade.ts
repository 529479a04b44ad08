/** What `quorate upgrade` ends before it installs a version without the lease grace (ADR 94) or encrypted replication (ADR 110). */
import { QuorateError, type VmFeature } from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import {
  ALLOW_ENCRYPTION_SCRIPT,
  ANNOUNCE_DOWNGRADE_SCRIPT,
  CLEAR_REPLICATION_SCRIPT,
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

/**
 * Returns once no host encrypts its replicated disks, which stay connected. Those that still can begin again when the
 * result is disposed of. `repeat` is for a request that has expired, or that a reboot has removed. Throws QuorateError.
 */
export async function endEncryption(
  members: readonly Pick<Member, "host">[],
  set: Pick<HostSet, "shell">,
  progress: (text: string) => void,
  wait = END_WAIT,
): Promise<AsyncDisposable & { repeat(): Promise<void> }> {
  const runOnAll = (script: string) => Promise.all(members.map(({ host }) => set.shell(host).run(script)));
  // A host that cannot be reached has another exit code, and stops the upgrade by itself.
  const encrypting = async () => {
    const results = await runOnAll(CLEAR_REPLICATION_SCRIPT);
    return members.filter((_, index) => results[index]?.code === 1).map(({ host }) => host);
  };
  // A failure does not matter, because the request expires.
  const allow = async () => void (await runOnAll(ALLOW_ENCRYPTION_SCRIPT));
  const repeat = async () => {
    let left = await encrypting();
    if (left.length === 0) return;
    progress("That version replicates disks in clear: going back to that first…");
    if (await poll(async () => (left = await encrypting()).length === 0, wait)) return;
    await allow();
    throw new QuorateError(
      "REQUEST_TIMEOUT",
      `Replicated disks are still encrypted on ${left.join(", ")}, which that version could not keep up.`,
      "See whether Quorate runs there and on the hosts of the other copies: quorate status. Then run the same command again.",
    );
  };
  await repeat();
  return { repeat, [Symbol.asyncDispose]: allow };
}

function isInUse(hosts: readonly Member["facts"][]): boolean {
  return hosts.some((facts) => facts?.status?.featuresInUse?.some(({ feature }) => feature === LEASE_GRACE));
}
