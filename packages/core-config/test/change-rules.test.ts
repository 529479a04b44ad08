import type { ClusterConfig } from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { objectionToChange } from "../src/index.ts";
import { configOf, quorumMessage, refOf } from "./model-config.ts";

function node(id: number, part: Partial<ClusterConfig["nodes"][number]> = {}) {
  return { id, prio: 100 - id, votes: 1, addresses: [`10.0.0.${id}`], replication: true, ...part };
}

const before = configOf({ nodes: [node(1), node(2), node(3)] });
const members = [1, 2, 3].map((id) => ({ node: id, bootId: null }));
const view = { term: 1, number: 4, members };
const ref = refOf(1, "x");

function objection(after: ClusterConfig, part: Parameters<typeof quorumMessage>[0] = { stored: ref, view }) {
  return objectionToChange(before, after, quorumMessage(part), []);
}

describe("the rules for changing a running cluster", () => {
  it("allow any change of priorities, names, services and cluster addresses", () => {
    expect(
      objection({ ...before, nodes: [node(1, { prio: 1 }), node(2), node(3, { prio: 500 })] }),
    ).toBeNull();
    expect(objection({ ...before, nodes: [node(1, { name: "berlin" }), node(2), node(3)] })).toBeNull();
    expect(objection({ ...before, ihttpdPorts: [80] })).toBeNull();
    const address = { address: "10.0.0.100", family: 4 as const, device: "eth0", prefixLength: 24 };
    expect(objection({ ...before, clusterIps: [address] })).toBeNull();
  });

  it("allow changes of nodes, votes and the token one at a time", () => {
    expect(objection(configOf({ nodes: [node(1), node(2), node(3), node(4)] }))).toBeNull();
    expect(objection({ ...before, totalVotes: 5 })).toBeNull();
    expect(objection({ ...before, tokenMs: 300 })).toBeNull();
    const twoNodes = configOf({ nodes: [node(1), node(2), node(3), node(4), node(5)] });
    expect(objection(twoNodes)).toMatchObject({
      code: "CONFIG_INVALID",
      message: expect.stringContaining("changes 2") as string,
    });
    const twoVotes = configOf({ nodes: [node(1, { votes: 2 }), node(2), node(3, { votes: 2 })] });
    expect(objection(twoVotes)?.code).toBe("CONFIG_INVALID");
    expect(
      objection(configOf({ nodes: [node(1, { votes: 2 }), node(2), node(3)], tokenMs: 300 }))?.code,
    ).toBe("CONFIG_INVALID");
  });

  it("allow removing or readdressing a node only when it is out of the view and fenced", () => {
    const without = configOf({ nodes: [node(1), node(2)] });
    expect(objection(without)).toMatchObject({
      code: "UNSAFE",
      hint: expect.stringContaining("node 3") as string,
    });
    const out = { term: 1, number: 5, members: members.slice(0, 2) };
    const pending = [{ node: 3, verdict: "pending" as const, atUs: null }];
    expect(objection(without, { stored: ref, view: out, fences: pending })?.code).toBe("UNSAFE");
    const fenced = [{ node: 3, verdict: "yes" as const, atUs: 1 }];
    expect(objection(without, { stored: ref, view: out, fences: fenced })).toBeNull();
    const moved = configOf({ nodes: [node(1), node(2), node(3, { addresses: ["10.0.0.33"] })] });
    expect(objection(moved)?.code).toBe("UNSAFE");
    expect(objection(moved, { stored: ref, view: out, fences: fenced })).toBeNull();
    const secondRing = configOf({
      nodes: [node(1), node(2), node(3, { addresses: ["10.0.0.3", "10.1.0.3"] })],
    });
    expect(objection(secondRing)).toBeNull();
  });

  it("refuse a change that would cut off the nodes that have it from those that do not", () => {
    const ring = { ring: 0, mcastport: 5405, ttl: 1 };
    expect(objection({ ...before, clusterName: "Other" })?.code).toBe("CONFIG_INVALID");
    expect(objection({ ...before, transport: "udp" })?.code).toBe("UNSAFE");
    expect(objection({ ...before, routePort: 1234 })?.code).toBe("UNSAFE");
    expect(objection({ ...before, rings: [{ ...ring, mcastport: 5406 }] })?.code).toBe("UNSAFE");
    expect(objection({ ...before, rings: [ring, { ring: 1, mcastport: 5407, ttl: 1 }] })).toBeNull();
  });

  it("allow adding the section machines only while every host is a member", () => {
    const managing = { ...before, machines: {} as NonNullable<ClusterConfig["machines"]> };
    const fences = [{ node: 3, verdict: "yes" as const, atUs: 1 }];
    const away = { stored: ref, view: { ...view, members: members.slice(0, 2) }, fences };
    expect(objection(managing)).toBeNull();
    expect(objection(managing, away)).toMatchObject({
      code: "UNSAFE",
      message: mentioning("machines", "node 3"),
      hint: mentioning("quorate node remove 3"),
    });
    const without = configOf({ nodes: [node(1), node(2)] });
    const changeWhileAway = (from: ClusterConfig, to: ClusterConfig) =>
      objectionToChange(from, to, quorumMessage(away), []);
    expect(changeWhileAway(before, without)).toBeNull();
    expect(changeWhileAway(without, { ...without, machines: managing.machines })).toBeNull();
    expect(changeWhileAway(managing, { ...managing, ihttpdPorts: [80] })).toBeNull();
  });

  describe("with two rings", () => {
    const onBoth = (id: number, second = `10.1.0.${id}`) => node(id, { addresses: [`10.0.0.${id}`, second] });
    const rings = [0, 1].map((ring) => ({ ring, mcastport: 5405, ttl: 1 }));
    const two = configOf({ rings, nodes: [onBoth(1), onBoth(2), onBoth(3)] });
    const objectionWith = (after: ClusterConfig, joinedOnRing0: number[], inView = members) =>
      objectionToChange(
        two,
        after,
        quorumMessage({ node: 1, stored: ref, view: { ...view, members: inView } }),
        joinedOnRing0,
      );

    it.each<[string, ClusterConfig]>([
      ["removing ring 1", before],
      ["taking a member off ring 1", { ...two, nodes: [onBoth(1), node(2), onBoth(3)] }],
      ["another address on ring 1", { ...two, nodes: [onBoth(1), onBoth(2, "10.1.0.22"), onBoth(3)] }],
      ["another port on ring 1", { ...two, rings: rings.with(1, { ring: 1, mcastport: 5406, ttl: 1 }) }],
    ])("allow %s only while ring 0 reaches every member", (_, after) => {
      expect(objectionWith(after, [2, 3])).toBeNull();
      expect(objectionWith(after, [2])).toMatchObject({
        code: "UNSAFE",
        message: mentioning("Ring 1", "node 3"),
      });
      expect(objectionWith(after, [2], members.slice(0, 2))).toBeNull();
    });

    it("allow other changes while ring 0 is down", () => {
      expect(objectionWith({ ...two, tokenMs: 3000 }, [])).toBeNull();
    });

    it("refuse to remove ring 0", () => {
      const nodes = [1, 2, 3].map((id) => node(id, { addresses: [`10.1.0.${id}`] }));
      expect(objectionWith({ ...before, nodes }, [2, 3])?.code).toBe("UNSAFE");
    });
  });

  it("refuse a configuration with which a node would not start", () => {
    const entry = {
      key: "quorum.two_node",
      line: 3,
      column: 2,
      dangerous: true,
      message: "two_node is not honoured.",
      hint: "Add a voter.",
    };
    expect(objection({ ...before, notHonoured: [entry] })).toMatchObject({
      code: "CONFIG_INVALID",
      hint: entry.hint,
    });
    expect(objection({ ...before, notHonoured: [{ ...entry, dangerous: false }] })).toBeNull();
  });
});
