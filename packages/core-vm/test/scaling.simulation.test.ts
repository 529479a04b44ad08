import { seriesLength } from "@quorate/testing";
import { expect, it } from "vitest";
import { MasterBench, record } from "./support/master-bench.ts";

const VMS = seriesLength({ short: 100, long: 200 });

it("the master's work grows with the number of VMs, not with its square", () => {
  const readsFor = (count: number) => {
    let reads = 0;
    const counted = (vm: string) =>
      Object.defineProperty(record(), "vm", { enumerable: true, get: () => ((reads += 1), vm) });
    const master = new MasterBench();
    const records = Array.from({ length: count }, (_, index) => counted(`vm${index}`));
    master.hosts.set(2, { copies: [], records, change: {} });
    master.replica();
    master.advance([1, 2, 3]);
    return reads;
  };
  expect(readsFor(2 * VMS) / readsFor(VMS)).toBeLessThan(2.5);
});
