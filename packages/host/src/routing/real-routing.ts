import {
  type KernelRoute,
  type KernelRule,
  MAIN_TABLE,
  needsLifetime,
  QuorateError,
  type RoutingChanges,
  type RoutingEntry,
  routingEntryText,
  type RoutingResult,
} from "@quorate/contracts";
import { normaliseAddress } from "@quorate/contracts/addresses";
import { z } from "zod";
import type { HostContext } from "../tools/host-context.ts";
import { createIpTool, type IpTool } from "../tools/ip-tool.ts";
import { ownRouteRefusal, type Routing } from "./routing.ts";

/** Marks Quorate's routes and rules. Neither the kernel nor iproute2 assigns this number to another program. */
const PROTOCOL = "113";

const RoutesSchema = z.array(
  z.object({
    dst: z.string(),
    gateway: z.string().default(""),
    dev: z.string().default(""),
    table: z.coerce.number().default(MAIN_TABLE),
    protocol: z.string().optional(),
    prefsrc: z.string().optional(),
    metric: z.number().default(0),
  }),
);

const RulesSchema = z.array(
  z.object({
    priority: z.number(),
    src: z.string().default("all"),
    table: z.coerce.number().default(0),
    protocol: z.string().optional(),
  }),
);

/** Manages routes and rules on the real kernel through iproute2. */
export function createRealRouting(context: HostContext): Routing {
  return new RealRouting(context);
}

class RealRouting implements Routing {
  /**
   * `ip` takes the family of a rule only from its command line. The processes are not shared with the address driver,
   * because a refused command restarts its process.
   */
  readonly #tools: Readonly<Record<4 | 6, IpTool>>;
  #hasIpv6 = true;

  constructor(context: HostContext) {
    // With -N, the names that this host has given to tables and protocols do not matter.
    this.#tools = { 4: createIpTool(context, ["-4", "-N"]), 6: createIpTool(context, ["-6", "-N"]) };
  }

  async change({ remove, add, refresh, validSeconds }: RoutingChanges): Promise<RoutingResult> {
    const refusals: Record<string, string> = {};
    const attempt = async (entry: RoutingEntry, change: Promise<unknown>) => {
      try {
        await change;
      } catch (error) {
        if (!(error instanceof QuorateError)) throw error;
        refusals[routingEntryText(entry)] = error.message;
      }
    };
    for (const entry of remove) await attempt(entry, this.#run(entry, "del", selectorOf(entry)));
    for (const entry of add) await attempt(entry, this.#add(entry, validSeconds));
    for (const entry of refresh)
      await attempt(entry, this.#run(entry, "replace", definitionOf(entry, validSeconds)));
    const entries = (await Promise.all([this.#list(4), this.#listIpv6()])).flat();
    // The kernel also refuses a change that someone else has already made.
    const present = new Set(entries.map(routingEntryText));
    for (const text of remove.map(routingEntryText)) if (!present.has(text)) delete refusals[text];
    for (const text of add.map(routingEntryText)) if (present.has(text)) delete refusals[text];
    return { entries, refusals };
  }

  async close(): Promise<void> {
    await Promise.all([this.#tools[4].close(), this.#tools[6].close()]);
  }

  #run({ family, kind }: RoutingEntry, verb: string, rest: string): Promise<unknown> {
    return this.#tools[family].command(`${kind} ${verb} ${rest}`);
  }

  async #add(entry: RoutingEntry, validSeconds: number): Promise<void> {
    if (entry.kind === "route" && entry.table === MAIN_TABLE) {
      const same = RoutesSchema.parse((await this.#run(entry, "show", `exact ${entry.to}`)) ?? []);
      if (same.some(({ protocol }) => protocol !== PROTOCOL))
        throw new QuorateError("UNSAFE", ownRouteRefusal(entry), "Remove one of the two routes.");
    }
    await this.#run(entry, "add", definitionOf(entry, validSeconds));
  }

  async #listIpv6(): Promise<RoutingEntry[]> {
    try {
      return this.#hasIpv6 ? await this.#list(6) : [];
    } catch (error) {
      // The kernel was booted with ipv6.disable=1.
      if (!(error instanceof QuorateError) || !/not supported/i.test(error.message)) throw error;
      this.#hasIpv6 = false;
      return [];
    }
  }

  async #list(family: 4 | 6): Promise<RoutingEntry[]> {
    const tool = this.#tools[family];
    const rules = RulesSchema.parse((await tool.command("rule show")) ?? [])
      .filter(({ protocol }) => protocol === PROTOCOL)
      .map(({ priority, src, table }): KernelRule => {
        return { kind: "rule", family, table, priority, from: normaliseAddress(src) };
      });
    const routes = RoutesSchema.parse((await tool.command(`route show table all proto ${PROTOCOL}`)) ?? []);
    return [...routes.map((route) => routeOf(route, family)), ...rules];
  }
}

function routeOf(listed: z.infer<typeof RoutesSchema>[number], family: 4 | 6): KernelRoute {
  const { dst, gateway, dev, table, prefsrc, metric } = listed;
  // `ip` omits the prefix length of a single address.
  const [base = "", length = family === 4 ? "32" : "128"] = dst.split("/");
  return {
    kind: "route",
    family,
    table,
    to: dst === "default" ? dst : `${normaliseAddress(base)}/${length}`,
    metric,
    via: normaliseAddress(gateway),
    device: dev,
    source: prefsrc === undefined ? null : normaliseAddress(prefsrc),
  };
}

/** The protocol is part of it, so the kernel never takes one of the host's own entries for the one that is meant. */
function selectorOf(entry: RoutingEntry): string {
  const own = `table ${entry.table} protocol ${PROTOCOL}`;
  return entry.kind === "rule"
    ? `priority ${entry.priority} from ${entry.from} ${own}`
    : `${entry.to} metric ${entry.metric} ${own}`;
}

function definitionOf(entry: RoutingEntry, validSeconds: number): string {
  const selector = selectorOf(entry);
  // `iif lo` matches what the host sends itself, so packets that it forwards for another master are left alone.
  if (entry.kind === "rule")
    return `${selector} iif lo${entry.table === MAIN_TABLE ? " suppress_prefixlength 0" : ""}`;
  const source = entry.source === null ? "" : ` src ${entry.source}`;
  const lifetime = needsLifetime(entry) ? ` expires ${validSeconds}` : "";
  // With `onlink` the gateway need not be inside the address's mask, which may be /32.
  return `${selector} via ${entry.via} dev ${entry.device} onlink${source}${lifetime}`;
}
