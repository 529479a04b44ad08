/** What `quorate upgrade` ends before it installs a version without the lease grace (ADR 94) or encrypted replication (ADR 110). */
import { QuorateError, type VmFeature } from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import {
  ALLOW_ENCRYPTION_SCRIPT,
  ANNOUNCE_DOWNGRADE_SCRIPT,
  CLEAR_REPLICATION_SCRIPT,
  END_DOWNGRADE_SCRIPT,
  HOLD_CLEAR_REPLICATION_SCRIPT,
  type HostSet,
  type Member,
  scriptError,
  type ShellResult,
  SSH_FAILED,
  WITHDRAW_CLEAR_REPLICATION_SCRIPT,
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

/** Disposing of it lets the hosts encrypt again, except one whose processes may yet be replaced by the older version. */
export interface ClearReplication extends AsyncDisposable {
  /** Renews the request, and waits again if it had expired or a reboot had removed it. Throws QuorateError. */
  repeat(): Promise<void>;
  /** Runs the script only if that host replicates in clear, and keeps it so until `release`. */
  install(host: string, script: string): Promise<ShellResult>;
  release(host: string): void;
}

/** Returns once no host encrypts its replicated disks, which stay connected. Throws QuorateError. */
export async function endEncryption(
  members: readonly Pick<Member, "host">[],
  set: Pick<HostSet, "shell">,
  progress: (text: string) => void,
  wait = END_WAIT,
): Promise<ClearReplication> {
  const held = new Set<string>();
  /** On any other host, a hold is that of an earlier run. */
  const begun = new Set<string>();
  const runOnAll = (scriptFor: (host: string) => string) =>
    Promise.all(
      members.map(({ host }) =>
        set.shell(host).run(held.has(host) ? HOLD_CLEAR_REPLICATION_SCRIPT : scriptFor(host)),
      ),
    );
  // A host that cannot be reached has another exit code, and stops the upgrade by itself.
  const encrypting = async () => {
    const results = await runOnAll(() => CLEAR_REPLICATION_SCRIPT);
    return members.filter((_, index) => results[index]?.code === 1).map(({ host }) => host);
  };
  // A failure does not matter, because the request expires.
  const allow = async () =>
    void (await runOnAll((host) =>
      begun.has(host) ? ALLOW_ENCRYPTION_SCRIPT : WITHDRAW_CLEAR_REPLICATION_SCRIPT,
    ));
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
  const install = async (host: string, script: string) => {
    begun.add(host);
    const hold = await set.shell(host).run(HOLD_CLEAR_REPLICATION_SCRIPT);
    if (hold.code !== 0)
      return { ...hold, stderr: hold.stderr || "its replicated disks are encrypted again" };
    const result = await set.shell(host).run(script);
    // The installation goes on without its connection.
    if (result.code === 0 || result.code === SSH_FAILED) held.add(host);
    return result;
  };
  await repeat();
  return { repeat, install, release: (host) => void held.delete(host), [Symbol.asyncDispose]: allow };
}

function isInUse(hosts: readonly Member["facts"][]): boolean {
  return hosts.some((facts) => facts?.status?.featuresInUse?.some(({ feature }) => feature === LEASE_GRACE));
}
