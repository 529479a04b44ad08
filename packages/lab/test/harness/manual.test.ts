import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { forNode, readManual, readSteps } from "../../src/debian/manual.ts";
import { ROOT } from "../stand-in-plan.ts";

describe("the manual's steps", () => {
  it("are the marked blocks: commands of a session, whole scripts and saved files", () => {
    const page = [
      "1. Do it:",
      "",
      "   <!-- step start: every other host -->",
      "   ```",
      "   # quorate init --node-id 4",
      "   made /etc/quorate/authkey",
      "   ```",
      "<!-- step start: save /etc/x.conf on node 8 -->",
      "```",
      "# a comment of the file",
      "```",
      "<!-- step other: first host -->",
      "```sh",
      "true  # what is typed",
      "```",
    ].join("\n");
    expect(readSteps(page)).toEqual([
      {
        procedure: "start",
        where: "every other host",
        text: "quorate init --node-id 4\n",
        file: null,
        line: 3,
      },
      {
        procedure: "start",
        where: { node: 8 },
        text: "# a comment of the file\n",
        file: "/etc/x.conf",
        line: 8,
      },
      { procedure: "other", where: "first host", text: "true  # what is typed\n", file: null, line: 12 },
    ]);
  });

  it.each([
    ["<!-- step start -->\n```sh\ntrue\n```", /line 1: "start": not NAME: HOST/],
    ["<!-- step start: my host -->\n```sh\ntrue\n```", /no such host as "my host"/],
    ["\n<!-- step start: first host -->\n\n```sh\ntrue\n```", /line 2: .*no code block follows/],
    ["<!-- step start: first host -->\n```\nan answer\n```", /nothing in it is typed/],
  ])("reject a marker that would otherwise be skipped: %j", (page, message) => {
    expect(() => readSteps(page)).toThrow(message);
  });

  it("use each host's own node id", () => {
    const text = "quorate init --node-id 4\necho QUORATE_NODE_ID=4 > /etc/quorate/node.env\n";
    expect(forNode(text, 8)).toBe(
      "quorate init --node-id 8\necho QUORATE_NODE_ID=8 > /etc/quorate/node.env\n",
    );
  });

  it("give the NBD server the options that the lab's storage host has", () => {
    const optionsOf = (text: string) =>
      /qemu-nbd((?: --(?!port|bind|export)\S+)+)/.exec(text)?.[1]?.trim().split(" ").sort();
    const unit = readManual(ROOT).find(({ procedure }) => procedure === "nbd-server")?.text ?? "";
    const script = readFileSync(join(ROOT, "packages/lab/assets/storage-host.sh"), "utf8");
    expect(optionsOf(unit)).toContain("--shared=0");
    expect(optionsOf(script)).toEqual(optionsOf(unit));
  });

  it("can be parsed on every page", () => {
    const procedures = new Set(readManual(ROOT).map(({ procedure }) => procedure));
    for (const wanted of ["install", "first-cluster", "care", "lost-quorum"])
      expect(procedures).toContain(wanted);
  });
});
