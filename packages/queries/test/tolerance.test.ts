import { receivedCode } from "@quorate/contracts";
import { expect, it } from "vitest";
import { search, sentenceOf } from "../src/vm/tolerance.ts";

const hosts = (count: number) => Array.from({ length: count }, (_, index) => ({ id: index + 1, votes: 1 }));
const reason = { code: receivedCode("NO_ROOM"), message: "No host has room." };

/** `waits` returns the VMs that would stay down without the given nodes. */
function plans(waits: (down: readonly number[]) => string[]) {
  return async (down: readonly number[]) => waits(down).map((vm) => ({ vm, reason }));
}

it("counts how many hosts may fail, in any combination, before a VM stays down", async () => {
  const needsEither = plans((down) => (down.includes(2) && down.includes(5) ? ["web"] : []));
  expect(await search(hosts(7), 3, needsEither)).toMatchObject({ hosts: 1, end: "machines", down: [2, 5] });
  const isLocal = plans((down) => (down.includes(3) ? ["disk"] : []));
  expect(await search(hosts(3), 1, isLocal)).toMatchObject({ hosts: 0, down: [3], left: [{ vm: "disk" }] });
});

it("does not count a VM that is down already, and names it", async () => {
  const found = await search(
    hosts(3),
    1,
    plans(() => ["db7"]),
  );
  expect(found).toMatchObject({ hosts: 1, end: "votes", waiting: ["db7"] });
  expect(sentenceOf(found)).toContain("db7");
  expect(sentenceOf(found)).not.toContain("all managed VMs");
});

it("does not put a host next to the number of VMs", () => {
  const left = ["a", "b", "c", "d"].map((vm) => ({ vm, reason }));
  expect(sentenceOf({ hosts: 0, end: "machines", down: [4], left })).toBe(
    "Not every host may fail: 4 VMs would stay down without node 4.",
  );
});

it("stops when the quorum is lost, also with unequal votes, and limits the requests to the master", async () => {
  const none = plans(() => []);
  expect(await search(hosts(5), 2, none)).toMatchObject({ hosts: 2, end: "votes" });
  expect(await search([{ id: 9, votes: 3 }, ...hosts(4)], 2, none)).toMatchObject({ hosts: 0, end: "votes" });
  let asked = 0;
  const counted = plans(() => {
    asked += 1;
    return [];
  });
  expect(await search(hosts(50), 24, counted)).toMatchObject({ hosts: 1, end: "not-tried" });
  expect(asked).toBe(51);
});
