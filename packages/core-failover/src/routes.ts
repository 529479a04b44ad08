/** Translates the configured routes into the kernel's routes and rules. ADR 61 gives the reasons. */
import {
  type ClusterIp,
  type ClusterRoute,
  clusterRoutesOf,
  MAIN_TABLE,
  memoized,
  type RoutingEntry,
  routingEntryText,
} from "@quorate/contracts";
import type { FailoverConfig } from "./config.ts";

/** What is known of Quorate's routes and rules on this host. Its members are replaced, never modified. */
export interface RouteFacts {
  /** By `routingEntryText`. */
  entries: Readonly<Record<string, RoutingEntry>>;
  inspectedAtUs: number | null;
  stale: boolean;
  /** Why the last change of an entry failed, by `routingEntryText`. */
  refusals: Readonly<Record<string, string>>;
  /** Refused changes are not tried again before this time. */
  retryAtUs: number;
  /** How many attempts in a row had a refusal. */
  failures: number;
  /** When the lifetimes of the routes that have one were last renewed. */
  refreshedAtUs: number | null;
  /** The routes, by `clusterRouteText`, that disappeared while this node was master. */
  lost: readonly string[];
}

export function unknownRoutes(): RouteFacts {
  return {
    entries: {},
    inspectedAtUs: null,
    stale: false,
    refusals: {},
    retryAtUs: 0,
    failures: 0,
    refreshedAtUs: null,
    lost: [],
  };
}

export interface WantedRoute {
  readonly route: ClusterRoute;
  /** By `routingEntryText`, in the order in which they are added. */
  readonly entries: ReadonlyMap<string, RoutingEntry>;
}

/** Higher than any usual metric, so that a route which the host gets later for the same destination wins. */
const METRIC = 1_000_000;
/** Just before the rule for the main table (32766), so that the host's own rules come first. */
const RULE_PRIORITY = 32_700;
const FIRST_TABLE = 1_000_000_000;

export const wantedRoutes = memoized(({ clusterIps }: FailoverConfig): readonly WantedRoute[] =>
  clusterIps.flatMap((ip) =>
    clusterRoutesOf(ip).map((route) => ({
      route,
      entries: new Map(entriesOf(ip, route).map((entry) => [routingEntryText(entry), entry])),
    })),
  ),
);

function entriesOf({ address, family, device }: ClusterIp, { kind, to, via }: ClusterRoute): RoutingEntry[] {
  const route = { kind: "route", family, to, via, device, metric: METRIC } as const;
  if (kind === "route") return [{ ...route, table: MAIN_TABLE, source: address }];
  const table = tableOf(address);
  const rule = { kind: "rule", family, from: address } as const;
  return [
    { ...route, table, source: null },
    { ...rule, priority: RULE_PRIORITY, table: MAIN_TABLE },
    { ...rule, priority: RULE_PRIORITY + 1, table },
  ];
}

/** The number is a hash of the address (FNV-1a), so it stays the same when other addresses come and go. */
function tableOf(address: string): number {
  let hash = 0x81_1c_9d_c5;
  for (let at = 0; at < address.length; at += 1)
    hash = Math.imul(hash ^ address.charCodeAt(at), 0x1_00_01_93);
  return FIRST_TABLE + ((hash >>> 0) % FIRST_TABLE);
}

export function isInPlace({ entries }: Pick<RouteFacts, "entries">, wanted: WantedRoute): boolean {
  return [...wanted.entries.keys()].every((text) => entries[text] !== undefined);
}
