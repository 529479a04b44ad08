/** A VM that was renamed after a backup may still run under its new name. Only its UUID shows that it is the same one. */
import { memoized, type NodeId, nullIfExpected, QuorateError, quotedForShell } from "@quorate/contracts";
import { uuidOf } from "@quorate/host/identity";
import type { Bus } from "@quorate/runtime";
import { discoverDomains } from "@quorate/queries";

export interface UnmanagedDomain {
  readonly node: NodeId;
  readonly name: string;
  readonly state: string;
  readonly xml: string;
}

/** The domains that Quorate does not manage, and the hosts that did not list theirs. */
export async function askForUnmanaged(bus: Bus, nodes: readonly NodeId[]) {
  const answers = await Promise.all(
    nodes.map((node) =>
      discoverDomains(bus, node).then(
        ({ domains }) => domains.map(({ name, state, xml }): UnmanagedDomain => ({ node, name, state, xml })),
        nullIfExpected,
      ),
    ),
  );
  return {
    domains: answers.flatMap((domains) => domains ?? []),
    unasked: nodes.filter((_, index) => answers[index] === null),
  };
}

/** Each VM of a backup is compared with every domain, which is parsed only once. */
const uuidOfDomain = memoized(({ xml }: UnmanagedDomain) => uuidOf(xml) ?? "");

/** Throws QuorateError MACHINE_EXISTS if an active domain has the UUID of this definition. */
export function refuseRunningInstance(vm: string, xml: string, domains: readonly UnmanagedDomain[]): void {
  const uuid = uuidOf(xml);
  const found = domains.find((domain) => domain.state !== "off" && uuidOfDomain(domain) === uuid);
  if (uuid === null || found === undefined) return;
  const name = quotedForShell(found.name);
  throw new QuorateError(
    "MACHINE_EXISTS",
    `${found.name} is ${found.state} on node ${found.node} with the UUID of ${vm}, and Quorate does not manage it.`,
    `On node ${found.node}, take it as it runs: quorate vm adopt ${name}. Or end it, and repeat the command: virsh shutdown ${name}`,
  );
}
