import { expect, test } from "vitest";
import { warmUpTakeOvers } from "../src/index.ts";

test("the warm-up takes the address over and releases it", () => {
  const warmUp = warmUpTakeOvers();
  let slice = warmUp.next();
  while (slice.done !== true) slice = warmUp.next();
  const wanted = ["gate_opened", "gate_shut", "address_added", "address_removed", "service_ready"];
  expect([...slice.value].filter((name) => wanted.includes(name)).sort()).toEqual(wanted.sort());
});
