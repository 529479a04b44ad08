import { type EventEnvelope, HostNames } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { eventLine } from "../../src/commands/history/events.ts";

describe("quorate events", () => {
  const hosts = new HostNames([{ id: 2, name: "h2" }]);
  const event: EventEnvelope = {
    specversion: "1.0",
    id: "4-0123456789abcdef-1",
    source: "/quorate/VMmanager/4/membership",
    type: "quorate.v1.quorum.term_raised",
    time: new Date(2026, 10, 22, 10).toISOString(),
    datacontenttype: "application/json",
    nodeid: 4,
    bootid: "0123456789abcdef",
    sequence: 1,
    data: { old: 1, new: 2, reason: "VOTED", message: "Voted.", facts: {} },
  };

  it("names hosts, but leaves a VM's name alone", () => {
    const data = { ...event.data, message: "my node 2 runs on node 2.", facts: { vm: "my node 2" } };
    expect(eventLine({ ...event, nodeid: 2, data }, hosts)).toContain(
      " h2 quorum.term_raised: my node 2 runs on h2.",
    );
  });

  it("gives local time, and marks an event that does not match its schema", () => {
    expect(eventLine(event, hosts)).toBe(
      "2026-11-22 10:00:00.000 node 4 quorum.term_raised: Voted. (VOTED)\n",
    );
    expect(eventLine({ ...event, data: { ...event.data, new: "two" } }, hosts)).toMatch(
      /: Voted\. \(VOTED\) \[.*data\.new: .+\]\n$/,
    );
    expect(eventLine({ ...event, type: "quorate.v1.quorum.unheard_of" }, hosts)).toMatch(/\[unknown\b.*\]/);
  });
});
