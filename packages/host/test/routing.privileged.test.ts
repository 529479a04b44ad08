import {
  type KernelRoute,
  MAIN_TABLE,
  type RoutingChanges,
  type RoutingEntry,
  routingEntryText,
} from "@quorate/contracts";
import { until } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { createFakeRouting, FakeRoutingTables } from "../src/routing/fake-routing.ts";
import { createRealRouting } from "../src/routing/real-routing.ts";
import { NO_ROUTING_CHANGES, type Routing } from "../src/routing/routing.ts";
import { pauseMs, VethPair } from "./namespaces.ts";

const TABLE = 1_900_000_001;
const FAMILIES = [
  {
    family: 4,
    own: "10.9.0.2",
    router: "10.9.0.1",
    address: "192.0.2.10",
    via: "192.0.2.1",
    to: "10.8.0.1/32",
  },
  { family: 6, own: "fd09::2", router: "fd09::1", address: "fd02::10", via: "fe80::1", to: "fd08::1/128" },
] as const;
type Family = (typeof FAMILIES)[number];

function routeOf({ family, address, via, to }: Family): KernelRoute {
  return {
    kind: "route",
    family,
    table: MAIN_TABLE,
    to,
    metric: 1_000_000,
    via,
    device: "net0",
    source: address,
  };
}

function gatewayOf(each: Family): RoutingEntry[] {
  const rule = { kind: "rule", family: each.family, from: each.address } as const;
  return [
    { ...routeOf(each), table: TABLE, to: "default", source: null },
    { ...rule, priority: 32_700, table: MAIN_TABLE },
    { ...rule, priority: 32_701, table: TABLE },
  ];
}

/** A host with both cluster addresses, and with its own addresses and default routes. */
interface World {
  readonly routing: Routing;
  pass(ms: number): Promise<void>;
  removeAddress(each: Family): void;
  /** Whether packets follow `routeOf(each)`. The real kernel still lists an expired route for a while. */
  isInUse(each: Family): boolean;
  end(): Promise<void>;
}

function fakeWorld(): World {
  let nowUs = 0;
  const addresses = new Set<string>(FAMILIES.flatMap(({ own, address }) => [own, address]));
  const tables = new FakeRoutingTables({ nowUs: () => nowUs, hasAddress: (text) => addresses.has(text) });
  tables.hostRoutes.add("default");
  return {
    routing: createFakeRouting(tables),
    pass: async (ms) => void (nowUs += ms * 1000),
    removeAddress: ({ address }) => addresses.delete(address),
    isInUse: ({ family }) => tables.entries.some((entry) => entry.family === family),
    end: async () => {},
  };
}

function realWorld(): World & { ip(each: Family, line: string): string } {
  const cable = new VethPair();
  const routing = createRealRouting(cable.context);
  const ip = ({ family }: Family, line: string) => cable.inHost("ip", `-${family}`, ...line.split(" "));
  for (const each of FAMILIES) {
    ip(each, `address add ${each.own}/${each.family === 4 ? 24 : "64 nodad"} dev net0`);
    ip(each, `address add ${each.address} dev net0${each.family === 4 ? "" : " nodad preferred_lft 0"}`);
    ip(each, `route add default via ${each.router}`);
  }
  return {
    routing,
    ip,
    pass: pauseMs,
    isInUse: (each) => ip(each, `route get ${each.to}`).includes(`via ${each.via} `),
    removeAddress: (each) => ip(each, `address del ${each.address}/${each.family === 4 ? 32 : 128} dev net0`),
    end: async () => {
      await routing.close();
      cable.remove();
    },
  };
}

function change({ routing }: World, changes: Partial<RoutingChanges>) {
  return routing.change({ ...NO_ROUTING_CHANGES, validSeconds: 30, ...changes });
}

describe.each([
  ["fake", fakeWorld],
  ["real", realWorld],
] as const)("the %s routing", (_name, makeWorld) => {
  let world: World;
  beforeEach(() => {
    world = makeWorld();
  });
  afterEach(() => world.end());

  test.each(FAMILIES)("adding and removing are idempotent in IPv$family", async (each) => {
    const all = [...gatewayOf(each), routeOf(each)];
    await change(world, { add: all });
    const added = await change(world, { add: all });
    expect([new Set(added.entries), added.refusals]).toEqual([new Set(all), {}]);
    await change(world, { remove: all });
    expect(await change(world, { remove: all })).toEqual({ entries: [], refusals: {} });
  });

  test.each(FAMILIES)(
    "one refused route does not keep the others from being added in IPv$family",
    async (each) => {
      const good = routeOf(each);
      const bad = [
        { ...good, to: "default" },
        { ...good, via: each.own },
        { ...good, source: each.router },
      ];
      const { entries, refusals } = await change(world, { add: [...bad, good] });
      expect([entries, Object.keys(refusals)]).toEqual([[good], bad.map(routingEntryText)]);
    },
  );

  test("an IPv4 route goes with its source address, and an IPv6 route only loses the source", async () => {
    const [v4, v6] = [routeOf(FAMILIES[0]), routeOf(FAMILIES[1])];
    await change(world, { add: [v4, v6] });
    for (const each of FAMILIES) world.removeAddress(each);
    expect((await change(world, {})).entries).toEqual([{ ...v6, source: null }]);
  });

  test("a refresh extends the lifetime of an IPv6 route", async () => {
    const route = routeOf(FAMILIES[1]);
    await change(world, { add: [route], validSeconds: 1 });
    expect((await change(world, { refresh: [route] })).refusals).toEqual({});
    await world.pass(1100);
    expect(world.isInUse(FAMILIES[1])).toBe(true);
  });
});

describe.each(FAMILIES)("the real kernel, in IPv$family,", (each) => {
  let world: ReturnType<typeof realWorld>;
  beforeEach(() => {
    world = realWorld();
  });
  afterEach(() => world.end());
  const far = each.family === 4 ? "198.51.100.7" : "fd77::7";
  const path = (target: string) => world.ip(each, `route get ${target}`);

  test("uses the gateway only from the cluster address, and only in place of the default route", async () => {
    await change(world, { add: gatewayOf(each) });
    expect(path(`${far} from ${each.address}`)).toContain(`via ${each.via} `);
    expect(path(`${each.router} from ${each.address}`)).not.toContain("via");
    expect(path(far)).toMatch(`via ${each.router} `);
    world.removeAddress(each);
    expect(path(far)).toMatch(`via ${each.router} `);
    expect(path(`${far} from ${each.own}`)).toContain(`via ${each.router} `);
  });

  test("gives a route's connections the cluster address, until a lifetime ends that nobody renews", async () => {
    await change(world, { add: [routeOf(each)], validSeconds: 1 });
    expect(path(each.to)).toMatch(new RegExp(`via ${each.via} .*src ${each.address} `));
    world.ip(each, `address change ${each.address} dev net0 valid_lft 1 preferred_lft 0`);
    await until(
      "the host's own route is used again",
      () => path(each.to).includes(`via ${each.router} `) && path(each.to).includes(`src ${each.own} `),
    );
  });

  test("keeps the host's own routes and rules, however much they resemble Quorate's", async () => {
    const route = routeOf(each);
    world.ip(each, `route add ${route.to} via ${each.router} metric ${route.metric}`);
    world.ip(each, `rule add priority 32701 from ${each.address} iif lo table ${TABLE}`);
    const listing = () => world.ip(each, "rule show") + world.ip(each, "route show");
    const before = listing();
    const all = [...gatewayOf(each), route];
    expect(Object.keys((await change(world, { add: all })).refusals)).toEqual([routingEntryText(route)]);
    await change(world, { remove: all });
    await change(world, { remove: all });
    expect(listing()).toBe(before);
  });
});
