import {
  accountOf,
  accountText,
  advise,
  beganMs,
  hostsInvolved,
  withoutGuesses,
} from "../src/why/accounts.ts";
import { describe, expect, it } from "vitest";
import {
  A,
  decisions,
  link,
  LOST,
  M,
  MASTER,
  peer,
  role,
  S,
  Q,
  SLAVE,
  type JournalEntry,
  why,
  WON,
} from "./journal-fixture.ts";

/** Node 4 takes over from node 2, which it no longer hears. */
const TAKEN_OVER: JournalEntry[] = [
  ...SLAVE,
  [60_600, M, "link-silent", "Node 2 on ring 0 was not heard for 600 ms.", link(2, 0)],
  [61_000, M, "silent", "Node 2 has been silent for 1000 ms.", peer(2, "failed", { silentMs: 1000 })],
  ...WON,
];
const seen = () => {
  const explanation = why(TAKEN_OVER);
  if (explanation === null) throw new Error("nothing is told");
  return explanation;
};
/** Builds the same decisions as node 2's own journal. */
const ofNode2 = (entries: readonly JournalEntry[], boot?: string) =>
  decisions(entries, boot).map((decision) => ({ ...decision, node: 2 }));

describe("another host's account", () => {
  it("is requested from the host that the cause is about, and from none for a local cause", () => {
    expect(hostsInvolved(seen())).toEqual([2]);
    const own = why([...MASTER, [60_500, A, "CARRIER", "The link of vmbr0 is down."], ...LOST]);
    expect(own?.cause?.kind).toBe("no-carrier");
    expect(own === null ? null : hostsInvolved(own)).toEqual([]);
  });

  it("distinguishes a cut cable from a dead host", () => {
    const cut = ofNode2([...MASTER, [60_500, A, "CARRIER", "The link of vmbr0 is down."], ...LOST]);
    const account = accountOf(2, cut, beganMs(seen()));
    expect(account.cause?.kind).toBe("no-carrier");
    expect(accountText(account)).toContain("vmbr0");
    expect(seen().sentence).toContain(seen().cause?.phrase);
    expect(withoutGuesses(seen(), [account]).sentence).not.toContain(seen().cause?.phrase);
  });

  it("ignores what happened on that host before the incident", () => {
    const started = ofNode2([
      [50_000, S, "node_start", "Node 2 of C was started.", { event: "node.node_started", new: "running" }],
      [51_000, Q, "MASTER", "Master of term 1.", role("suspended", "master", 1)],
      [60_500, A, "CARRIER", "The link of vmbr0 is down."],
      ...LOST,
    ]);
    expect(accountOf(2, started, beganMs(seen())).cause?.kind).toBe("no-carrier");
  });

  it("finds a power loss, which is recorded only at the next boot, and not an earlier event", () => {
    const before: JournalEntry[] = [
      ...MASTER,
      [30_000, A, "TABLES_LOST", "The table ip quorate is missing."],
    ];
    const after: JournalEntry[] = [
      [
        95_000,
        "journal",
        "HOST_WENT_DOWN",
        "This host went down without a clean shutdown some time after 10:01:00.",
      ],
    ];
    const entries = [...ofNode2(before), ...ofNode2(after, "1111111111111111")];
    expect(accountOf(2, entries, beganMs(seen())).cause?.kind).toBe("host-went-down");
    const stall: JournalEntry = [59_900, Q, "PROCESS_STARVED", "Late.", { facts: { lateMs: 300 } }];
    const stalledFirst = [...ofNode2([...before, stall]), ...ofNode2(after, "1111111111111111")];
    expect(accountOf(2, stalledFirst, beganMs(seen())).cause?.kind).toBe("host-went-down");
  });

  it("ignores what happened on that host hours later", () => {
    const later = ofNode2([...MASTER, [7_200_000, A, "TABLES_LOST", "The table ip quorate is missing."]]);
    expect(accountOf(2, later, beganMs(seen())).cause).toBeNull();
  });

  it("reports that the host noticed nothing, or cannot be queried", () => {
    const quiet = accountOf(2, ofNode2(MASTER), beganMs(seen()));
    expect(quiet).toEqual({ node: 2, sentence: null, cause: null, problem: null });
    const away = { node: 2, sentence: null, cause: null, problem: "Nobody answers." };
    expect(accountText(away)).toContain("Nobody answers.");
    expect(withoutGuesses(seen(), [away]).sentence).toBe(seen().sentence);
  });

  it("is requested from a master that handed over", () => {
    const handed = why([
      ...SLAVE,
      [60_900, Q, "VOTED", "Node 2 released its term.", { facts: { releasedBy: 2 } }],
      ...WON,
    ]);
    expect(handed === null ? null : hostsInvolved(handed)).toEqual([2]);
  });
});

describe("a host that lost contact with all others", () => {
  const LOST_ALL: JournalEntry[] = [
    ...MASTER,
    [60_990, M, "silent", "Node 2 has been silent for 1000 ms.", peer(2, "failed", { silentMs: 1000 })],
    [60_995, M, "silent", "Node 8 has been silent for 1000 ms.", peer(8, "failed", { silentMs: 1000 })],
    ...LOST,
  ];
  const own = () => {
    const explanation = why(LOST_ALL);
    if (explanation === null) throw new Error("nothing is told");
    return explanation;
  };
  const accountWith = (node: number, kind: string) => ({
    node,
    sentence: "It says so.",
    cause: { kind, phrase: "of it" },
    problem: null,
  });

  it("asks the others whether all lost contact, or whether they still heard it", () => {
    expect(own().cause?.kind).toBe("cut-off");
    expect(hostsInvolved(own())).toEqual([2, 8]);
    const all = withoutGuesses(own(), [accountWith(2, "cut-off"), accountWith(8, "cut-off")]);
    expect(all.sentence).not.toBe(own().sentence);
    const some = [accountWith(2, "one-way"), accountWith(8, "peer-silent")];
    expect(withoutGuesses(own(), some).sentence).toBe(own().sentence);
    expect(advise(own(), some, 1000)).toContain("UDP 5405");
  });
});
