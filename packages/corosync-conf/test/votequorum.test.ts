import { votersOf } from "@quorate/contracts";
import { describe, expect, test } from "vitest";
import { readClusterConfig, renderCheck } from "../src/index.ts";

function nodelist(votes: readonly number[]): string {
  const nodes = votes.map(
    (each, index) =>
      `node {\nnodeid: ${index + 1}\nring0_addr: 192.0.2.${index + 1}\nquorum_votes: ${each}\n}\n`,
  );
  return `nodelist {\n${nodes.join("")}}\n`;
}

function devices(...nodes: number[]): string {
  const each = (node: number) => `device {\nnode: ${node}\nagent: fence_ipmilan\nip: 198.51.100.${node}\n}\n`;
  return `fencing {\n${nodes.map(each).join("")}}\n`;
}

function read(quorum: string, votes: readonly number[], rest = "") {
  const result = readClusterConfig(`quorum {\n${quorum}\n}\n${nodelist(votes)}${rest}`, "f");
  const { text: report, exitCode } = renderCheck("f", result);
  if (!result.ok) throw new Error(report);
  return { config: result.config, report, exitCode };
}

describe("two_node", () => {
  test("with a power device for each of two hosts either goes on without the other", () => {
    const { config, report, exitCode } = read("two_node: 1", [1, 1], devices(1, 2));
    expect(config.twoNode).toEqual({ headStartMs: 5000 });
    // No warning remains, not even the one about power devices without a `machines` section.
    expect([exitCode, report]).toEqual([0, expect.not.stringMatching(/warning|dangerous/)]);
  });

  test.each([
    { what: "no device", quorum: "two_node: 1", votes: [1, 1], rest: "", message: "nodes 1 and 2 have none" },
    {
      what: "one device",
      quorum: "two_node: 1",
      votes: [1, 1],
      rest: devices(1),
      message: "node 2 has none",
    },
    {
      what: "uneven votes",
      quorum: "two_node: 1",
      votes: [2, 1],
      rest: devices(1, 2),
      message: "equal votes",
    },
  ])(
    "with $what a node refuses to start, and the remedies are listed",
    ({ quorum, votes, rest, message }) => {
      const { config, report, exitCode } = read(quorum, votes, rest);
      expect(config.twoNode).toBeUndefined();
      expect([exitCode, report]).toEqual([
        78,
        expect.stringMatching(new RegExp(`^f:2:11: dangerous: .*${message}`, "m")),
      ]);
      if (rest === "") expect(report).toMatch(/fencing.device .*quorate witness/);
    },
  );

  test("it has no effect while a node has no vote, as after quorate recover", () => {
    const { config, report, exitCode } = read("two_node: 1", [1, 0], devices(1, 2));
    expect([exitCode, config.twoNode]).toEqual([0, undefined]);
    expect(report).toMatch(/f:2:11: warning: .*two_node.*node 2\b/);
  });

  test("a host that has booted waits for the other one, whatever the file says", () => {
    const { report, exitCode } = read("two_node: 1\nwait_for_all: 0", [1, 1], devices(1, 2));
    expect([exitCode, report]).toEqual([0, expect.stringMatching(/f:3:15: warning: .*wait_for_all/)]);
    expect(read("two_node: 1\nwait_for_all: 1", [1, 1], devices(1, 2)).report).not.toContain("wait_for_all");
  });

  test("a tie breaker takes precedence, as in corosync", () => {
    const { config, report } = read("two_node: 1\nauto_tie_breaker: 1", [1, 1], devices(1, 2));
    expect([config.twoNode, config.tieBreaker]).toEqual([undefined, 1]);
    expect(report).toMatch(/f:2:11: warning: .*two_node.*auto_tie_breaker/);
  });
});

describe("auto_tie_breaker", () => {
  test.each([
    { line: "", votes: [1, 1, 1, 1], breaker: 1, total: 5 },
    { line: "auto_tie_breaker_node: highest", votes: [1, 1, 1, 1], breaker: 4, total: 5 },
    { line: "auto_tie_breaker_node: 3", votes: [1, 1], breaker: null, total: null },
    { line: "auto_tie_breaker_node: 2 1", votes: [1, 1], breaker: 2, total: 3 },
    { line: "expected_votes: 6", votes: [1, 1, 1, 1], breaker: 1, total: 7 },
    { line: "", votes: [1, 1, 1], breaker: undefined, total: 3 },
  ])("$line with votes $votes", ({ line, votes, breaker, total }) => {
    const quorum = `auto_tie_breaker: 1\n${line}`;
    if (breaker === null) {
      expect(() => read(quorum, votes)).toThrow(/f:3:24: .*node 3\b/);
      return;
    }
    const { config } = read(quorum, votes);
    expect([config.tieBreaker, config.totalVotes]).toEqual([breaker, total]);
    const sum = votersOf(config).nodes.reduce((all, node) => all + node.votes, 0);
    expect(sum).toBe(votes.length + (breaker === undefined ? 0 : 1));
  });

  test("a diagnostic explains its effect and its limits", () => {
    expect(read("auto_tie_breaker: 1", [1, 1]).report).toMatch(
      /f:2:19: warning: .*auto_tie_breaker.*node 1\b.*node 1 fails/,
    );
    expect(read("auto_tie_breaker: 1", [1, 1, 1, 1]).report).toMatch(
      /f:2:19: note: .*auto_tie_breaker.*node 1\b/,
    );
  });

  test("any two quorums share a node, also where one is counted by a version that knows no tie breaker", () => {
    const { config } = read("auto_tie_breaker: 1", [1, 1, 1, 1]);
    const sets = Array.from({ length: 16 }, (_, bits) =>
      config.nodes.filter((_node, at) => (bits >> at) & 1),
    );
    const isQuorum = (nodes: typeof config.nodes) =>
      nodes.reduce((sum, { votes }) => sum + votes, 0) >= config.quorumVotes;
    const quorums = sets.filter(isQuorum);
    const older = sets.filter((nodes) => nodes.length >= 3);
    // The half with node 1 is a quorum, and the other half is not.
    expect(quorums.filter((nodes) => nodes.length === 2)).toHaveLength(3);
    for (const one of quorums)
      for (const other of [...quorums, ...older]) expect(one.some((node) => other.includes(node))).toBe(true);
  });
});
