import { describe, expect, it } from "vitest";
import { mentioning } from "../src/index.ts";

describe("mentioning", () => {
  const text = "Node 20 kept vm1 (10.0.0.1) for 2.5 s.\nSee: quorate vm list";

  it("finds all parts in any order, line and letter case", () => {
    expect(text).toMatch(mentioning("quorate vm list", "node 20", "(10.0.0.1)", 2.5));
    expect(text).not.toMatch(mentioning("vm1", "vm2"));
  });

  it.each(["node 2", 2, 5, "10.0.0", "m1", "v.1"])("does not find the fragment %s", (part) => {
    expect(text).not.toMatch(mentioning(part));
  });

  it("works inside objects and for errors", () => {
    expect({ text }).toEqual({ text: mentioning("vm1") });
    expect({ text }).toMatchObject({ text: mentioning("vm1") });
    expect({ text }).not.toMatchObject({ text: mentioning("vm2") });
    expect({ text: null }).not.toMatchObject({ text: mentioning("null") });
    const fail = () => {
      throw new Error(text);
    };
    expect(fail).toThrow(mentioning("vm1"));
    expect(fail).not.toThrow(mentioning("vm2"));
  });
});
