import type { EventEnvelope } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { eventLine } from "../../src/commands/history/events.ts";

describe("quorate events", () => {
  it("marks an event that does not match its schema", () => {
    const event: EventEnvelope = {
      specversion: "1.0",
      id: "4-0123456789abcdef-1",
      source: "/quorate/VMmanager/4/membership",
      type: "quorate.v1.quorum.term_raised",
      time: "2026-11-22T10:00:00.000Z",
      datacontenttype: "application/json",
      nodeid: 4,
      bootid: "0123456789abcdef",
      sequence: 1,
      data: { old: 1, new: 2, reason: "VOTED", message: "Voted.", facts: {} },
    };
    expect(eventLine(event)).toBe("2026-11-22T10:00:00.000Z node 4 quorum.term_raised: Voted. (VOTED)\n");
    expect(eventLine({ ...event, data: { ...event.data, new: "two" } })).toMatch(
      /: Voted\. \(VOTED\) \[.*data\.new: .+\]\n$/,
    );
    expect(eventLine({ ...event, type: "quorate.v1.quorum.unheard_of" })).toMatch(/\[unknown\b.*\]/);
  });
});
