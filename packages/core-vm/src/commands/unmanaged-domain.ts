/** What keeps a domain of a host's libvirt from being defined. `vm define` and `vm adopt` share it. */
import { type DiscoveredDomain, type NodeId, QuorateError, quotedForShell } from "@quorate/contracts";

/** Returns the XML for `vm define --domain`. `domains` are the unmanaged ones of `node`. Throws QuorateError. */
export function definitionToManage(domains: readonly DiscoveredDomain[], node: NodeId, name: string): string {
  const domain = domains.find((each) => each.name === name);
  if (domain === undefined) throw unknownDomain(node, name, "See: quorate vm discover, quorate vm list");
  if (domain.hasSavedState === true)
    throw new QuorateError(
      "MACHINE_BUSY",
      `${name} was not defined: ${domain.problem}`,
      "Then repeat the command.",
    );
  return domain.xml;
}

export function unknownDomain(node: NodeId, name: string, hint: string): QuorateError {
  const message = `The libvirt of node ${node} has no VM ${name} that Quorate does not manage yet.`;
  return new QuorateError("MACHINE_UNKNOWN", message, hint);
}

/** The refusal of a new VM under whose name a domain runs on this host. */
export function unmanagedError(vm: string): QuorateError {
  const name = quotedForShell(vm);
  return new QuorateError(
    "MACHINE_BUSY",
    `${vm} runs here, but was not started by Quorate, which therefore cannot cut it off.`,
    `To manage it without a restart: quorate vm adopt ${name}. Or shut it down (virsh shutdown ${name}) and define it again; then it is started.`,
  );
}
