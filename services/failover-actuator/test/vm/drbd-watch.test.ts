import { mentioning } from "@quorate/testing";
import { expect, it } from "vitest";
import { DrbdWatch } from "../../src/vm/replication/drbd-watch.ts";

it("reports what a host with copies lacks until it is there, and then asks no more", async () => {
  const host = { lacks: ["dmsetup is missing."], questions: 0 };
  const watch = new DrbdWatch(async () => {
    host.questions += 1;
    return host.lacks;
  });
  await watch.refresh(false, 0);
  expect([watch.problems, host.questions]).toEqual([[], 0]);
  await watch.refresh(true, 1);
  await watch.refresh(true, 2);
  expect([watch.problems, host.questions]).toMatchObject([[{ message: mentioning("dmsetup") }], 1]);
  host.lacks = [];
  await watch.refresh(true, 60_000);
  await watch.refresh(true, 600_000);
  expect([watch.problems, host.questions]).toEqual([[], 2]);
});
