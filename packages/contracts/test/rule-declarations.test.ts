import { expect, test } from "vitest";
import { ruleText, VM_RULE_LIST, VmRulesSchema } from "../src/index.ts";

test("each rule has a key of its own, needs only another rule, and has a valid default", () => {
  const keys = VM_RULE_LIST.map(({ key }) => key);
  expect(new Set([...keys, "name"]).size).toBe(keys.length + 1);
  expect(keys).toEqual(expect.arrayContaining(VM_RULE_LIST.flatMap(({ needs }) => needs ?? [])));
  const defaults = { vm: "a", ...Object.fromEntries(VM_RULE_LIST.map((rule) => [rule.field, rule.default])) };
  expect(VmRulesSchema.parse(defaults)).toEqual(defaults);
});

test("a value of each type has a text", () => {
  const rules = VmRulesSchema.parse({
    vm: "a",
    after: ["db", "7"],
    probe: { kind: "tcp", host: "fd00::5", port: 80 },
    readyAfterMs: 0,
    maxRestarts: 0,
    onShutdown: "stay-off",
    prefer: [4, 2],
    failback: false,
  });
  const formats = { duration: (ms: number) => `${ms} ms`, node: (id: number) => `h${id}` };
  expect(VM_RULE_LIST.flatMap((rule) => ruleText(rule, rules, formats) ?? [])).toEqual([
    "db, 7",
    "tcp://[fd00::5]:80",
    "0 ms",
    "0",
    "stay-off",
    "h4, h2",
    "no",
  ]);
});
