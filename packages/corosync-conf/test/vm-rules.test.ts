import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { formatDiagnostic, readClusterConfig } from "../src/index.ts";
import { testCases } from "./refused.ts";
import { group, machines, machinesOf, read, vm } from "./vm-rules.ts";

test("every key is read", () => {
  const text = machines(
    "starts_per_node: 4\nready_after: 20000\nrebalance: automatic\nrebalance_threshold: 30\n",
    vm(
      "web",
      'after: db, "Home Server" db',
      "after_timeout: 60000",
      "probe: HTTPS://[fd00::5]:8443/up?a=b:c",
    ),
    vm("db", "probe: tcp://[FD00:0::6]:5432", "probe_grace: 90000", "probe_timeout: 5000", "max_restarts: 0"),
    vm("Home Server", "ready_after: 0", "on_failure: restart", "on_shutdown: stay-off"),
    vm('"Old Server"', "hosts: gamma,1 2", "prefer: 3 alpha", "failback: yes", "probe: agent"),
    vm("idle"),
    group("apart", "web2 web", "strict: no"),
    group("together", "db cache", "strict: no"),
    group("apart", "a b", "strict: yes"),
  );
  expect(warningsOf(text)).toEqual([]);
  const { rules, ...rest } = machinesOf(text);
  expect(rest).toMatchObject({
    startsPerNode: 4,
    readyAfterMs: 20_000,
    rebalance: { thresholdPercent: 30, cooldownMs: 600_000 },
    together: [],
    apart: [["a", "b"]],
    softTogether: [["cache", "db"]],
    softApart: [["web", "web2"]],
  });
  expect(rules).toStrictEqual([
    {
      vm: "web",
      after: ["db", "Home Server"],
      afterTimeoutMs: 60_000,
      probe: { kind: "http", url: "https://[fd00::5]:8443/up?a=b:c" },
    },
    {
      vm: "db",
      probe: { kind: "tcp", host: "fd00::6", port: 5432 },
      probeGraceMs: 90_000,
      probeTimeoutMs: 5000,
      maxRestarts: 0,
    },
    { vm: "Home Server", readyAfterMs: 0, onFailure: "restart", onShutdown: "stay-off" },
    { vm: "Old Server", probe: { kind: "agent" }, hosts: [1, 2, 3], prefer: [3, 1], failback: true },
  ]);
});

test("keys that say the default add no field", () => {
  const text = machines("ready_after: 0\nrebalance: off\nrebalance_threshold: 5\n", vm("idle"));
  expect(machinesOf(text)).toStrictEqual(machinesOf(machines()));
});

// The first line inside `machines` is line 19.
const PROBES = [
  ["tcp://db", "write a port"],
  ["tcp://db:0", "write a port"],
  ["http://db:65536/", "write a port"],
  ["tcp://db:22/x", "delete the path"],
  ["tcp://fd00::5:22", "in brackets"],
  ["http://10.0.5/", "the guest's IPv4 address"],
  ["http://010.0.0.5/", "the guest's IPv4 address"],
  ["http:///up", "the guest's IPv4 address"],
  ["tcp://[10.0.0.5]:22", "the guest's IPv4 address"],
  ["http://db/#top", "delete the #"],
  ["http://db/up # the front page", "move the comment"],
  ["http://db/a b", "percent-encode"],
  [`http://db/${"a".repeat(400)}`, "at most 400"],
  ["db:5432", "tcp://HOST:PORT"],
  ['"agent"', "write agent and nothing around it"],
] as const;

test.each(PROBES)("the probe %s is refused", (probe, remedy) => {
  expect(errorsOf(machines(vm("db", `probe: ${probe}`)))).toMatchObject([
    { line: 21, column: 8, remedy: expect.stringContaining(remedy) as string },
  ]);
});

test.each(["http://me:secret@db/", "http://me:secret/#x@db/", "me:secret@db:80"])(
  "a password is refused and not repeated: %s",
  (probe) => {
    const lines = errorsOf(machines(vm("db", `probe: ${probe}`))).map(formatDiagnostic);
    expect(lines).toHaveLength(1);
    expect(lines.join()).not.toContain("secret");
  },
);

describe("refused", () => {
  const refused = (name: string, parts: string[], ...expected: string[]) => ({
    name,
    text: machines(...parts),
    expected,
  });
  testCases([
    refused("no name", ["vm {\nhosts: 1\n}\n"], "f:19:1: the section machines.vm has no name"),
    refused("two names", [vm("a, b")], 'f:20:7: "name" is "a, b"'),
    refused("two sections", [vm("a"), vm('"a"')], "f:23:7: there is already a section for a, in line 19"),
    refused("an impossible name in after", [vm("a", "after: b/c")], 'f:21:8: "after" has "b/c"'),
    refused("an empty list", [vm("a", "after: ,", "hosts: ,")], 'f:21:8: "after"', 'f:22:8: "hosts"'),
    refused("after itself", [vm("a", "after: a")], "f:21:8: a cannot start after itself"),
    refused(
      "a cycle behind a VM that is not part of it",
      [vm("x", "after: b"), vm("b", "after: y c"), vm("c", "after: d"), vm("d", "after: b")],
      "f:25:8: the start order is a cycle: b after c after d after b;",
    ),
    refused("an unknown id", [vm("a", "hosts: 1 4")], 'f:21:8: "hosts" has "4", which is not a node'),
    refused("a misspelt node", [vm("a", "prefer: gama", "failback: yes")], 'f:21:9: "prefer" has "gama"'),
    refused("prefer outside hosts", [vm("a", "hosts: 1", "prefer: 1 2")], "f:22:9: a prefers node 2"),
    refused("failback without prefer", [vm("a", "failback: yes")], "f:21:11: a has failback"),
    refused("probe and ready_after", [vm("a", "probe: agent", "ready_after: 0")], "f:22:14: a has both"),
    refused(
      "apart, and together through a third VM",
      [group("together", "a b"), group("together", "b c", "strict: no"), group("apart", "a c")],
      "f:28:1: a and c must be kept apart",
    ),
    refused(
      "together without a common host",
      [group("together", "a b"), group("together", "b c"), vm("a", "hosts: 1 2"), vm("c", "hosts: 3")],
      "f:19:1: a (hosts 1, 2) and c (hosts 3) must run together",
    ),
    refused(
      "apart on too few hosts, one of them through its partner",
      [group("apart", "a b c"), group("together", "b d"), vm("a", "hosts: 1"), vm("d", "hosts: 1")],
      "f:19:1: a and b must be kept apart, but may run only on node 1;",
    ),
  ]);
});

test("soft groups need not fit the hosts", () => {
  const limits = [vm("a", "hosts: 1"), vm("b", "hosts: 1"), vm("c", "hosts: 2")];
  const groups = [group("apart", "a b x y", "strict: no"), group("together", "a c", "strict: no")];
  expect(warningsOf(machines(...limits, ...groups))).toEqual([]);
});

test("groups that released versions accept are only warned of", () => {
  const text = machines("maximum_per_node: 2\n", group("apart", "a b c d"), group("together", "x y z"));
  expect(warningsOf(text)).toMatchObject([{ line: 20 }, { line: 24 }]);
});

test("a key without the key that it belongs to is warned of", () => {
  expect(warningsOf(machines(vm("a", "probe_grace: 9000")))).toMatchObject([{ line: 21, column: 14 }]);
});

test("an apart group is refused exactly if no assignment of hosts exists", async () => {
  const hosts = fc.subarray([1, 2, 3], { minLength: 1 });
  const fits = ([first, ...rest]: number[][], taken: number[]): boolean =>
    first?.some((node) => !taken.includes(node) && fits(rest, [...taken, node])) ?? true;
  const property = fc.property(fc.array(hosts, { minLength: 2, maxLength: 4 }), (lists) => {
    const sections = lists.map((list, index) => vm(`v${index}`, `hosts: ${list.join(" ")}`));
    const text = machines(group("apart", lists.map((_, index) => `v${index}`).join(" ")), ...sections);
    expect(readClusterConfig(text, "f").ok).toBe(fits(lists, []));
  });
  await fc.assert(property, { seed: 58, numRuns: 200 });
});

test("a chain of 20,000 VMs is accepted, and refused in one short line once it is closed", () => {
  const chain = Array.from({ length: 20_000 }, (_, index) => vm(`v${index}`, `after: v${index + 1}`));
  expect(machinesOf(machines(chain.join(""))).rules).toHaveLength(20_000);
  const [only, ...others] = errorsOf(machines(chain.join(""), vm("v20000", "after: v0")));
  expect(others).toEqual([]);
  expect(only?.what).toMatch(/v0 after v1 .* 19989 more .* v20000 after v0$/);
});

function errorsOf(text: string) {
  const result = readClusterConfig(text, "f");
  return result.ok ? [] : result.diagnostics.filter(({ severity }) => severity === "error");
}

function warningsOf(text: string) {
  return read(text).warnings.filter(({ severity }) => severity === "warning");
}
