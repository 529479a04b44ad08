import { linksOf } from "@quorate/queries";
import { expect, it } from "vitest";
import { linksText } from "../src/commands/status/links.ts";

const link = (ring: number, hears: boolean, heard: boolean, lossPercent = 0) => ({
  ring,
  hears,
  heard,
  lossPercent,
});
const peer = (node: number, ...links: ReturnType<typeof link>[]) => ({
  node,
  state: "joined" as const,
  lastHeardMs: 20,
  links,
});

it("links does not infer a cut from a node that does not report", () => {
  const all = [
    { node: 2, problem: null, peers: [peer(8, link(0, false, false))] },
    { node: 8, problem: "No answer.", peers: [] },
  ];
  expect(linksOf(all).directions).toMatchObject([
    { from: 2, to: 8, rings: null },
    { from: 8, to: 2, rings: [{ arrives: false }] },
  ]);
});

it("links shows each direction, and uses the peers' data for a node that does not report", () => {
  const all = [
    {
      node: 2,
      problem: null,
      peers: [peer(4, link(0, true, false), link(1, true, true, 12.4)), peer(8, link(0, true, true))],
    },
    {
      node: 4,
      problem: null,
      peers: [peer(2, link(0, false, true), link(1, true, true)), peer(8, link(0, true, true))],
    },
    { node: 8, problem: "No answer.", peers: [] },
  ];
  expect(linksText([2, 4, 8], linksOf(all))).toBe(
    `FROM / TO  2             4        8
2          -             CUT, ok  ok
4          ok, 12% lost  -        ok
8          ok            ok       -
Node 8 does not report its links: No answer.
`,
  );
});
