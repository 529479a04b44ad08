import { type VoterState, VoterStateSchema, GrantMessageSchema } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { buildVoterState, buildGrant, isSameGrant, isSameVoterState } from "../src/outgoing.ts";
import { TestCluster } from "./test-cluster.ts";

const cluster = new TestCluster([{ id: 1, prio: 100 }]);
cluster.start();
cluster.runUntil(() => cluster.masters().length === 1, 5000);

/** A value that differs from what any field holds. */
const OTHER = { term: -1, number: -1 };

describe("a change is sent at once", () => {
  it("for every field of a voter state except those that always differ", () => {
    const last: VoterState = buildVoterState(cluster.core(1), cluster.nowUs);
    const fields = Object.keys(VoterStateSchema.shape);
    const noNews = fields.filter((field) =>
      isSameVoterState({ ...structuredClone(last), [field]: OTHER }, last),
    );
    expect(noNews).toEqual(["node", "name", "changed", "echoes"]);
  });

  it("for every field of a grant except its stamp and its reason", () => {
    const last = { ...buildGrant(cluster.core(1), cluster.nowUs), masterLeaseEndUs: 1, nodeLeaseEndUs: 1 };
    const fields = Object.keys(GrantMessageSchema.shape);
    const noNews = fields.filter((field) => isSameGrant({ ...structuredClone(last), [field]: OTHER }, last));
    expect(noNews).toEqual(["stampUs", "reason"]);
  });
});
