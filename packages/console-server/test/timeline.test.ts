import { decisionOf } from "@quorate/journal-file/test/decision";
import { expect, it } from "vitest";
import { Timeline } from "../src/timeline.ts";

const decisions = (node: number, fromMs: number, length: number) =>
  Array.from({ length }, (_, seq) =>
    decisionOf({
      run: `0123456789abcdef/x/7-${node}`,
      seq,
      node,
      wallMs: fromMs + seq,
      service: "failover-actuator",
      code: "VM_STARTED",
      message: "",
    }),
  );

it("keeps the newest decisions when a peer's older ones arrive later", () => {
  const timeline = new Timeline();
  const { id } = timeline.add(decisions(2, 10_000, 1990));
  const late = timeline.add(decisions(4, 0, 100));
  expect(late.rows.map(({ wallMs }) => wallMs)).toEqual([90, 91, 92, 93, 94, 95, 96, 97, 98, 99]);
  expect(timeline.after(id).rows).toEqual(late.rows);
  expect(timeline.after("").rows.filter(({ node }) => node === 2)).toHaveLength(1990);
});
