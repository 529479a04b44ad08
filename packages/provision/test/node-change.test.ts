import type { ClusterConfig, NodeId } from "@quorate/contracts";
import { parseDocument, printDocument, readClusterConfig, setHostKeys } from "@quorate/corosync-conf";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { HostFacts } from "../src/plan/inspect/facts.ts";
import { type ChangeStep, clusterOf, type NodeChange, planChange } from "../src/index.ts";
import { withoutVotes } from "../src/plan/node-list.ts";
import { keyOf, runningHosts, stockHost, withUnprotected } from "./hosts.ts";

const OFF = { isThere: true, isActive: false, isEnabled: false };
const ON = { isThere: true, isActive: true, isEnabled: true };
const STATUS = runningHosts().get("a")?.status;
const FORGOTTEN: Partial<HostFacts> = { memory: { kind: "none", node: null, document: null, ref: null } };

function configOf(document: string): ClusterConfig {
  const read = readClusterConfig(document, "cluster.conf");
  if (read.ok) return read.config;
  throw new Error(JSON.stringify(read.diagnostics));
}

function must(holds: boolean, what: string): void {
  if (!holds) throw new Error(`it does not hold that ${what}`);
}

/**
 * A model of the hosts and the committed configuration. Views and masters follow from which hosts run, as in a real
 * cluster.
 */
class World {
  readonly hosts: Map<string, HostFacts>;
  #document: string;
  config: ClusterConfig;

  constructor(names?: readonly string[]) {
    this.hosts = runningHosts(names);
    this.#document = this.hosts.get("a")?.memory.document ?? "";
    this.config = configOf(this.#document);
    this.hosts.set("d", stockHost(4));
  }

  change(host: string, facts: Partial<HostFacts>): void {
    const before = this.hosts.get(host);
    if (before === undefined) throw new Error(`no host ${host}`);
    this.hosts.set(host, { ...before, ...facts });
    this.settle();
  }

  /** Only one node may be added or removed at a time, and a node in the view may not be removed. */
  commit(document: string): void {
    const before = this.config.nodes.map(({ id }) => id);
    this.#document = document;
    this.config = configOf(document);
    const after = this.config.nodes.map(({ id }) => id);
    const changed = [...before, ...after].filter((id) => !(before.includes(id) && after.includes(id)));
    must(changed.length === 1, `one change of the list at a time, not ${changed.length}`);
    must(!changed.some((id) => this.view().includes(id)), "nobody in the view leaves the list");
    this.settle();
  }

  /** Replaces the configuration without those restrictions. */
  recover(document: string): void {
    this.#document = document;
    this.config = configOf(document);
    this.settle();
  }

  view(): NodeId[] {
    const running = [...this.hosts.values()].filter(
      ({ units, keys, memory }) =>
        units["quorate"]?.isActive === true && keys === "keys" && memory.kind === "used",
    );
    // A node whose key differs from the one in the node list is rejected.
    return this.config.nodes.flatMap(({ id, keys = [] }) => {
      const host = running.find(({ nodeEnv }) => nodeEnv === id);
      return host?.hostKeys.some(({ node, key }) => node === id && keys.includes(key)) === true ? [id] : [];
    });
  }

  settle(): void {
    const view = this.view();
    const present = this.config.nodes.filter(({ id }) => view.includes(id));
    const votes = present.reduce((sum, node) => sum + node.votes, 0);
    // The change must never cost the cluster its address.
    must(votes >= this.config.quorumVotes, "there is a quorum throughout");
    for (const [host, facts] of this.hosts) {
      const node = facts.nodeEnv ?? 0;
      if (!view.includes(node)) {
        this.hosts.set(host, { ...facts, status: null });
        continue;
      }
      const status = { ...STATUS, node, leader: view[0], members: view };
      const ref = { term: 1, version: this.config.configVersion, digest: "a".repeat(64) };
      const memory = { ...facts.memory, document: this.#document, ref };
      this.hosts.set(host, { ...facts, memory, status: status as HostFacts["status"] });
    }
  }

  /** Splits a step into its atomic actions. It may be interrupted between any two. */
  actsOf(step: ChangeStep): (() => void)[] {
    const { host } = step;
    const set = (facts: Partial<HostFacts>) => () => this.change(host, facts);
    switch (step.kind) {
      case "install":
        return [set({ version: "0.1.0" })];
      case "key": {
        const key = keyOf(`${host} new`.replace(" ", "-"));
        return [set({ hostKeys: [{ node: step.node, key }] })];
      }
      case "accept":
        return [
          () => {
            const parsed = parseDocument(this.#document, "cluster.conf");
            if (parsed.ok) this.recover(printDocument(setHostKeys(parsed.document, step.node, [step.key])));
          },
        ];
      case "equip":
      case "revive": {
        const { node, document } = step;
        const state = step.kind === "equip" ? node : null;
        must(this.hosts.get(host)?.memory.kind !== "used", "a node that has run may have voted");
        return [
          set({ keys: "a part" }),
          set({ keys: "keys", clusterMark: "mark" }),
          set({ file: document, nodeEnv: node }),
          set(FORGOTTEN),
          set({ memory: { kind: "fresh", node: state, document, ref: null } }),
        ];
      }
      case "rekey":
        return [set({ keys: "keys" })];
      case "vote":
        return [() => this.recover(step.document)];
      case "list":
      case "unlist":
        return [() => this.commit(step.document)];
      case "start":
        must(
          this.config.nodes.some(({ id }) => id === this.hosts.get(host)?.nodeEnv),
          "who starts is in the list",
        );
        return [
          () => {
            const { memory, units } = this.hosts.get(host) ?? stockHost(0);
            this.change(host, { memory: { ...memory, kind: "used" }, units: { ...units, quorate: ON } });
          },
        ];
      case "await":
        must(this.view().includes(step.node), "who is waited for can come");
        return [];
      case "stop":
        return [() => this.change(host, { units: { ...this.hosts.get(host)?.units, quorate: OFF } })];
      case "clear":
        must(this.hosts.get(host)?.units["quorate"] === OFF, "nobody forgets while it runs");
        return [set(FORGOTTEN), set({ keys: null, clusterMark: null, nodeEnv: null, file: null })];
    }
  }
}

function die(world: World, host: string): void {
  world.change(host, { units: { quorate: { ...OFF, isEnabled: true } } });
  world.hosts.delete(host);
}

/**
 * Returns the change as a repeated command would request it. If the leaving node is no longer listed, its details are
 * unknown.
 */
function typedAgain(change: NodeChange, world: World): NodeChange {
  if (change.join === null || change.leave === null) return change;
  if (world.config.nodes.some(({ id }) => id === change.leave)) return change;
  must(world.hosts.get(change.join.name)?.clusterMark === "mark", "the newcomer shows that it has begun");
  return { join: { ...change.join, prio: null }, leave: null };
}

const ADD: NodeChange = { join: { name: "d", prio: null }, leave: null };
const CHANGES: [string, NodeChange, string | null, NodeId[]][] = [
  ["add a host", ADD, null, [1, 2, 3, 4]],
  ["remove a node", { join: null, leave: 2 }, null, [1, 3]],
  ["remove the master", { join: null, leave: 1 }, null, [2, 3]],
  ["remove a dead node", { join: null, leave: 3 }, "c", [1, 2]],
  ["replace a node", { join: { name: "d", prio: 99 }, leave: 2 }, null, [1, 3, 4]],
  ["replace a dead node", { join: { name: "d", prio: 98 }, leave: 3 }, "c", [1, 2, 4]],
];

describe("the steps of a change of nodes", () => {
  it.each(CHANGES)("%s, however often they are interrupted", async (_name, change, dead, nodes) => {
    await fc.assert(
      fc.property(fc.array(fc.nat({ max: 5 }), { maxLength: 12 }), (rounds) => {
        const world = new World();
        if (dead !== null) die(world, dead);
        for (const reach of [...rounds, ...new Array<number>(12).fill(9)]) {
          const { steps, findings } = planChange(typedAgain(change, world), world.hosts);
          if (steps === null) throw new Error(JSON.stringify(findings));
          const [step] = steps;
          if (step === undefined) break;
          for (const act of world.actsOf(step).slice(0, reach)) act();
        }
        expect(planChange(change, world.hosts).steps).toEqual([]);
        expect(world.view()).toEqual(nodes);
        expect(world.config.nodes.map(({ id }) => id)).toEqual(nodes);
        if (change.join?.prio) expect(world.config.nodes.at(-1)?.prio).toBe(change.join.prio);
        const left = change.leave === null || dead !== null ? undefined : ["a", "b", "c"][change.leave - 1];
        if (left !== undefined)
          expect(world.hosts.get(left)).toMatchObject({ keys: null, memory: { kind: "none" } });
      }),
      { numRuns: 10 },
    );
  });

  it("give a cluster's second node its vote once it has joined, however often they are interrupted", async () => {
    await fc.assert(
      fc.property(fc.array(fc.nat({ max: 5 }), { maxLength: 12 }), (rounds) => {
        const world = new World(["a"]);
        for (const reach of [...rounds, ...new Array<number>(12).fill(9)]) {
          const [step] = planChange(ADD, world.hosts).steps ?? [];
          if (step === undefined) break;
          for (const act of world.actsOf(step).slice(0, reach)) act();
        }
        expect(planChange(ADD, world.hosts).steps).toEqual([]);
        expect(world.config).toMatchObject({ quorumVotes: 2, nodes: [{ votes: 1 }, { votes: 1 }] });
      }),
      { numRuns: 10 },
    );
  });

  it("readmit a node that has lost its disk, without an initial state that could vote", () => {
    const world = new World();
    const { units } = world.hosts.get("b") ?? stockHost(0);
    world.change("b", {
      ...FORGOTTEN,
      keys: null,
      hostKeys: [],
      nodeEnv: null,
      units: { ...units, quorate: OFF },
    });
    const change: NodeChange = { join: { name: "b", prio: null }, leave: null };
    const kinds: string[] = [];
    for (;;) {
      const [step] = planChange(change, world.hosts).steps ?? [];
      if (step === undefined || kinds.length > 9) break;
      kinds.push(step.kind);
      for (const act of world.actsOf(step)) act();
    }
    expect(kinds).toEqual(["key", "accept", "revive", "start"]);
    expect(world.view()).toEqual([1, 2, 3]);
    expect(world.config.nodes[1]?.keys).toEqual([keyOf("b-new")]);
  });

  it("follow the newest node list if some hosts were inspected before it changed", () => {
    const world = new World();
    const before = new Map(world.hosts);
    for (let step = 0; step < 4; step += 1) {
      const [next] = planChange(ADD, world.hosts).steps ?? [];
      if (next !== undefined) for (const act of world.actsOf(next)) act();
    }
    const seen = new Map([...world.hosts, ["a", before.get("a") ?? stockHost(1)]]);
    expect(planChange(ADD, seen).steps?.map(({ kind }) => kind)).toEqual(["start", "await"]);
  });

  it("give a node its vote again that came back after the cluster was recovered without it", () => {
    const world = new World();
    const cluster = clusterOf(world.hosts);
    if ("isFatal" in cluster) throw new Error(cluster.what);
    world.recover(withoutVotes(cluster, [3]));
    const change: NodeChange = { join: { name: "c", prio: null }, leave: null };
    const { steps } = planChange(change, world.hosts);
    expect(steps?.map(({ kind }) => kind)).toEqual(["vote"]);
    for (const step of steps ?? []) if (step.kind === "vote") world.recover(step.document);
    expect(world.config.nodes.map(({ votes }) => votes)).toEqual([1, 1, 1]);
    expect(planChange(change, world.hosts).steps).toEqual([]);
  });

  it("take a node out of the rules of VMs, and are not planned while a VM may run only there", () => {
    const planWith = (hosts: string) => {
      const world = new World();
      const document = world.hosts.get("a")?.memory.document;
      world.recover(`${document}machines {\nvm {\nname: web\nhosts: ${hosts}\n}\n}\n`);
      return planChange({ join: null, leave: 2 }, world.hosts);
    };
    const { steps, findings } = planWith("2 3");
    expect(findings).toMatchObject([
      { isFatal: false, remedy: expect.stringContaining("witness") },
      { isFatal: false, what: expect.stringContaining("web") as string },
    ]);
    const rules = steps?.flatMap((step) =>
      step.kind === "unlist" ? configOf(step.document).machines?.rules : [],
    );
    expect(rules).toEqual([{ vm: "web", hosts: [3] }]);
    expect(() => planWith("2")).toThrow("web may run only on node 2");
  });

  it("start the node that the quorum lacks, and change nothing else without a quorum", () => {
    const hosts = runningHosts();
    for (const [name, facts] of hosts) {
      const status = facts.status === null ? null : { ...facts.status, leader: null, members: [1] };
      hosts.set(name, { ...facts, status });
    }
    const { units, ...facts } = hosts.get("c") ?? stockHost(3);
    hosts.set("c", { ...facts, status: null, units: { ...units, quorate: OFF } });
    hosts.delete("b");
    const start: NodeChange = { join: { name: "c", prio: null }, leave: null };
    expect(planChange(start, hosts).steps?.map(({ kind }) => kind)).toEqual(["start", "await"]);
    hosts.set("d", stockHost(4));
    expect(planChange(ADD, hosts)).toMatchObject({ steps: null, findings: [{ code: "NOT_QUORATE" }] });
  });

  it("does not suggest `recover` when no node that stays could be asked", () => {
    const hosts = runningHosts();
    const leave: NodeChange = { join: null, leave: 1 };
    hosts.delete("b");
    hosts.set("c", { ...(hosts.get("c") ?? stockHost(3)), status: null });
    const [finding] = planChange(leave, hosts).findings;
    expect(finding?.what).toMatch(/ssh does not reach node 2\b.*does not answer on node 3\b/);
    expect(finding?.remedy).not.toContain("recover");
  });

  it.each<[string, NodeChange, (world: World) => void]>([
    [
      "is a node of another cluster already",
      ADD,
      (world) =>
        world.change("d", {
          ...runningHosts().get("a"),
          keys: "others",
          clusterMark: "another",
          bootId: "d",
        }),
    ],
    [
      "runs corosync",
      ADD,
      (world) => world.change("d", { units: { ...world.hosts.get("d")?.units, corosync: ON } }),
    ],
    ["has no address in the network of 10.0.0.50", ADD, (world) => world.change("d", { interfaces: [] })],
    [
      "Without node 2 (10.0.0.2) there are 1 of 3 votes",
      { join: null, leave: 2 },
      (world) => die(world, "c"),
    ],
    [
      "node 2 (10.0.0.2) still runs, but ssh does not reach it",
      { join: null, leave: 2 },
      (world) => world.hosts.delete("b"),
    ],
  ])("are none if there is an obstacle: %s", (what, change, happen) => {
    const world = new World();
    happen(world);
    const { steps, findings } = planChange(change, world.hosts);
    expect(steps).toBeNull();
    expect(findings.filter(({ isFatal }) => isFatal).map((finding) => finding.what)).toContainEqual(
      expect.stringContaining(what),
    );
  });

  it("are none for a node with an unprotected VM, which would stay there", () => {
    const hosts = new Map([...runningHosts()].map(([host, facts]) => [host, withUnprotected(facts, 2)]));
    expect(planChange({ join: null, leave: 2 }, hosts).steps).toBeNull();
    expect(planChange({ join: null, leave: 3 }, hosts).steps).not.toBeNull();
  });
});
