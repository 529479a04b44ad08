import { describe, expect, it } from "vitest";
import { type JournalEntry, Q, S, SLAVE, why } from "./journal-fixture.ts";

describe("quorate why names a cause on this host", () => {
  it.for<[what: string, entries: JournalEntry[], kind: string, fact: string]>([
    [
      "the clock was set",
      [
        ...SLAVE,
        [
          61_000,
          "journal",
          "CLOCK_STEPPED",
          "The wall clock of this host was set forward by 1.00 h.",
          { facts: { stepMs: 3_600_000 } },
        ],
      ],
      "clock-stepped",
      "forward by 1.00 h",
    ],
    [
      "the wall clock was stepped while the host was busy",
      [
        ...SLAVE,
        [60_900, Q, "PROCESS_STARVED", "Late.", { facts: { lateMs: 1800 } }],
        [61_000, "journal", "CLOCK_STEPPED", "The wall clock of this host was set back by 1.00 h."],
      ],
      "clock-stepped",
      "back by 1.00 h",
    ],
    [
      "the disk is full and nobody had to write",
      [
        ...SLAVE,
        [60_900, Q, "PROCESS_FROZEN", "Late.", { facts: { lateMs: 1800 } }],
        [61_000, "journal", "DISK_NEARLY_FULL", "The file system of /state is full: it has 0 KB left."],
        [66_000, "journal", "DISK_HAS_ROOM", "The file system of /state has room again: 60000 KB."],
      ],
      "disk-full",
      "/state",
    ],
    [
      "the disk is full and refused the journal",
      [
        ...SLAVE,
        [60_900, Q, "PROCESS_STARVED", "Late.", { facts: { lateMs: 1800 } }],
        [61_000, "journal", "DISK_NEARLY_FULL", "The file system of /state is full: it has 0 KB left."],
        [61_500, "journal", "DISK_REFUSED", "The journal cannot be written: database or disk is full."],
      ],
      "disk-refused",
      "database or disk is full",
    ],
    [
      "a service ended by an error of its own",
      [
        ...SLAVE,
        [60_990, Q, "CRASHED", "This must not be: {}", { facts: { recording: "/state/crash/q.gz" } }],
        [61_000, S, "process_exit", "quorum-evaluator ended.", { facts: { process: Q, how: "exit code 1" } }],
      ],
      "service-crashed",
      "This must not be",
    ],
    [
      "a process was killed and nothing came of it",
      [
        ...SLAVE,
        [
          61_000,
          S,
          "process_exit",
          "membership ended.",
          { facts: { process: "membership", how: "killed by SIGKILL" } },
        ],
        [
          61_020,
          S,
          "process_ended",
          "membership (pid 5) had exited (killed by SIGKILL) and was restarted (pid 9).",
          { event: "node.process_restarted", old: 5, new: 9, facts: { process: "membership" } },
        ],
      ],
      "process-killed",
      "SIGKILL",
    ],
  ])("%s", ([, entries, kind, fact]) => {
    expect(why(entries)).toMatchObject({
      sentence: expect.stringContaining(fact),
      cause: { kind },
      rule: expect.any(String),
    });
  });
});
