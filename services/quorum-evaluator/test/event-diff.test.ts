import {
  EVENTS,
  type EventDomain,
  type EventName,
  type QuorumMessage,
  type Reason,
  type ReasonCode,
  type ReceivedReason,
} from "@quorate/contracts";
import { hostConfig } from "@quorate/corosync-conf";
import { initialState, startQuorum, stepQuorum } from "@quorate/core-quorum";
import type { EventInput, EventPublisher } from "@quorate/runtime";
import { beforeEach, describe, expect, it } from "vitest";
import { EventDiff } from "../src/event-diff.ts";

const TEXT = `totem {
	cluster_name: VMmanager
	transport: udpu
}
nodelist {
	node {
		ring0_addr: 10.92.0.4
		nodeid: 4
	}
	node {
		ring0_addr: 10.92.0.8
		nodeid: 8
	}
}
`;

/** Records events and, like the real publisher, validates them against the registry's schemas. */
class Recorder implements Pick<EventPublisher, "publish"> {
  readonly events: Array<{ name: string; new: unknown; facts: object }> = [];

  publish<Domain extends EventDomain, Name extends EventName<Domain>>(
    domain: Domain,
    name: Name,
    input: EventInput<Domain, Name>,
  ): string {
    const schemas: Record<string, { data: { parse(value: unknown): unknown } }> = EVENTS[domain];
    const { code, message, facts } = input.reason;
    const merged = { ...facts, ...(input.facts as object) };
    schemas[name]?.data.parse({ old: input.old, new: input.new, reason: code, message, facts: merged });
    this.events.push({ name, new: input.new, facts: merged });
    return "";
  }
}

function pause(): { message: QuorumMessage; reasons: readonly ReceivedReason[] } {
  const config = hostConfig(TEXT, "test");
  const ref = { term: 0, version: config.configVersion, digest: "0".repeat(64) };
  const state = startQuorum(initialState(config, ref, 4), {
    nowUs: 1_000_000,
    bootId: "0123456789abcdef",
    seed: 1,
  });
  const result = stepQuorum(state, { kind: "suspended-host", jumpUs: 2_500_000, drainedUs: 0 }, 1_000_001);
  const quorum = result.effects.find((effect) => effect.kind === "quorum");
  if (quorum?.kind !== "quorum") throw new Error("nothing was judged");
  return { message: quorum.message, reasons: result.reasons };
}

let recorder: Recorder;
let diff: EventDiff;

beforeEach(() => {
  recorder = new Recorder();
  diff = new EventDiff(recorder);
});

describe("the events of the evaluator", () => {
  it("report how long the host was suspended", () => {
    const { message, reasons } = pause();
    diff.publish(message, reasons);
    const paused = recorder.events.find(({ name }) => name === "kernel_paused");
    expect(paused).toMatchObject({ new: 2500, facts: { pauseMs: 2500 } });
  });

  it("report lost state and the order to stop", () => {
    diff.amnesiaFound({ code: "STATE_MISSING", message: "It is missing." });
    diff.drainRequested();
    expect(recorder.events.map(({ name }) => name)).toEqual(["amnesia_found", "drain_requested"]);
  });

  it("omit a node's event when the reason names no node, instead of failing", () => {
    const { message } = pause();
    const reason = (code: ReasonCode, node?: number): Reason => ({
      code,
      message: "As the test says.",
      ...(node === undefined ? {} : { facts: { node } }),
    });
    diff.publish(message, [reason("NODE_SILENT"), reason("NODE_FENCED", 0), reason("DRAINED")]);
    diff.publish(message, [reason("NODE_SILENT", 8)]);
    const events = recorder.events.filter(
      ({ name }) => name.startsWith("node_") || name.startsWith("handover_"),
    );
    expect(events.map(({ name, new: now }) => [name, now])).toEqual([
      ["handover_started", null],
      ["node_removed", "removed"],
    ]);
  });
});
