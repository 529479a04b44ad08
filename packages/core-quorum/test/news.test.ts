import { type VoterState, VoterStateSchema, GrantMessageSchema } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { buildVoterState, buildGrant, grantsTheSame, saysTheSame } from "../src/outgoing.ts";
import { TestCluster } from "./test-cluster.ts";

const cluster = new TestCluster([{ id: 1, prio: 100 }]);
cluster.start();
cluster.runUntil(() => cluster.masters().length === 1, 5000);

/** Unlike what any field holds. */
const OTHER = { term: -1, number: -1 };

describe("what leaves at once when it changes", () => {
  it("is every field of a ballot but those that differ in each", () => {
    const last: VoterState = buildVoterState(cluster.core(1), cluster.nowUs);
    const fields = Object.keys(VoterStateSchema.shape);
    const noNews = fields.filter((field) => saysTheSame({ ...structuredClone(last), [field]: OTHER }, last));
    expect(noNews).toEqual(["node", "name", "changed", "echoes"]);
  });

  it("is every field of a grant but its time and its words", () => {
    const last = { ...buildGrant(cluster.core(1), cluster.nowUs), masterLeaseEndUs: 1, nodeLeaseEndUs: 1 };
    const fields = Object.keys(GrantMessageSchema.shape);
    const noNews = fields.filter((field) =>
      grantsTheSame({ ...structuredClone(last), [field]: OTHER }, last),
    );
    expect(noNews).toEqual(["stampUs", "reason"]);
  });
});
