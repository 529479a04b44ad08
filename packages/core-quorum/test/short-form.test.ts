import { expect, it } from "vitest";
import { ledByFour, shortFormFor, TestCluster } from "./test-cluster.ts";

/** Five hosts lose their master and then a slave, and both return. */
function history(usesShortForm: boolean) {
  const cluster = new TestCluster([1, 2, 3, 4, 5].map((id) => ({ id, prio: 100 - id })));
  cluster.usesShortForm = usesShortForm;
  cluster.start();
  cluster.run(2500);
  for (const lost of [1, 5]) {
    cluster.reboot(lost);
    cluster.run(2500);
  }
  cluster.start(1, 5);
  cluster.run(3000);
  const sent = [...cluster.members.values()].map((member) => [member.ballots, member.grants]);
  return { decided: { reasons: cluster.reasons, sent }, shortCount: cluster.shortCount };
}

it("decides the same with short voter states as with whole ones", () => {
  const { decided, shortCount } = history(true);
  expect(decided).toEqual(history(false).decided);
  const codes = decided.reasons.map(({ reason }) => reason.code);
  expect(codes.filter((code) => code === "NODE_FENCED")).toHaveLength(2);
  expect(codes.filter((code) => code === "NODE_READMITTED")).toHaveLength(2);
  expect(shortCount).toBeGreaterThan(500);
});

it("ignores a short voter state that names an unknown view, and takes the rest of its batch", () => {
  const cluster = ledByFour();
  const [fromMaster, fromSlave] = [4, 8].map((node) => {
    const last = cluster.member(node).ballots.at(-1);
    if (last === undefined) throw new Error("no voter state");
    return shortFormFor({ ...last, name: { ...last.name, atUs: cluster.nowUs + 1 } }, 2);
  });
  if (fromMaster === undefined || fromSlave === undefined) throw new Error("no voter state");
  const before = cluster.core(2);
  const newer = { ...fromMaster, view: { ...fromMaster.view, number: fromMaster.view.number + 1 } };
  const heard = [newer, fromSlave].map((short) => ({
    ballot: short,
    receivedAtUs: cluster.nowUs,
    stateSinceUs: 0,
  }));
  cluster.give(2, { kind: "heard-short", heard });
  const { durable, peers } = cluster.core(2);
  expect(durable.view).toBe(before.durable.view);
  expect(peers.get(4)).toBe(before.peers.get(4));
  expect(peers.get(8)?.ballot).toEqual({ ...fromSlave, view: durable.view });
});
