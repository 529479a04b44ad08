import type { KernelRoute, RoutingChanges, RoutingResult } from "@quorate/contracts";

/** Manages the routes and rules of the cluster addresses. It never lists, replaces or removes the host's own. */
export interface Routing {
  /**
   * Carries out each change that the kernel accepts, and then lists Quorate's entries. Adding an entry that exists and
   * removing one that does not both succeed. A route is refused if the host has its own to the same destination. Calls
   * must not overlap.
   * Throws QuorateError NOT_ROOT, TOOL_MISSING, TOOL_FAILED if the entries cannot be listed.
   */
  change(changes: RoutingChanges): Promise<RoutingResult>;
  /** Stops the long-lived `ip` processes and leaves the entries in place. The next change starts them again. */
  close(): Promise<void>;
}

/** With these, `Routing.change` only lists the entries. */
export const NO_ROUTING_CHANGES: RoutingChanges = { remove: [], add: [], refresh: [], validSeconds: 0 };

export function ownRouteRefusal({ to }: KernelRoute): string {
  return `this host has its own ${to === "default" ? "default route" : `route to ${to}`}, which Quorate does not replace`;
}
