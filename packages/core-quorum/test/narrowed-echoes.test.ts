import { carryVoterState, narrowEchoes, readVoterState } from "@quorate/contracts";
import { expect, it } from "vitest";
import { TestCluster } from "./test-cluster.ts";

/** Five hosts lose their master and then a slave, and both return. */
function history(delivers: TestCluster["delivers"]) {
  const cluster = new TestCluster([1, 2, 3, 4, 5].map((id) => ({ id, prio: 100 - id })));
  cluster.delivers = delivers;
  cluster.start();
  cluster.run(2500);
  for (const lost of [1, 5]) {
    cluster.reboot(lost);
    cluster.run(2500);
  }
  cluster.start(1, 5);
  cluster.run(3000);
  const sent = [...cluster.members.values()].map((member) => [member.ballots, member.grants]);
  return { reasons: cluster.reasons, sent };
}

it("decides the same when voter states lack the echoes that membership removes", () => {
  const sizes = new Set<number>();
  const narrowed = history((voterState, to) => {
    const carried = carryVoterState(voterState);
    const read = readVoterState({ ...carried, text: narrowEchoes(carried.text, to) });
    if (read === null) throw new Error("the narrowed voter state is unreadable");
    sizes.add(read.echoes.length);
    return read;
  });
  expect(narrowed).toEqual(history((voterState) => voterState));
  const codes = narrowed.reasons.map(({ reason }) => reason.code);
  expect(codes.filter((code) => code === "NODE_FENCED")).toHaveLength(2);
  expect(codes.filter((code) => code === "NODE_READMITTED")).toHaveLength(2);
  // The receiver's echo, and one more for each lost host. Four would mean that a text was not recognised.
  expect(sizes).toEqual(new Set([1, 2, 3]));
});
