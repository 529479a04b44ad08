import { seriesLength } from "@quorate/testing";
import { expect, it } from "vitest";
import { Desk, record } from "./vm-desk.ts";

const VMS = seriesLength({ short: 100, long: 200 });

it("the master's work grows with the number of VMs, not with its square", () => {
  const looksFor = (count: number) => {
    let looks = 0;
    const counted = (vm: string) =>
      Object.defineProperty(record(), "vm", { enumerable: true, get: () => ((looks += 1), vm) });
    const desk = new Desk();
    const records = Array.from({ length: count }, (_, index) => counted(`vm${index}`));
    desk.hosts.set(2, { copies: [], records, change: {} });
    desk.replica();
    desk.go([1, 2, 3]);
    return looks;
  };
  expect(looksFor(2 * VMS) / looksFor(VMS)).toBeLessThan(2.5);
});
