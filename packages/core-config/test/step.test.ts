import { type QuorumMessage, receivedCode } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import {
  createConfigStore,
  type ConfigStoreEffect,
  type ConfigStoreInput,
  type ConfigStoreState,
  configStoreProblems,
  stepConfigStore,
} from "../src/index.ts";
import { configFrom, configText, modelTools, quorumMessage, refOf, storedRevision } from "./model-config.ts";

const nodes = [
  { id: 1, prio: 100 },
  { id: 2, prio: 99 },
  { id: 3, prio: 98 },
];
const first = configText(1, nodes);

/** One node's config store, to which the test gives inputs one by one. */
class TestStore {
  state: ConfigStoreState;
  nowUs = 1_000_000;

  constructor(self: number, text = first, term = 0, from: number | null = null) {
    this.state = createConfigStore(self, storedRevision(term, text, { from }), configFrom(text));
  }

  give(input: ConfigStoreInput): readonly ConfigStoreEffect[] {
    const { state, effects } = stepConfigStore(this.state, input, this.nowUs, modelTools);
    this.state = state;
    return effects.filter((effect) => effect.kind !== "announce" && effect.kind !== "event");
  }

  quorum(part: Partial<QuorumMessage>): readonly ConfigStoreEffect[] {
    this.nowUs += 1000;
    const message = quorumMessage({
      stored: this.state.stored.ref,
      node: this.state.self,
      stampUs: this.nowUs,
      ...part,
    });
    return this.give({ kind: "quorum", message });
  }

  /** Completes the requested write. */
  persist(effects: readonly ConfigStoreEffect[]): readonly ConfigStoreEffect[] {
    const [effect] = effects;
    if (effect?.kind !== "persist") throw new Error(`no persist but ${effect?.kind}`);
    return this.give({ kind: "persisted", ref: effect.revision.ref });
  }

  committed(part: Partial<QuorumMessage>): readonly ConfigStoreEffect[] {
    return this.quorum({ committed: this.state.stored.ref, ...part });
  }

  propose(id: number, text: string): readonly ConfigStoreEffect[] {
    const reason = { code: receivedCode("operator"), message: "test" };
    return this.give({ kind: "propose", id, base: this.state.stored.ref, text, reason, forwarded: false });
  }
}

const leading = { role: "master", leader: 1, term: 1 } as const;

function master(): TestStore {
  const store = new TestStore(1);
  store.persist(store.quorum(leading));
  store.committed(leading);
  return store;
}

describe("a master", () => {
  it("restamps first, proposes nothing until that is committed, then one change at a time", () => {
    const store = new TestStore(1);
    const stamp = store.quorum(leading);
    expect(stamp).toMatchObject([
      { kind: "persist", revision: { ref: { term: 1, version: 1 }, from: 1, text: first } },
    ]);
    expect(store.propose(1, configText(1, nodes, "a"))).toEqual([]);
    expect(store.persist(stamp)).toEqual([]);
    expect(store.propose(2, configText(1, nodes, "b"))).toEqual([]);
    const taken = store.committed(leading);
    expect(taken).toMatchObject([{ kind: "persist", revision: { ref: { version: 2 } } }]);
    store.persist(taken);
    // The second proposal was based on a revision that is no longer the newest.
    expect(store.committed(leading)).toMatchObject([
      { kind: "answer", id: 1, result: { ok: true, ref: { version: 2 } } },
      { kind: "answer", id: 2, result: { ok: false, code: "CONFIG_STALE" } },
    ]);
  });

  it("ignores a commit of an older term", () => {
    const store = new TestStore(1, first, 0);
    store.persist(store.quorum({ ...leading, committed: store.state.stored.ref }));
    expect(store.quorum({ ...leading, committed: refOf(0, first) })).toEqual([]);
    expect(store.propose(1, configText(1, nodes, "a"))).toEqual([]);
  });

  it("changes nothing while a change of votes is joint", () => {
    const store = master();
    store.committed({ ...leading, joint: true });
    expect(store.propose(1, configText(1, nodes, "a"))).toEqual([]);
    store.nowUs += 5_000_000;
    expect(store.committed({ ...leading, joint: true })).toMatchObject([
      {
        kind: "answer",
        id: 1,
        result: { ok: false, code: "REQUEST_TIMEOUT", hint: expect.stringContaining("JOINT") },
      },
    ]);
    expect(store.propose(2, configText(1, nodes, "a"))).toEqual([]);
    expect(store.committed(leading)).toMatchObject([{ kind: "persist" }]);
  });

  describe("that has not read the VM records", () => {
    const withFence: Partial<QuorumMessage> = { ...leading, fences: [{ node: 3, verdict: "yes", atUs: 1 }] };
    const withoutThird = configText(1, nodes.slice(0, 2));

    function reading(removable: number[] = []): TestStore {
      const store = master();
      store.committed(withFence);
      store.give({ kind: "records", unread: { removable } });
      return store;
    }

    it.each([
      ["other votes", configText(1, [{ id: 1, prio: 100, votes: 3 }, ...nodes.slice(1)])],
      ["a new node", configText(1, [...nodes, { id: 4, prio: 1 }])],
      ["a removal", withoutThird],
    ])("proposes %s once it has", (_what, text) => {
      const store = reading();
      expect(store.propose(1, text)).toEqual([]);
      expect(store.give({ kind: "records", unread: null })).toMatchObject([{ kind: "persist" }]);
    });

    it("names that as the cause of a timeout", () => {
      const store = reading();
      store.propose(1, withoutThird);
      store.nowUs += 5_000_000;
      expect(store.committed(withFence)).toMatchObject([
        { result: { code: "REQUEST_TIMEOUT", message: expect.stringContaining("VM records") } },
      ]);
    });

    it("makes other changes, and removes a host that keeps it from reading them", () => {
      expect(reading().propose(1, configText(1, nodes, "a"))).toMatchObject([{ kind: "persist" }]);
      expect(reading([3]).propose(1, withoutThird)).toMatchObject([{ kind: "persist" }]);
    });
  });

  it("readmits an amnesic node by raising only the version, and repeats that with growing pauses", () => {
    const store = master();
    const made = store.committed({ ...leading, readmit: [3] });
    expect(made).toMatchObject([
      { kind: "persist", revision: { text: configText(2, nodes), ref: { version: 2 } } },
    ]);
    store.persist(made);
    expect(store.committed({ ...leading, readmit: [3] })).toEqual([]);
    store.nowUs += 5_000_000;
    const again = store.committed({ ...leading, readmit: [3] });
    expect(again).toMatchObject([{ kind: "persist", revision: { ref: { version: 3 } } }]);
    store.persist(again);
    store.nowUs += 5_000_000;
    expect(store.committed({ ...leading, readmit: [3] })).toEqual([]);
  });

  it("answers that the outcome is unknown when no quorum confirms in time, and keeps the version reserved", () => {
    const store = master();
    store.persist(store.propose(1, configText(1, nodes, "a")));
    store.nowUs += 5_000_000;
    const stampedAgain = { ...leading, committed: refOf(1, first) };
    expect(store.quorum(stampedAgain)).toMatchObject([
      { kind: "answer", id: 1, result: { code: "REQUEST_TIMEOUT" } },
    ]);
    expect(store.propose(2, configText(2, nodes, "b"))).toEqual([]);
  });

  it("gives no other content the version of a revision that may be on disk", () => {
    const store = master();
    const [effect] = store.propose(1, configText(1, nodes, "a"));
    if (effect?.kind !== "persist") throw new Error("no persist");
    const reason = { code: "DISK_FULL" as const, message: "full" };
    const { ref } = effect.revision;
    expect(store.give({ kind: "persist-failed", ref, surelyAbsent: false, reason })).toEqual([]);
    expect(configStoreProblems(store.state, store.nowUs)).toEqual([reason]);
    store.nowUs += 1_000_000;
    expect(store.committed(leading)).toEqual([{ kind: "persist", revision: effect.revision }]);
    expect(store.give({ kind: "persist-failed", ref, surelyAbsent: true, reason })).toEqual([]);
    store.nowUs += 1_000_000;
    store.persist(store.committed(leading));
    expect(configStoreProblems(store.state, store.nowUs)).toEqual([]);
  });

  it("answers the waiting proposals when it loses its role", () => {
    const store = new TestStore(1);
    store.persist(store.quorum(leading));
    store.propose(1, configText(1, nodes, "a"));
    expect(store.quorum({ role: "slave", leader: 2, term: 2 })).toMatchObject([
      { kind: "answer", id: 1, result: { ok: false, code: "NOT_MASTER" } },
    ]);
  });

  it("keeps an operator's later priorities when it only raises its term", () => {
    const store = master();
    const raised = configText(1, [nodes[0] ?? { id: 1, prio: 1 }, { id: 2, prio: 500 }], "raised");
    store.state = createConfigStore(1, storedRevision(1, raised, { from: 1 }), configFrom(raised));
    store.quorum(leading);
    store.persist(store.quorum({ ...leading, term: 2 }));
    expect(store.committed({ ...leading, term: 2 })).toEqual([]);
    // The node wins again after another master, so this time it takes the highest priority.
    store.quorum({ role: "slave", leader: 2, term: 3 });
    // The address comes first: a new master waits a third of a token before it restamps.
    expect(store.quorum({ ...leading, term: 4 })).toEqual([]);
    store.nowUs += 333_000;
    store.persist(store.quorum({ ...leading, term: 4 }));
    expect(store.committed({ ...leading, term: 4 })).toMatchObject([
      { kind: "persist", revision: { reason: { code: "MASTERSHIP_STICKS" } } },
    ]);
  });
});

describe("a follower", () => {
  const following = { role: "slave", leader: 2, term: 3 } as const;

  it("restamps content that it has without a fetch, and fetches what it lacks", () => {
    const store = new TestStore(1);
    const same = { ...refOf(3, first) };
    expect(store.quorum({ ...following, committed: same })).toMatchObject([
      { kind: "persist", revision: { ref: same, from: 2, text: first } },
    ]);
    const other = new TestStore(1);
    const newer = refOf(3, configText(2, nodes));
    expect(other.quorum({ ...following, committed: newer })).toMatchObject([
      { kind: "fetch", from: 2, term: 3, ref: newer },
    ]);
  });

  it("fetches nothing of an older term, and drops an answer that arrives under another master", () => {
    const store = new TestStore(1);
    expect(store.quorum({ ...following, committed: refOf(2, configText(5, nodes)) })).toEqual([]);
    const text = configText(2, nodes);
    const [asked] = store.quorum({ ...following, committed: refOf(3, text) });
    if (asked?.kind !== "fetch") throw new Error("no fetch");
    store.quorum({ role: "slave", leader: 3, term: 4 });
    const reason = { code: receivedCode("x"), message: "x" };
    expect(
      store.give({ kind: "fetched", attempt: asked.attempt, ref: refOf(3, text), text, reason }),
    ).toEqual([]);
    expect(store.state.stored.ref.version).toBe(1);
  });

  it("refuses different content for the term and version that it has, as a fork", () => {
    const store = new TestStore(1, first, 3, 2);
    store.quorum({ ...following, committed: { ...refOf(3, first), digest: "f".repeat(64) } });
    expect(configStoreProblems(store.state, store.nowUs)).toMatchObject([{ code: "CONFIG_FORKED" }]);
  });

  it.each([1, 2])("repairs a lost revision first, even as master, from a peer with it in term %i", (term) => {
    const store = new TestStore(1);
    const text = configText(4, nodes, "promised");
    const promised = refOf(2, text);
    const asMaster = { role: "master", leader: 1, term: 3, stored: promised } as const;
    expect(store.quorum(asMaster)).toEqual([]);
    expect(configStoreProblems(store.state, store.nowUs)).toMatchObject([{ code: "REGISTER_BEHIND" }]);
    const peer = {
      node: 3,
      state: "joined" as const,
      sinceUs: 0,
      lastHeardUs: null,
      bootId: null,
      incarnation: null,
      config: refOf(term, text),
      links: [],
      reason: { code: receivedCode("x"), message: "x" },
    };
    const message = {
      stampUs: 0,
      node: 1,
      bootId: "0123456789abcdef",
      incarnation: 1,
      patience: 1,
      peers: [peer],
    };
    const [asked] = store.give({ kind: "peers", message });
    if (asked?.kind !== "fetch") throw new Error("no fetch");
    expect(asked).toMatchObject({ from: 3, ref: peer.config });
    const reason = { code: receivedCode("x"), message: "x" };
    store.persist(store.give({ kind: "fetched", attempt: asked.attempt, ref: peer.config, text, reason }));
    expect(store.state.persisting).toMatchObject({ ref: { term: 3, version: 4 }, from: 1 });
  });

  it("does not act on the old status of a silent evaluator", () => {
    const store = new TestStore(1);
    const message = quorumMessage({
      ...following,
      stored: refOf(0, first),
      committed: refOf(3, first),
      stampUs: 0,
    });
    store.nowUs = 10_000_000;
    expect(store.give({ kind: "quorum", message })).toEqual([]);
    expect(configStoreProblems(store.state, store.nowUs)).toMatchObject([{ code: "EVALUATOR_SILENT" }]);
  });
});

describe("a node that knows no master", () => {
  const alone = { role: "suspended", leader: null, term: 4, quorate: "no" } as const;
  const newest = configText(8, [...nodes, { id: 4, prio: 200 }]);

  function hint(store: TestStore, node: number, term: number, text: string): readonly ConfigStoreEffect[] {
    const peer = {
      node,
      state: "joined" as const,
      sinceUs: 0,
      lastHeardUs: null,
      bootId: null,
      incarnation: null,
      config: refOf(term, text),
      links: [],
      reason: { code: receivedCode("TEST"), message: "test" },
    };
    const { self } = store.state;
    const message = {
      stampUs: store.nowUs,
      node: self,
      bootId: "00",
      incarnation: 1,
      patience: 1,
      peers: [peer],
    };
    return store.give({ kind: "peers", message });
  }

  function leftBehind(): TestStore {
    const store = new TestStore(2, configText(6, nodes), 4, 1);
    store.quorum(alone);
    expect(hint(store, 3, 5, newest)).toEqual([]);
    return store;
  }

  /** A node that has fetched and stored a revision while no master was known. */
  function caughtUp(): TestStore {
    const store = leftBehind();
    store.nowUs += 3_000_000;
    const [fetch] = store.quorum(alone);
    expect(fetch).toMatchObject({ kind: "fetch", from: 3, ref: refOf(5, newest) });
    if (fetch?.kind !== "fetch") throw new Error("nothing was fetched");
    const reason = { code: receivedCode("TEST"), message: "test" };
    const taken = store.give({
      kind: "fetched",
      attempt: fetch.attempt,
      ref: fetch.ref,
      text: newest,
      reason,
    });
    expect(taken).toMatchObject([
      { kind: "persist", revision: { ref: { term: 5, version: 8 }, from: null } },
    ]);
    store.persist(taken);
    return store;
  }

  it("waits for one, then fetches the newest revision from any peer to learn the current node list", () => {
    const store = caughtUp();
    expect(store.state.config.nodes.map(({ id }) => id)).toEqual([1, 2, 3, 4]);
    expect(store.quorum(alone)).toEqual([]);
  });

  it("attributes that revision to the master once the master has it too, so that the evaluator accepts it", () => {
    const store = caughtUp();
    hint(store, 4, 5, newest);
    const led = { role: "slave", leader: 4, term: 5, stored: refOf(4, configText(6, nodes)) } as const;
    const own = store.quorum(led);
    expect(own).toMatchObject([{ kind: "persist", revision: { ref: { term: 5, version: 8 }, from: 4 } }]);
    store.persist(own);
    expect(store.quorum(led)).toEqual([]);
    expect(store.quorum({ ...led, stored: refOf(5, newest) })).toEqual([]);
  });

  /** Answers the fetch that the store has just started. */
  function answered(
    store: TestStore,
    [fetch]: readonly ConfigStoreEffect[],
    text: string,
  ): readonly ConfigStoreEffect[] {
    if (fetch?.kind !== "fetch") throw new Error("nothing was fetched");
    const reason = { code: receivedCode("TEST"), message: "test" };
    return store.give({ kind: "fetched", attempt: fetch.attempt, ref: fetch.ref, text, reason });
  }

  const listed = [...nodes, { id: 4, prio: 50 }];

  it("does not apply a revision that does not list it, which may predate its admission", () => {
    const store = new TestStore(4, configText(1, listed));
    store.quorum(alone);
    const without = configText(7, nodes);
    hint(store, 3, 4, without);
    store.nowUs += 3_000_000;
    expect(answered(store, store.quorum(alone), without)).toEqual([]);
    expect(store.state.config.nodes.map(({ id }) => id)).toContain(4);
    expect(configStoreProblems(store.state, store.nowUs).map(({ code }) => code)).toContain("NOT_LISTED");
  });

  /** A node with version 8 that is offered, by a master, a revision that does not list it. */
  function offeredWithout(version: number): TestStore {
    const store = new TestStore(4, configText(8, listed));
    const without = configText(version, nodes);
    hint(store, 3, 2, without);
    const taken = answered(store, store.quorum({ role: "slave", leader: 3, term: 2 }), without);
    if (taken.length > 0) store.persist(taken);
    return store;
  }

  it("does not apply an older revision that a much delayed datagram attributes to a master", () => {
    const { state, nowUs } = offeredWithout(5);
    expect(state.config.nodes.map(({ id }) => id)).toEqual([1, 2, 3, 4]);
    expect(configStoreProblems(state, nowUs).map(({ code }) => code)).toContain("NOT_LISTED");
  });

  it("applies the revision of a master that has removed it from the list", () => {
    expect(offeredWithout(8).state.config.nodes.map(({ id }) => id)).toEqual([1, 2, 3]);
  });

  it("takes the cluster's current revision when no peer has the one that its disk lost", () => {
    const store = new TestStore(2, configText(1, nodes));
    const promised = { ...alone, stored: refOf(4, configText(6, nodes)) };
    store.quorum(promised);
    hint(store, 3, 3, configText(5, nodes));
    store.nowUs += 3_000_000;
    expect(store.quorum(promised)).toEqual([]);
    expect(hint(store, 3, 5, newest)).toMatchObject([{ kind: "fetch", from: 3, ref: refOf(5, newest) }]);
  });

  it("discards the fetched revision when a master is known again", () => {
    const store = leftBehind();
    store.nowUs += 3_000_000;
    const [fetch] = store.quorum(alone);
    if (fetch?.kind !== "fetch") throw new Error("nothing was fetched");
    store.quorum({ role: "slave", leader: 1, term: 6 });
    const reason = { code: receivedCode("TEST"), message: "test" };
    const { attempt, ref } = fetch;
    expect(store.give({ kind: "fetched", attempt, ref, text: newest, reason })).toEqual([]);
  });
});

it("repeats an announcement as soon as the evaluator turns out to have missed it", () => {
  const store = master();
  const { ref } = store.state.stored;
  const heard = (stored: typeof ref, laterUs: number) => {
    store.nowUs += laterUs;
    const message = quorumMessage({ ...leading, node: 1, stampUs: store.nowUs, stored });
    const { state, effects } = stepConfigStore(
      store.state,
      { kind: "quorum", message },
      store.nowUs,
      modelTools,
    );
    store.state = state;
    return effects.some(({ kind }) => kind === "announce");
  };
  expect(heard(ref, 1_000_000)).toBe(false);
  expect(heard({ ...ref, version: ref.version - 1 }, 1_000_000)).toBe(true);
  expect(heard({ ...ref, version: ref.version - 1 }, 1000)).toBe(false);
});
