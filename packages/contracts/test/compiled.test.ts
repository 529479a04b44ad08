import { expect, it } from "vitest";
import { compiled, HeardMessageSchema } from "../src/index.ts";

const voterState = {
  node: 2,
  name: { bootId: "0123456789abcdef", atUs: 1 },
  leaving: false,
  stored: { term: 1, version: 1, digest: "0".repeat(64) },
  text: "{}",
};
const heard = { stampUs: 1, receivedAtUs: 1, from: 2, ballot: voterState };

it("compiles a schema once it is used often, and then accepts and rejects the same values", () => {
  expect(compiled(HeardMessageSchema)).toBe(HeardMessageSchema);
  const [often, later] = Array.from({ length: 40 }, () => compiled(HeardMessageSchema)).slice(-2);
  expect(often).not.toBe(HeardMessageSchema);
  expect(later).toBe(often);
  const wrongBoot = { ...heard, ballot: { ...voterState, name: { bootId: "x", atUs: 1 } } };
  for (const value of [heard, { ...heard, ofLaterVersion: 1 }, { ...heard, from: 0 }, wrongBoot, [], null]) {
    const { data, error } = HeardMessageSchema.safeParse(value);
    expect(often?.safeParse(value).data).toEqual(data);
    expect(often?.safeParse(value).error?.issues).toEqual(error?.issues);
  }
});
