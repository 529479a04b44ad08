import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  addGroup,
  CONFIG_REFERENCE,
  type KeyChanges,
  removeGroup,
  removeNode,
  removeVmRules,
  renameVmInRules,
  setMachinesKeys,
  setVmRules,
  valueForFile,
  withMissingSettings,
} from "../src/index.ts";
import { group, machines, machinesOf, read, vm } from "./vm-rules.ts";

const documentOf = (...parts: string[]) => read(machines(...parts)).document;

describe("the rules of a VM", () => {
  test("are edited in place, with comments and line endings kept", () => {
    const crlf = (text: string) => text.replaceAll("\n", "\r\n");
    const before = machines("# web\n", vm("web", "# first", "after: db", "failback: off", "max_restarts: 1"));
    const changes = { after: "db cache", failback: "no", max_restarts: null, probe: "agent", hosts: "1" };
    const lines = ["# first", "after: db cache", "failback: off", "probe: agent", "hosts: 1"];
    expect(setVmRules(read(crlf(before)).document, "web", changes).text).toBe(
      crlf(machines("# web\n", vm("web", ...lines))),
    );
  });

  test("lose their section with the last rule, unless it has a comment or an unknown key", () => {
    const emptied = (...lines: string[]) =>
      setVmRules(documentOf(vm("a", "hosts: 1", ...lines)), "a", { hosts: null }).text;
    expect(emptied()).toBe(machines());
    expect(emptied("# why")).toBe(machines(vm("a", "# why")));
    expect(emptied("colour: red")).toBe(machines(vm("a", "colour: red")));
    expect(removeVmRules(documentOf(vm('"a b"', "# why"), vm("a")), "a b").text).toBe(machines(vm("a")));
  });

  test("end as the last change says, can be repeated, and leave no trace when they are removed", async () => {
    const maybe = (...values: string[]) => fc.constantFrom(null, ...values);
    const changes = fc.record(
      { after: maybe("x", '"y z"'), max_restarts: maybe("1", "2"), on_shutdown: maybe("stay-off") },
      { requiredKeys: [], noNullPrototype: true },
    );
    const edits = fc.array(fc.tuple(fc.constantFrom("a", "a b"), changes), { maxLength: 6 });
    const property = fc.property(edits, (steps) => {
      const start = documentOf("# rules\n");
      let document = start;
      const last: Record<string, KeyChanges> = {};
      for (const [name, each] of steps) {
        document = setVmRules(document, name, each);
        expect(setVmRules(document, name, each)).toBe(document);
        last[name] = { ...last[name], ...each };
      }
      const atOnce = Object.entries(last).reduce((now, [name, all]) => setVmRules(now, name, all), start);
      expect(new Set(machinesOf(document.text).rules)).toEqual(new Set(machinesOf(atOnce.text).rules));
      for (const name of Object.keys(last))
        document = setVmRules(document, name, { after: null, max_restarts: null, on_shutdown: null });
      expect(document.text).toBe(start.text);
    });
    await fc.assert(property, { seed: 58, numRuns: 150 });
  });

  test("follow a new name, also where the whole list of a group is quoted", () => {
    const before = documentOf(vm("db", "hosts: 1"), vm("web", "after: db db2"), group("apart", '"db web"'));
    expect(renameVmInRules(before, "db", "Main DB").text).toBe(
      machines(vm("Main DB", "hosts: 1"), vm("web", 'after: "Main DB" db2'), group("apart", '"Main DB" web')),
    );
  });
});

test("a key of machines is set where it stands, even in a second section", () => {
  const text = `${machines("ready_after: 5000\n")}machines {\nrebalance: off\n}\n`;
  const edited = setMachinesKeys(read(text).document, {
    ready_after: "9000",
    rebalance: null,
    starts_per_node: "2",
  });
  expect(edited.text).toBe(`${machines("ready_after: 9000\n")}machines {\nstarts_per_node: 2\n}\n`);
});

test("a group is known by its members, in any order", () => {
  const start = documentOf(group("apart", "b, a"), group("apart", "a b c"));
  const pair = { placement: "apart" as const, members: ["a", "b"] };
  expect(addGroup(start, { ...pair, isStrict: true })).toBe(start);
  const soft = addGroup(start, { ...pair, isStrict: false });
  expect(machinesOf(soft.text)).toMatchObject({ softApart: [["a", "b"]], apart: [["a", "b", "c"]] });
  expect(addGroup(soft, { ...pair, isStrict: true }).text).toBe(start.text);
  expect(removeGroup(soft, ["a", "b"]).text).toBe(machines(group("apart", "a b c")));
  expect(removeGroup(start, ["a", "c"])).toBe(start);
});

describe("a node that is removed", () => {
  test("leaves hosts and prefer, by its id or its name", () => {
    const before = documentOf(
      vm("a", "hosts: alpha beta 3", "prefer: 2", "failback: yes"),
      vm("b", "prefer: 3 beta 1", "failback: yes"),
      vm("c", "prefer: beta"),
    );
    expect(machinesOf(removeNode(before, 2).text).rules).toEqual([
      { vm: "a", hosts: [1, 3] },
      { vm: "b", prefer: [3, 1], failback: true },
    ]);
  });

  test("must not be the only host of a VM", () => {
    expect(() => removeNode(documentOf(vm("a", "hosts: beta 2")), 2)).toThrow("a may run only on node 2");
  });
});

test("a backup adds the sections that are missing, and on other hosts none of their hosts", () => {
  const saved = documentOf(vm("a", "after: b", "hosts: 1"), vm("b", "max_restarts: 1"), vm("c", "prefer: 2"));
  const running = documentOf(vm("b", "max_restarts: 2"));
  const same = withMissingSettings(running, saved, true);
  expect(machinesOf(same.document.text).rules).toEqual([
    { vm: "b", maxRestarts: 2 },
    { vm: "a", after: ["b"], hosts: [1] },
    { vm: "c", prefer: [2] },
  ]);
  expect(same).toMatchObject({ added: ["machines.vm"], kept: ["machines.vm"] });
  const other = withMissingSettings(documentOf(), saved, false);
  expect(machinesOf(other.document.text).rules).toEqual([
    { vm: "a", after: ["b"] },
    { vm: "b", maxRestarts: 1 },
  ]);
  expect(other.kept).toEqual(["machines.vm"]);
  expect(withMissingSettings(other.document, saved, false).added).toEqual([]);
});

test.each([
  ["probe_timeout", "1.5 min", "90000"],
  ["probe_timeout", "2500", "2500"],
  ["probe_timeout", "30", null],
  ["probe_timeout", "0", null],
  ["probe_timeout", "2d", null],
  ["after_timeout", "0", "0"],
  ["on_shutdown", " Stay-Off ", "stay-off"],
  ["failback", "TRUE", "yes"],
  ["max_restarts", "-1", null],
  ["probe", "", null],
  ["probe", "http://a/\n}", null],
])("%s typed as %j is written as %j", (key, typed, written) => {
  const rows = CONFIG_REFERENCE.filter((row) => row.section === "machines.vm" && row.key === key);
  const convert = () => rows.map((row) => valueForFile(row, key, typed));
  if (written === null) expect(convert).toThrow(key);
  else expect(convert()).toEqual([written]);
});
