import { expect, it } from "vitest";
import { HostBench, run } from "./support/host-bench.ts";

it.each([
  ["its host is stopped", (bench: HostBench) => bench.input({ kind: "leave", leftUs: 60_000_000 })],
  [
    "its order is withdrawn",
    (bench: HostBench) => bench.assign([{ kind: "destroy", vm: "a", owner: null, forget: false }]),
  ],
])("a VM whose gate is being opened for its start is released only behind a closed gate, if %s", (_, end) => {
  const bench = new HostBench();
  bench.run(1_200_000);
  bench.held.add("renew-gates").add("shut-gates");
  bench.assign([run()]);
  bench.run(200_000);
  expect(bench.steps).toMatchObject([{ step: { kind: "renew-gates", open: [{ vm: "a", storage: true }] } }]);
  end(bench);
  bench.run(300_000);
  expect(bench.reports.at(-1)).toMatchObject({ copies: [{ vm: "a" }], records: [{ released: null }] });
  bench.held.clear();
  bench.run(1_500_000);
  expect(bench.reports.at(-1)).toMatchObject({ copies: [], records: [{ released: { to: null } }] });
  expect(bench.kinds()).not.toContain("start-instance");
});
