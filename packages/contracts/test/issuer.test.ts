import { expect, it } from "vitest";
import { issuedBy, issuerOf, IssuerSchema, REQUESTS } from "../src/index.ts";

const REASON = {
  code: "operator_arm" as const,
  message: "Automation is on again. All nodes know it.",
  facts: { node: 2 },
};
const ANNA = { user: "anna", host: "alpha", command: "quorate arm" };

it("adds the issuer to the first sentence and the facts, and changes nothing without one", () => {
  const reason = issuedBy(REASON, { ...ANNA, via: "console" });
  expect(reason).toMatchObject({
    code: "operator_arm",
    facts: { node: 2, by: "anna", byHost: "alpha", via: "console" },
  });
  expect(reason.message).toMatch(/^Automation is on again \(anna .*quorate arm\)\. All nodes know it\.$/);
  expect(issuedBy(REASON, undefined)).toBe(REASON);
});

it("escapes control characters and newlines in an issuer, and treats $& literally", () => {
  const { message } = issuedBy(REASON, { ...ANNA, user: "a\u001b[2J\nb$&", command: "\u202e" });
  expect(message).not.toMatch(/[\p{Cc}\p{Cf}]/u);
  expect(message).toContain("b$& on alpha");
});

it("truncates an issuer to the limits that the schema enforces", () => {
  const long = { user: "u".repeat(1000), host: "h".repeat(1000), command: "c".repeat(10_000) };
  expect(IssuerSchema.safeParse(long).success).toBe(false);
  expect(IssuerSchema.safeParse(issuerOf(long)).success).toBe(true);
  expect(IssuerSchema.safeParse(issuerOf({ ...ANNA, user: "" })).success).toBe(true);
});

it("accepts a request without an issuer, as earlier versions send it", () => {
  const { request } = REQUESTS["quorum-evaluator"].move;
  expect(request.parse({ target: 2 })).toEqual({ target: 2 });
  expect(request.parse({ target: 2, by: ANNA })).toEqual({ target: 2, by: ANNA });
});
