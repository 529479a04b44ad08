/** The routes that move with a cluster address, and the kernel's routes and rules that implement them (ADR 61). */
import { z } from "zod";
import type { ClusterConfig, ClusterIp } from "./cluster-config.ts";

/** One `gateway` or `route` of the configuration. */
export const ClusterRouteSchema = z.object({
  address: z.string().describe("The cluster address that it moves with."),
  kind: z.enum(["gateway", "route"]),
  to: z.string().describe("A network, or `default`."),
  via: z.string(),
});
export type ClusterRoute = z.infer<typeof ClusterRouteSchema>;

export function clusterRoutesOf({ address, gateway, routes = [] }: ClusterIp): ClusterRoute[] {
  return [
    ...(gateway === undefined ? [] : [{ address, kind: "gateway" as const, to: "default", via: gateway }]),
    ...routes.map(({ to, via }) => ({ address, kind: "route" as const, to, via })),
  ];
}

export function hasRoutes({ clusterIps }: Pick<ClusterConfig, "clusterIps">): boolean {
  return clusterIps.some((ip) => clusterRoutesOf(ip).length > 0);
}

export const MAIN_TABLE = 254;

export interface KernelRoute {
  readonly kind: "route";
  readonly family: 4 | 6;
  readonly table: number;
  /** A network with its prefix length, or `default`. */
  readonly to: string;
  readonly metric: number;
  readonly via: string;
  readonly device: string;
  /** The source address of new connections. The route can be added only while the host has that address. */
  readonly source: string | null;
}

/**
 * Routes what the host itself sends from the address `from` by `table`. A rule for the main table skips its default
 * route.
 */
export interface KernelRule {
  readonly kind: "rule";
  readonly family: 4 | 6;
  readonly table: number;
  readonly priority: number;
  readonly from: string;
}

export type RoutingEntry = KernelRoute | KernelRule;

/** Identifies an entry, in about the words that `ip` prints for it. */
export function routingEntryText(entry: RoutingEntry): string {
  const table = entry.table === MAIN_TABLE ? "main" : entry.table;
  if (entry.kind === "rule") return `rule ${entry.priority} from ${entry.from} lookup ${table}`;
  const source = entry.source === null ? "" : ` src ${entry.source}`;
  return `route ${entry.to} via ${entry.via} dev ${entry.device}${source} table ${table} metric ${entry.metric}`;
}

/**
 * When an address disappears, the kernel removes the main table's IPv4 routes that have it as their source, but keeps
 * the IPv6 ones. So those get a lifetime of their own.
 */
export function needsLifetime(entry: RoutingEntry): boolean {
  return entry.kind === "route" && entry.family === 6 && entry.table === MAIN_TABLE;
}

/** Carried out in the order remove, add, refresh. */
export interface RoutingChanges {
  readonly remove: readonly RoutingEntry[];
  readonly add: readonly RoutingEntry[];
  /** Existing entries whose lifetime starts again. */
  readonly refresh: readonly RoutingEntry[];
  readonly validSeconds: number;
}

export interface RoutingResult {
  /** All of Quorate's entries in the kernel after the changes. */
  readonly entries: readonly RoutingEntry[];
  /** Why a change failed, by `routingEntryText`. */
  readonly refusals: Readonly<Record<string, string>>;
}
