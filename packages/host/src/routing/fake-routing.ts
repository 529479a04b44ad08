import {
  type KernelRoute,
  MAIN_TABLE,
  needsLifetime,
  type RoutingChanges,
  type RoutingEntry,
  routingEntryText,
  type RoutingResult,
} from "@quorate/contracts";
import { ownRouteRefusal, type Routing } from "./routing.ts";

/** What the routing tables need from the rest of a fake or simulated kernel. */
export interface FakeRoutingHost {
  nowUs(): number;
  hasAddress(address: string): boolean;
}

/** One host's routes and rules. Nothing here waits, so the simulator uses it too. */
export class FakeRoutingTables {
  /** The destinations of the host's own routes in the main table. */
  readonly hostRoutes = new Set<string>();
  readonly #host: FakeRoutingHost;
  #entries: { entry: RoutingEntry; untilUs: number }[] = [];

  constructor(host: FakeRoutingHost) {
    this.#host = host;
  }

  get entries(): RoutingEntry[] {
    this.#entries = this.#entries.flatMap(({ entry, untilUs }) => {
      if (untilUs <= this.#host.nowUs()) return [];
      if (entry.kind === "rule" || this.#hasSource(entry)) return { entry, untilUs };
      return entry.family === 4 ? [] : { entry: { ...entry, source: null }, untilUs };
    });
    return this.#entries.map(({ entry }) => entry);
  }

  /** Removes all entries, as a restart of the host's networking may. */
  flush(): void {
    this.#entries = [];
  }

  change({ remove, add, refresh, validSeconds }: RoutingChanges): RoutingResult {
    const refusals: Record<string, string> = {};
    for (const entry of remove) this.#remove(entry);
    for (const entry of [...add, ...refresh]) {
      const isRefreshed = refresh.includes(entry);
      if (!isRefreshed && this.entries.map(routingEntryText).includes(routingEntryText(entry))) continue;
      const refusal = entry.kind === "route" ? this.#refusalOf(entry, isRefreshed) : null;
      if (refusal !== null) {
        refusals[routingEntryText(entry)] = refusal;
        continue;
      }
      this.#remove(entry);
      const lifetimeUs = needsLifetime(entry) ? validSeconds * 1_000_000 : Number.POSITIVE_INFINITY;
      this.#entries.push({ entry, untilUs: this.#host.nowUs() + lifetimeUs });
    }
    return { entries: this.entries, refusals };
  }

  #remove(removed: RoutingEntry): void {
    this.#entries = this.#entries.filter(({ entry }) => placeOf(entry) !== placeOf(removed));
  }

  #hasSource({ source }: KernelRoute): boolean {
    return source === null || this.#host.hasAddress(source);
  }

  #refusalOf(route: KernelRoute, isRefreshed: boolean): string | null {
    if (!this.#hasSource(route)) return "Invalid source address.";
    if (this.#host.hasAddress(route.via)) return "Gateway can not be a local address.";
    if (isRefreshed) return null;
    if (route.table === MAIN_TABLE && this.hostRoutes.has(route.to)) return ownRouteRefusal(route);
    return this.entries.some((entry) => placeOf(entry) === placeOf(route)) ? "File exists" : null;
  }
}

/** A table holds one route for each destination and metric, whatever its gateway. */
function placeOf(entry: RoutingEntry): string {
  if (entry.kind === "rule") return routingEntryText(entry);
  return `${entry.family} ${entry.table} ${entry.to} ${entry.metric}`;
}

export function createFakeRouting(tables: FakeRoutingTables): Routing {
  return { change: async (changes) => tables.change(changes), close: async () => {} };
}
