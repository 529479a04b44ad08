import type { ClusterIp } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { isTakenDown } from "../src/index.ts";
import { CONFIG, granting, VIP, VIP6, World } from "./world.ts";

const ROUTED: ClusterIp = { ...VIP, gateway: "10.0.0.1", routes: [{ to: "10.8.0.0/16", via: "10.0.0.2" }] };
const ROUTED6: ClusterIp = { ...VIP6, routes: [{ to: "fd08::/48", via: "fe80::1" }] };
const SECOND_US = 1_000_000;
const SLAVE = { role: "slave", generation: 2 } as const;

function configure(world: World, ...clusterIps: ClusterIp[]): World {
  world.config = { ...CONFIG, clusterIps };
  world.input({ kind: "config", config: world.config });
  return world;
}

function takeOver(world = configure(new World(), ROUTED, ROUTED6)): World {
  world.run(50_000);
  granting(world, SECOND_US);
  return world;
}

const states = (world: World) => world.report?.routes?.map(({ state }) => state);
const problems = (world: World) => world.report?.problems.map(({ code }) => code);
const changes = (world: World) => world.log.filter((step) => step.kind === "change-routes");

describe("the routes of a cluster address", () => {
  it("are added by the master after the address, and by no other node", () => {
    const world = configure(new World(), ROUTED, ROUTED6);
    granting(world, SECOND_US, { role: "slave", generation: 0 });
    expect([world.routing.size, states(world)]).toEqual([0, ["absent", "absent", "absent"]]);
    takeOver(world);
    expect([world.routing.size, states(world)]).toEqual([5, ["present", "present", "present"]]);
    const first = world.log.findIndex((step) => step.kind === "change-routes" && step.add.length > 0);
    expect(world.log.slice(0, first).map(({ kind }) => kind)).toContain("add-address");
  });

  it("cost a cluster without routes no step", () => {
    const world = takeOver(new World());
    granting(world, 10 * SECOND_US);
    expect([changes(world), world.report?.routes]).toEqual([[], undefined]);
  });

  it.each<[string, (world: World) => void]>([
    ["work", () => {}],
    ["hang", (world) => (world.routing.takesUs = 60 * SECOND_US)],
    ["are refused", (world) => (world.routing.refused = "route")],
    ["cannot be listed", (world) => world.broken.add("change-routes")],
  ])("change no other step of a takeover or its time if they %s", (_, fault) => {
    const timeline = (...clusterIps: ClusterIp[]) => {
      const world = new World();
      fault(world);
      configure(world, ...clusterIps).run(50_000);
      const kinds: string[][] = [];
      granting(world, 1);
      for (let slice = 0; slice < 100; slice += 1) {
        world.run(250);
        kinds.push(world.log.splice(0).flatMap(({ kind }) => (kind === "change-routes" ? [] : kind)));
      }
      expect(world.report).toMatchObject({ gate: "open", service: "ready", able: { ok: true } });
      return kinds;
    };
    expect(timeline(ROUTED, ROUTED6)).toEqual(timeline(VIP, VIP6));
  });

  it("are restored when another program deletes them", () => {
    const world = takeOver();
    world.routing.clear();
    granting(world, 1.2 * SECOND_US);
    expect(world.routing.size).toBe(5);
    expect(world.events.filter((name) => name === "repaired")).toHaveLength(3);
  });

  it("are refreshed within their lifetime if they are IPv6 routes of the main table", () => {
    const world = takeOver();
    world.log.length = 0;
    granting(world, 9 * SECOND_US);
    const refreshed = changes(world).flatMap(({ refresh }) => refresh);
    expect(refreshed).toMatchObject([{ to: "fd08::/48" }, { to: "fd08::/48" }]);
  });

  it.each<[string, (world: World) => void]>([
    ["a step-down", (world) => granting(world, 50_000, SLAVE)],
    ["the loss of the lease", (world) => world.run(SECOND_US)],
    [
      "a restart that no grant follows",
      (world) => {
        world.restart();
        world.run(1.1 * SECOND_US);
      },
    ],
    ["their removal from the configuration", (world) => granting(configure(world, VIP, VIP6), 50_000)],
    [
      "a restart with a configuration that has lost them",
      (world) => {
        world.config = CONFIG;
        world.restart();
        world.input({ kind: "changed", what: "routes" });
        granting(world, 200_000);
      },
    ],
  ])("are removed after %s", (_, happen) => {
    const world = takeOver();
    happen(world);
    expect([world.routing.size, world.violations]).toEqual([0, []]);
  });

  it("stay while the gate is open, and are gone before a stop is complete", () => {
    const world = takeOver();
    world.routing.takesUs = 300_000;
    world.log.length = 0;
    world.input({ kind: "stop" });
    expect(changes(world).flatMap(({ remove }) => remove)).toEqual([]);
    world.run(200_000);
    expect(isTakenDown(world.state, world.nowUs)).toBe(false);
    world.run(500_000);
    expect([isTakenDown(world.state, world.nowUs), world.routing.size]).toEqual([true, 0]);
  });

  it("are adopted by a restarted master", () => {
    const world = takeOver();
    world.log.length = 0;
    world.restart();
    world.run(100_000);
    granting(world, SECOND_US);
    expect(changes(world).flatMap(({ add, remove }) => [...add, ...remove])).toEqual([]);
    expect(states(world)).toEqual(["present", "present", "present"]);
  });

  it("follow a changed gateway, and the others are not touched", () => {
    const world = takeOver();
    world.log.length = 0;
    granting(configure(world, { ...ROUTED, gateway: "10.0.0.9" }, ROUTED6), 100_000);
    expect(changes(world)[0]).toMatchObject({ remove: [{ via: "10.0.0.1" }], add: [{ via: "10.0.0.9" }] });
  });

  it("are a problem while one is refused, which is retried with growing pauses", () => {
    const world = configure(new World(), ROUTED, ROUTED6);
    world.routing.refused = "10.8.0.0/16";
    granting(takeOver(world), 30 * SECOND_US);
    expect([states(world), problems(world)]).toEqual([["present", "absent", "present"], ["ROUTE_FAILED"]]);
    expect(changes(world).filter(({ add }) => add.length > 0).length).toBeLessThan(20);
    world.routing.refused = null;
    granting(world, 5 * SECOND_US);
    expect([world.routing.size, problems(world)]).toEqual([5, []]);
  });

  it("that could not be added are no problem after a step-down, and those that cannot be removed are", () => {
    const world = configure(new World(), ROUTED, ROUTED6);
    world.routing.refused = "10.8.0.0/16";
    takeOver(world).routing.refused = "fd08::/48";
    granting(world, 100_000, SLAVE);
    expect(world.report?.problems).toMatchObject([{ message: expect.stringContaining("fd08::/48") }]);
    expect(world.report?.cleanUnderTerm).toBe(1);
    world.input({ kind: "stop" });
    expect(isTakenDown(world.state, world.nowUs)).toBe(true);
  });
});
