/**
 * The step that `quorate upgrade` takes before it goes back to 1.1.0, which cannot encrypt replicated disks (ADR 110). The
 * same request ends the marks of bound VMs (ADR 114).
 */
import { QuorateError } from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import {
  ALLOW_ENCRYPTION_SCRIPT,
  CLEAR_REPLICATION_SCRIPT,
  type HostSet,
  type Member,
  WITHDRAW_CLEAR_REPLICATION_SCRIPT,
} from "@quorate/provision";

const END_WAIT = { everyMs: 500, limitMs: 60_000 };

/**
 * A request to all hosts to replicate in clear. Disposing of it lets them encrypt again. The exception is a host whose
 * installation has begun and has not failed: 1.1.0 may yet replace its processes, so the installation's own request stays.
 */
export interface ClearReplication extends AsyncDisposable {
  /** Renews the request, and waits again if it had expired or a reboot had removed it. Throws QuorateError. */
  repeat(): Promise<void>;
  /** Notes that the host runs 1.1.0 now, and no longer needs the request of its installation. */
  release(host: string): void;
}

/** Returns once no host encrypts its replicated disks, which stay connected. Throws QuorateError. */
export async function endEncryption(
  members: readonly Pick<Member, "host">[],
  set: Pick<HostSet, "shell">,
  progress: (text: string) => void,
  wait = END_WAIT,
): Promise<ClearReplication> {
  const released = new Set<string>();
  const runOnAll = (scriptFor: (host: string) => string) =>
    Promise.all(members.map(({ host }) => set.shell(host).run(scriptFor(host))));
  // A host that cannot be reached has another exit code, and stops the upgrade by itself.
  const encrypting = async () => {
    const results = await runOnAll(() => CLEAR_REPLICATION_SCRIPT);
    return members.filter((_, index) => results[index]?.code === 1).map(({ host }) => host);
  };
  // A failure does not matter, because the request expires.
  const withdraw = async () => {
    await runOnAll((host) =>
      released.has(host) ? ALLOW_ENCRYPTION_SCRIPT : WITHDRAW_CLEAR_REPLICATION_SCRIPT,
    );
  };
  const repeat = async () => {
    let left = await encrypting();
    if (left.length === 0) return;
    progress(
      "That version replicates disks in clear, and pauses local VMs without a quorum: going back to that first…",
    );
    if (await poll(async () => (left = await encrypting()).length === 0, wait)) return;
    await withdraw();
    throw new QuorateError(
      "REQUEST_TIMEOUT",
      `Replicated disks are still encrypted on ${left.join(", ")}, or VMs there still need no quorum, which that version could not keep up.`,
      "See whether Quorate runs there and on the hosts of the other copies: quorate status. Then run the same command again.",
    );
  };
  await repeat();
  return { repeat, release: (host) => void released.add(host), [Symbol.asyncDispose]: withdraw };
}
