import { describe, expect, it } from "vitest";
import { parseDomainStates } from "../../src/hypervisor/domain-states.ts";
import { MigrationTracker } from "../../src/hypervisor/migration-tracker.ts";

function meaningOf(state: number | string, reason: number): string {
  const [seen] = parseDomainStates(`Domain: 'a'\n  state.state=${state}\n  state.reason=${reason}\n`);
  if (seen === undefined) return "none";
  return [seen.process, seen.held && "held", seen.pausedBy, seen.condition].filter(Boolean).join(" ");
}

describe("libvirt's states and reasons", () => {
  it.each<[string, number, number[], string]>([
    ["NOSTATE", 0, [0], "running unknown"],
    ["RUNNING", 1, [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10], "running"],
    ["RUNNING after a failed post-copy", 1, [11], "running stalled"],
    ["RUNNING for a later reason", 1, [12], "running unknown"],
    ["BLOCKED", 2, [0], "running"],
    ["PAUSED by a failure", 3, [0, 5, 14], "paused"],
    ["PAUSED on request", 3, [1, 3, 4, 7, 9], "paused held"],
    ["PAUSED for a migration", 3, [2], "between"],
    ["PAUSED by the watchdog", 3, [6], "paused held watchdog"],
    ["PAUSED while shutting down", 3, [8], "running shutting-down"],
    ["PAUSED after a crash", 3, [10], "paused panic"],
    ["PAUSED while starting", 3, [11], "starting"],
    ["PAUSED for post-copy", 3, [12, 13], "paused held post-copy"],
    ["PAUSED for a later reason", 3, [15], "paused held unknown"],
    ["SHUTDOWN", 4, [0, 1], "running shutting-down"],
    ["SHUTOFF", 5, [0, 1, 2, 3, 4, 5, 6, 7, 8, 9], "none"],
    ["CRASHED", 6, [0, 1], "paused panic"],
    ["PMSUSPENDED", 7, [0], "running suspended"],
    ["a later state", 8, [0], "running unknown"],
  ])("%s", (_name, state, reasons, meaning) => {
    expect(reasons.map((reason) => meaningOf(state, reason))).toEqual(reasons.map(() => meaning));
  });

  it("count a domain whose state cannot be read as one that may write", () => {
    expect(meaningOf("", 0)).toBe("running unknown");
  });
});

it.each([
  ["a revert", 7, { state: "paused", held: true }],
  ["a live migration", 1, { state: "incoming-complete" }],
])("a domain that %s has left paused after loading its memory", async (_by, reason, expected) => {
  const tracker = new MigrationTracker();
  const jobs = () => Promise.resolve(new Map([["a", { leaving: false, arriving: true, arrived: false }]]));
  const pausedFor = (each: number) =>
    tracker.classify(
      parseDomainStates(`Domain: 'a'\n  state.state=3\n  state.reason=${each}\n`),
      jobs,
      () => true,
    );
  await pausedFor(2);
  expect(await pausedFor(reason)).toEqual([{ name: "a", ...expected }]);
});
