import * as fc from "fast-check";
import { expect, it } from "vitest";
import { type ClusterVms, createClusterVms } from "../src/cluster/cluster-vms.ts";
import { withDesiredVms, withReplica, withReport } from "../src/cluster/updates.ts";
import { indexOf } from "../src/cluster/vm-index.ts";
import { afterCommand } from "../src/index.ts";
import { emptyReport, record } from "./support/master-bench.ts";

type Update = (cluster: ClusterVms) => ClusterVms;

const small = fc.integer({ min: 1, max: 3 });
const anyRecord = fc
  .record({
    vm: fc.constantFrom("a", "b", "c", "constructor"),
    number: small,
    revision: small,
    isUnprotected: fc.boolean(),
  })
  .map(({ vm, number, revision, isUnprotected }) =>
    record({
      vm,
      revision,
      placement: { term: 1, number },
      ...(isUnprotected ? { unprotected: { revision, stage: "open" } } : {}),
    }),
  );
const records = fc.uniqueArray(anyRecord, { selector: ({ vm }) => vm });
const stored = fc.record({ node: small, record: anyRecord });
const updates = fc.array(
  fc.oneof(
    {
      weight: 4,
      arbitrary: fc.record({ node: small, records, recordsLost: fc.boolean() }).map(
        (report): Update =>
          (cluster) =>
            withReport(cluster, { ...emptyReport(report.node), ...report }),
      ),
    },
    fc.array(stored, { maxLength: 3 }).map(
      (replica): Update =>
        (cluster) =>
          withReplica(cluster, replica),
    ),
    fc.tuple(stored, fc.boolean()).map(([basis, isComplete]): Update => {
      const changed = [afterCommand(basis, undefined, { by: null, settings: { wanted: "stopped" } })];
      return (cluster) => withDesiredVms(cluster, { changed, isComplete, term: 1 });
    }),
  ),
);

it("an index that is updated equals one that is built anew, and an earlier revision's stays as it was", async () => {
  const rebuilt = (cluster: ClusterVms) => indexOf({ ...cluster });
  await fc.assert(
    fc.property(updates, (all) => {
      let cluster = createClusterVms();
      for (const update of all) {
        const [before, old] = [cluster, indexOf(cluster)];
        cluster = update(cluster);
        expect(indexOf(cluster)).toEqual(rebuilt(cluster));
        expect([...indexOf(cluster).newest.keys()]).toEqual(rebuilt(cluster).names);
        expect(old).toEqual(rebuilt(before));
      }
    }),
  );
});

it("a report with the same content is no change, and one with the same records changes none of them", () => {
  const report = () => ({ ...emptyReport(2), records: [record()] });
  const cluster = withReport(createClusterVms(), report());
  const { reported } = indexOf(cluster);
  expect(withReport(cluster, { ...report(), sequence: 2 })).toBe(cluster);
  const next = withReport(cluster, { ...report(), sequence: 2, memoryMib: 5 });
  expect(next.revision).toBe(cluster.revision + 1);
  expect(indexOf(next).reported).toBe(reported);
});
