import { expect, it } from "vitest";
import { inStartOrder } from "../src/commands/vm/select-vms.ts";

const vm = (name: string, prio: number, ...after: string[]) => ({ vm: name, prio, rules: { after } });

it("commands go out by priority, but to each VM after those that it needs", () => {
  const vms = [
    vm("idle", 0),
    vm("db", 0, "dns"),
    vm("dns", 0),
    vm("mail", 5),
    vm("web", 9, "dns", "db", "gone"),
  ];
  expect(inStartOrder(vms).map((each) => each.vm)).toEqual(["dns", "db", "web", "mail", "idle"]);
});

it("a chain of 20,000 VMs is sorted", () => {
  const chain = Array.from({ length: 20_000 }, (_, index) => vm(`vm${index}`, 0, `vm${index + 1}`));
  expect(inStartOrder(chain)).toEqual(chain.toReversed());
});
