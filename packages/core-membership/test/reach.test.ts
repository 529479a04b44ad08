import { describe, expect, it } from "vitest";
import { configOf, PROBES, T, World } from "./world.ts";

/**
 * `way` is ring 0 or probes on the interface of the cluster address. Another ring keeps the hosts joined whatever
 * happens there.
 */
function settled(way: number, isShort: boolean, silent: readonly number[] = [], nodes = [1, 2, 3]): World {
  const world = new World(nodes, way === PROBES ? [0] : [0, 1], true);
  const device = "vmbr0";
  for (const node of world.nodes) {
    if (isShort) world.shareView.add(node);
    const observed = way === PROBES ? { device, address: `fe80::${node}` } : { device, ring: way };
    if (!silent.includes(node)) world.input(node, { kind: "observes", observes: [observed] });
  }
  world.run(3 * T);
  return world;
}

function networkOf(world: World, node: number) {
  const [network] = world.lastPeers(node).networks ?? [];
  if (network === undefined) throw new Error("no network");
  return network;
}

describe.each([
  { by: "the ring there", way: 0, isShort: false },
  { by: "probes", way: PROBES, isShort: false },
  { by: "the ring there and short heartbeats", way: 0, isShort: true },
  { by: "probes and short heartbeats", way: PROBES, isShort: true },
])("reach on the network of the cluster address, by $by", ({ way, isShort }) => {
  const cutPort = (world: World, node: number, ways: readonly ("in" | "out")[]) => {
    for (const other of world.nodes) {
      if (ways.includes("out")) world.cut(node, other, way);
      if (ways.includes("in")) world.cut(other, node, way);
    }
  };

  it("is known to every node", () => {
    const world = settled(way, isShort);
    for (const node of world.nodes)
      expect(networkOf(world, node)).toEqual({
        device: "vmbr0",
        addresses: ["10.0.0.100"],
        ring: way === PROBES ? null : way,
        sides: [[1, 2, 3]],
        unknown: [],
      });
    expect(world.effectsOf(1, "reach-changed")).toEqual([]);
  });

  it("detects that one host of twelve is cut off", () => {
    const others = [1, 2, 3, 4, 5, 6, 8, 9, 10, 11, 12];
    const world = settled(way, isShort, [], others.toSpliced(6, 0, 7));
    cutPort(world, 7, ["in"]);
    world.run(1.5 * T);
    for (const node of world.nodes) expect(networkOf(world, node).sides).toEqual([others, [7]]);
  });

  it.each([{ ways: ["in", "out"] }, { ways: ["in"] }, { ways: ["out"] }] as const)(
    "parts a host whose port is silent ($ways) from the others within 1.5 T, and heals at once",
    ({ ways }) => {
      const world = settled(way, isShort);
      cutPort(world, 2, ways);
      world.run(0.8 * T);
      expect(networkOf(world, 1).sides).toEqual([[1, 2, 3]]);
      world.run(0.7 * T);
      for (const node of world.nodes) {
        expect(networkOf(world, node).sides).toEqual([[1, 3], [2]]);
        expect(world.states(node)).not.toMatch(/suspect|failed|one-way/);
      }
      expect(world.effectsOf(1, "reach-changed")).toMatchObject([{ old: null, new: "1 3 | 2" }]);
      world.heal();
      world.run(0.6 * T);
      expect(networkOf(world, 2).sides).toEqual([[1, 2, 3]]);
    },
  );

  it("never takes two hosts for a group while the hosts notice a dead switch one after the other", () => {
    const world = settled(way, isShort);
    for (const node of world.nodes) cutPort(world, node, ["in", "out"]);
    world.run(4 * T);
    for (const node of world.nodes)
      expect(world.effectsOf(node, "reach-changed").map((effect) => effect.new)).toEqual(["1 | 2 | 3"]);
  });

  it("leaves out hosts that are gone", () => {
    const world = settled(way, isShort);
    world.kill(3);
    world.run(3 * T);
    expect(networkOf(world, 1).sides).toEqual([[1, 2]]);
    expect(world.effectsOf(1, "reach-changed")).toEqual([]);
  });

  it("is unknown, and never unreachable, for a host that does not report it", () => {
    const world = settled(way, isShort, [3]);
    cutPort(world, 3, ["in", "out"]);
    world.run(3 * T);
    expect(networkOf(world, 1)).toMatchObject({ sides: [[1, 2]], unknown: [3] });
    expect(networkOf(world, 3)).toMatchObject({ sides: [], unknown: [1, 2, 3] });
  });

  it("connects two hosts that do not hear each other through a third", () => {
    const world = settled(way, isShort);
    world.cut(1, 2, way);
    world.run(3 * T);
    expect(networkOf(world, 1).sides).toEqual([[1, 2, 3]]);
  });
});

describe("reach on a bridge of VMs", () => {
  const world = (isCut: boolean) => {
    const device = "vmbr1";
    const made = new World([1, 2, 3], [0], true);
    for (const node of made.nodes) {
      const config = { ...configOf(node, made.nodes), networks: [{ device, addresses: [] }] };
      made.input(node, { kind: "configured", config });
      made.input(node, { kind: "observes", observes: [{ device, address: `fe80::${node}` }] });
      if (isCut) for (const other of made.nodes) made.cut(node, other, PROBES);
    }
    made.run(4 * T);
    return made;
  };

  it("is reported only once two hosts have reached each other, because a host-local bridge is not a fault", () => {
    const apart = world(true);
    expect(networkOf(apart, 1)).toMatchObject({ sides: [], unknown: [1, 2, 3] });
    expect(apart.effectsOf(1, "reach-changed")).toEqual([]);
    apart.heal();
    apart.run(2 * T);
    expect(networkOf(apart, 1).sides).toEqual([[1, 2, 3]]);
  });

  it("is reported when no host reaches another any more", () => {
    const joined = world(false);
    expect(networkOf(joined, 1).sides).toEqual([[1, 2, 3]]);
    for (const node of joined.nodes) for (const other of joined.nodes) joined.cut(node, other, PROBES);
    joined.run(3 * T);
    expect(networkOf(joined, 1).sides).toEqual([[1], [2], [3]]);
  });
});

describe("hosts that listen at the same address", () => {
  const NAT = "192.168.122.1";
  const run = (clusterAddresses: string[], addressesOf: (node: number) => string[]) => {
    const world = new World([1, 2, 3, 4], [0], true);
    for (const node of world.nodes) {
      const observes = addressesOf(node).map((address, index) => ({ device: `virbr${index}`, address }));
      const networks = observes.map(({ device }) => ({ device, addresses: clusterAddresses }));
      world.input(node, { kind: "configured", config: { ...configOf(node, world.nodes), networks } });
      world.input(node, { kind: "observes", observes });
    }
    world.run(4 * T);
    return world;
  };

  it.each([
    ["on a NAT network", () => [NAT]],
    [
      "on two NAT networks, in either order",
      (node: number) => (node === 1 ? [NAT, "10.0.9.1"] : ["10.0.9.1", NAT]),
    ],
  ])("send no probes %s", (_, addressesOf) => {
    const world = run([], addressesOf);
    for (const node of world.nodes) expect(world.effectsOf(node, "probe")).toEqual([]);
  });

  it("are unknown on the network of the cluster address, and not separated", () => {
    const world = run(["10.0.0.100"], (node) => [node < 3 ? `fe80::${node}` : "fe80::99"]);
    expect(networkOf(world, 1)).toMatchObject({ sides: [[1, 2]], unknown: [3, 4] });
    expect(networkOf(world, 3)).toMatchObject({ sides: [], unknown: [1, 2, 3, 4] });
    expect(world.effectsOf(1, "probe").at(-1)?.addresses).toEqual(["fe80::2"]);
    for (const node of world.nodes) expect(world.effectsOf(node, "reach-changed")).toEqual([]);
  });
});

it("a host that has withdrawn hears nobody on ring 1, until it hears a peer on ring 0", () => {
  const world = settled(0, false);
  for (const other of [2, 3]) world.cut(other, 1);
  world.run(2 * T);
  expect(world.seen(1, 2).state).toBe("joined");
  world.input(1, { kind: "withdraw" });
  world.run(3 * T);
  expect([world.seen(1, 2).state, world.seen(2, 1).state]).toEqual(["failed", "one-way"]);
  world.heal();
  world.cut(3, 1);
  world.run(T);
  expect([world.seen(1, 2).state, world.seen(1, 3).state]).toEqual(["joined", "joined"]);
});
