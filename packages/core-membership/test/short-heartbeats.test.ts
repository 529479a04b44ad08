import { describe, expect, it } from "vitest";
import { stepMembership } from "../src/index.ts";
import { configOf, T, TICK, World } from "./world.ts";

/** A cluster at rest, in which all but the `behind` nodes have the same view. */
function atRest(hosts: number, behind: readonly number[] = []): World {
  const world = new World(
    Array.from({ length: hosts }, (_, index) => index + 1),
    [0],
    true,
  );
  for (const node of world.nodes) if (!behind.includes(node)) world.shareView.add(node);
  world.run(T);
  return world;
}

function shortReceivers(world: World, from: number): number[] {
  const { short = null } = world.effectsOf(from, "send").at(-1) ?? {};
  return short?.parts.map(({ hears }) => hears.node) ?? [];
}

describe("short heartbeats", () => {
  it("go to the peers that have the view, and list no third node that is heard on time", () => {
    const world = atRest(4, [3]);
    expect(shortReceivers(world, 1)).toEqual([2, 4]);
    expect(shortReceivers(world, 3)).toEqual([]);
    expect(world.effectsOf(1, "send").at(-1)?.short?.shared.hears).toEqual([]);
    for (const node of world.nodes) expect(world.states(node)).not.toMatch(/suspect|failed|one-way/);
  });

  it("list no entry for a ring that has long been silent", () => {
    const world = new World([1, 2, 3], [0, 1], true);
    for (const node of world.nodes) world.shareView.add(node);
    world.run(T);
    for (const from of [2, 3]) world.cut(from, 1, 1);
    const shared = () => world.effectsOf(1, "send").at(-1)?.short?.shared;
    world.run(T);
    expect(shared()?.hears).toMatchObject([2, 3].map((node) => ({ node, links: [{ ring: 1 }] })));
    world.run(3 * T);
    expect(shared()?.hears).toEqual([]);
    expect(shared()?.short?.rest.map(({ except }) => except)).toEqual([[], [2, 3]]);
  });

  it("are used with multicast only while all peers have the view", () => {
    const world = atRest(3, [3]);
    world.input(1, { kind: "configured", config: { ...configOf(1, world.nodes), isMulticast: true } });
    world.run(T / 2);
    expect(shortReceivers(world, 1)).toEqual([]);
    world.shareView.add(3);
    world.run(T / 2);
    expect(shortReceivers(world, 1)).toEqual([2, 3]);
  });

  it("end when a peer no longer asks for them", () => {
    const world = new World([1, 2, 3]);
    for (const node of world.nodes) world.shareView.add(node);
    const runWithEvaluators = (nodes: number[]) => {
      for (let elapsedUs = 0; elapsedUs < T; elapsedUs += 2 * TICK) {
        world.run(2 * TICK);
        for (const node of nodes) world.vote(node);
      }
    };
    runWithEvaluators([1, 2, 3]);
    expect(shortReceivers(world, 1)).toEqual([2, 3]);
    runWithEvaluators([1, 3]);
    expect(shortReceivers(world, 1)).toEqual([3]);
  });

  it("are not asked for once the evaluator has fallen silent", () => {
    const world = atRest(3);
    const { state } = world.host(2);
    const [effect] = stepMembership(state, { kind: "tick" }, world.nowUs + 0.4 * T).effects;
    expect(world.effectsOf(2, "send").at(-1)?.heartbeat.readsShort).toBe(true);
    expect(effect?.kind === "send" && effect.heartbeat).toMatchObject({ ballot: null });
    expect(effect).not.toHaveProperty("heartbeat.readsShort");
  });

  it("still show who hears a node that is silent here, and that nobody hears a dead one", () => {
    const world = atRest(4);
    world.cut(2, 1);
    world.kill(4);
    world.run(1.2 * T);
    const heardBy = world.host(1).state.peers.map(({ reason }) => reason.facts?.["heardBy"]);
    expect(heardBy).toEqual(["3", undefined, undefined]);
  });
});

describe("a batch of short voter states", () => {
  /** Node 1 of nine, with an empty batch. */
  function start() {
    const world = atRest(9);
    world.input(1, { kind: "tick" });
    world.nowUs += 1;
    world.host(1).effects.length = 0;
    const batches = () =>
      world
        .effectsOf(1, "publish-heard-short")
        .map(({ message }) => message.heard.map((each) => each.ballot.node));
    return { world, batches };
  }

  it("is passed on when it has half of the followers", () => {
    const { world, batches } = start();
    for (const node of [2, 3, 4, 5, 6]) world.vote(node);
    expect(batches()).toEqual([[2, 3, 4, 5]]);
    expect(world.effectsOf(1, "publish-heard-short")[0]?.message.heard[0]?.echo).toBe("for 1");
  });

  it("is passed on at once with an urgent one", () => {
    const { world, batches } = start();
    world.vote(2);
    world.vote(3, true);
    expect(batches()).toEqual([[2, 3]]);
  });

  it("waits for a hundredth of the token at most", () => {
    const { world, batches } = start();
    world.vote(2);
    const { wakeAtUs } = stepMembership(world.host(1).state, { kind: "observes", observes: [] }, world.nowUs);
    expect(wakeAtUs - world.nowUs).toBe(T / 100);
    world.nowUs = wakeAtUs;
    world.input(1, { kind: "tick" });
    expect(batches()).toEqual([[2]]);
  });

  it("is not overtaken by a status or a whole voter state", () => {
    const { world } = start();
    world.vote(2);
    world.input(1, { kind: "configured", config: configOf(1, world.nodes) });
    world.vote(3);
    world.shareView.delete(4);
    world.vote(4);
    const kinds = world.host(1).effects.map(({ kind }) => kind);
    expect(kinds).toEqual(["publish-heard-short", "publish-peers", "publish-heard-short", "publish-heard"]);
  });
});
