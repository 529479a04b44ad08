import { VM_RULE_LIST } from "@quorate/contracts";
import { setVmRules } from "@quorate/corosync-conf";
import { parseConfiguration, editRules } from "@quorate/queries";
import { CLUSTER_CONF } from "@quorate/testing";
import { expect, test } from "vitest";
import { keyChangesOf, type TypedRules } from "../../src/vm/commands/rule-flags.ts";

const TEXT = `${CLUSTER_CONF.replaceAll(/nodeid: (\d+)/g, "$&\nname: h$1")}machines {\nvm {\nname: web\nafter: gone\n}\n}\n`;
const { config } = parseConfiguration(TEXT, "f");
const changesOf = (typed: TypedRules, clears = false) =>
  keyChangesOf({ vm: "web", typed, clears, vms: ["web", "db", "Home Server", "none"] }, config);

test.each([
  ["DB,home server", 'db "Home Server"'],
  ["db gone db", "db gone"],
  ["none,", "none"],
  ["default", null],
  ["", null],
])("--after %j is written as %j", (after, written) => {
  expect(changesOf({ after })).toEqual({ after: written });
});

test("a word that is both a keyword and a VM is refused, and so is a mistyped name", () => {
  expect(() => changesOf({ after: "none" })).toThrow("ambiguous");
  expect(() => changesOf({ after: "db,wbe" })).toThrow("no VM wbe");
  expect(() => changesOf({ hosts: "h3" })).toThrow("No node h3");
});

test("hosts are written as ids, in the order given", () => {
  expect(changesOf({ prefer: "H8, 2,h8", hosts: "none" })).toEqual({ prefer: "8 2", hosts: null });
});

test("a probe of an address that a route covers is refused", () => {
  const routed = `${TEXT}cluster_ip {\naddress: 192.0.2.99\nroute {\nto: 10.8.0.0/16\nvia: 192.0.2.1\n}\n}\n`;
  const set = (probe: string) => editRules(routed, (now) => setVmRules(now, "web", changesOf({ probe })));
  expect(() => set("tcp://10.8.0.5:80")).toThrow(
    "Nothing was changed, because the route to 10.8.0.0/16 covers 10.8.0.5",
  );
  for (const probe of ["tcp://10.9.0.5:80", "http://web.example/", "agent"])
    expect(set(probe).document.text).toContain(probe);
});

test("clearing removes every rule that is not given", () => {
  const { probe, ...others } = changesOf({ probe: "agent" }, true);
  expect(probe).toBe("agent");
  expect(Object.values(others)).toEqual(Array.from({ length: VM_RULE_LIST.length - 1 }, () => null));
});
