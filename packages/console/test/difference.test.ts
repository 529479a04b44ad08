import { describe, expect, it } from "vitest";
import { differenceOf, type Line } from "../src/difference.ts";

const file = (prios: readonly number[]) =>
  ["totem {", "  config_version: 1", "  cluster_name: x", "  transport: udpu", "}", "nodelist {"]
    .concat(prios.flatMap((prio, id) => ["  node {", `    nodeid: ${id}`, `    prio: ${prio}`, "  }"]))
    .concat("}", "")
    .join("\n");

const shown = ({ kind, text }: Line) => `${{ same: " ", out: "-", in: "+" }[kind]}${text.trim()}`;

describe("the difference of two configurations", () => {
  it("shows the changed lines with some context and their enclosing sections", () => {
    const parts = differenceOf(
      file([3, 4, 5]),
      file([3, 4, 9]).replace("config_version: 1", "config_version: 2"),
    );
    expect(parts.map(({ where }) => where)).toEqual(["", "nodelist"]);
    expect(parts[0]?.lines.map(shown)).toEqual([
      " totem {",
      "-config_version: 1",
      "+config_version: 2",
      " cluster_name: x",
      " transport: udpu",
    ]);
    expect(parts[1]?.lines.map(shown)).toEqual([" node {", " nodeid: 2", "-prio: 5", "+prio: 9", " }", " }"]);
  });

  it("shows a node that came or went as just that", () => {
    const changed = (before: string, after: string) =>
      differenceOf(before, after).flatMap(({ lines }) =>
        lines.filter(({ kind }) => kind !== "same").map(shown),
      );
    expect(changed(file([1, 2]), file([1, 2, 3]))).toEqual(["+node {", "+nodeid: 2", "+prio: 3", "+}"]);
    expect(changed(file([1, 2, 3]), file([1, 2]))).toEqual(["-node {", "-nodeid: 2", "-prio: 3", "-}"]);
    expect(changed(file([1]), file([1]))).toEqual([]);
    expect(changed("", "a\nb\n")).toEqual(["-", "+a", "+b"]);
  });

  it("falls back to a coarse diff for huge inputs instead of stalling the page", () => {
    const many = (word: string) => Array.from({ length: 5000 }, (_, index) => `${word} ${index}`).join("\n");
    expect(differenceOf(many("a"), many("b"))[0]?.lines).toHaveLength(10_000);
  });
});
