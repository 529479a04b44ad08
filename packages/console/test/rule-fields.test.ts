import { HostNames } from "@quorate/contracts/host-names";
import { expect, test } from "vitest";
import { ruleFields } from "../src/vm/rule-fields.ts";

test("the form for a VM's rules begins with their values, or else their defaults", () => {
  const hosts = new HostNames([{ id: 2, name: "anna" }]);
  const fields = ruleFields({ rules: { after: ["none"], onShutdown: "stay-off", prefer: [2, 4] } }, hosts);
  expect(Object.fromEntries(fields.map(({ name, first }) => [name, first]))).toMatchObject({
    after: "none,",
    probe: "",
    on_failure: "report",
    on_shutdown: "stay-off",
    prefer: "anna, 4",
    failback: "no",
  });
  expect(fields.find(({ name }) => name === "on_failure")?.form).toEqual([
    { value: "report", text: "report it" },
    { value: "restart", text: "restart it" },
  ]);
});
