import { expect, it } from "vitest";
import { ActionSchema, commandLineOf, dryRunArguments } from "../src/actions/actions.ts";

const CHANGE = { action: "group.change", placement: "apart", from: "a,b" };
const REBOOT = { action: "node.reboot", node: "all" };

it.each([
  [{ ...CHANGE, vms: "a, web 1," }, "group add apart a 'web 1' && quorate group remove a b"],
  [{ ...CHANGE, vms: ["B", "a"], soft: true }, "group add apart --soft B a"],
  [{ action: "group.remove", vms: "a, --help" }, "group remove -- a --help"],
  [{ action: "vm.stop", vm: "a" }, "vm stop a"],
  [{ action: "vm.stop", vm: "a", force: "yes" }, "vm stop --force a"],
  [{ action: "vm.restart", vm: "a", force: "no" }, "vm restart a"],
  [{ action: "vm.restart", vm: "a", force: true }, "vm restart --force a"],
  [{ action: "rebalance", limit: "2" }, "rebalance --limit 2 --yes"],
  [{ ...REBOOT, update: true, if_needed: "no" }, "node reboot --all --update --yes --no-wait"],
  [{ ...REBOOT, interrupt_only: "" }, "node reboot --all --interrupt-only= --yes --no-wait"],
  [{ ...REBOOT, node: "4", if_needed: "yes" }, "node reboot 4 --if-needed --yes --no-wait"],
  [{ action: "node.reboot-cancel" }, "node reboot --cancel"],
])("%j runs: %s", (action, command) => {
  expect(commandLineOf(ActionSchema.parse(action))).toBe(`quorate ${command}`);
});

it.each([
  { action: "node.reboot" },
  { ...REBOOT, update: "/tmp/script" },
  { ...REBOOT, script: "apt-get upgrade" },
  { ...CHANGE, vms: " , " },
])("%j is refused", (action) => {
  expect(ActionSchema.safeParse(action).success).toBe(false);
});

it("previews a reboot with its options, and without starting it", () => {
  const args = dryRunArguments({ action: "node.reboot", node: "all", update: "yes" });
  expect(args).toEqual(["node", "reboot", "--all", "--update", "--dry-run"]);
});
