import { describe, expect, it } from "vitest";
import { dryRunPreview } from "../src/actions/dry-run-preview.ts";

describe("the preview of an adoption", () => {
  it.each([
    [JSON.stringify({ preview: { effects: [], obstacles: ["It is paused."] } }), /paused/],
    [JSON.stringify({ error: { message: "There is no master.", hint: "Wait." } }), /no master.*Wait/],
    ["", /without a plan/],
  ])("promises nothing after the output '%s'", (stdout, why) => {
    expect(dryRunPreview("vm.adopt", stdout)).toEqual({
      effects: [],
      obstacles: [expect.stringMatching(why)],
    });
  });
});
