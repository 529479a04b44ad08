/** Directed cases for how commands reach a host's record (ADR 51). Each returns whether its rule held. */
import type { DesiredVm, VmRecord } from "@quorate/contracts";
import { Inventory } from "../../src/cluster/inventory.ts";
import { CommandApplier, followingRecord, recordChange, withDesired } from "../../src/index.ts";
import { ClusterReader } from "../../src/readers/cluster-reader.ts";
import { at, command, created, give, placedAfterFailover, writer } from "./commands.ts";
import { HostBench } from "./host-bench.ts";
import { MasterBench, record } from "./master-bench.ts";

type Stored = ReturnType<typeof at>;

const STOP = { wanted: "stopped" } as const;
const RELEASED = { released: { to: null } } as const;

/** Lists the hosts among `nodes` that would write a record, such as "1 3". Node 1 is the master. */
function writers(stored: Stored | undefined, entry: DesiredVm, nodes = [1, 2, 3]): string {
  return nodes.filter((node) => recordChange(stored, entry, { ...writer(node), nodes }) !== null).join(" ");
}

/** The same for a VM whose host was removed from the node list. */
function heirs(change: Partial<VmRecord>, settings: Partial<VmRecord> = STOP): string {
  return writers(at(2, change), command(settings, at(2, change)), [1, 3]);
}

function confirmed(stored: Stored, before?: DesiredVm): DesiredVm {
  const entry = followingRecord(stored, before, () => false);
  if (entry === null) throw new Error("the entry needs no update");
  return entry;
}

/** Returns the applier of node 1, which has these records and has read this entry. No host has reported to it. */
function applierOf(records: VmRecord[], entry: DesiredVm, hasInspected = true) {
  const [host, master] = [new HostBench(records), new MasterBench()];
  const states = { host: () => host.state, relocator: () => master.state, nowUs: () => master.nowUs };
  const applier = new CommandApplier({
    get host() {
      return host.state;
    },
    cluster: new ClusterReader(states),
    inventory: new Inventory(states.host, () => master.state.cluster),
    toHost: (input) => host.input(input),
  });
  if (hasInspected) host.run(100_000);
  give(master, entry);
  return { applier, host, master };
}

export const CASES: Record<string, () => boolean> = {
  "a command is applied once": () => writers(at(2, { applied: 1, revision: 2 }), command(STOP)) === "",
  "only the host with the newest record writes it": () => writers(at(2), command(STOP)) === "2",
  "a host does not write a record that may run under a later placement": () =>
    writers(at(2), command(STOP, at(2, { placement: { term: 9, number: 1 } }))) === "",
  "a forgotten VM ends before a new one gets its record": () => {
    const entry = created({}, [], at(1), command({ wanted: "undefined" }, at(1)));
    return writers(at(1), entry) === "" && writers(at(1, RELEASED), entry) === "1";
  },
  "a record that no host has is taken over only if it is released, and by the host that the entry names":
    () =>
      writers(undefined, command(STOP)) === "" && writers(undefined, command(STOP, at(2, RELEASED))) === "2",
  "only the master takes over from a removed host": () => heirs({}) === "1",
  "an ungated VM is not taken over from a removed host": () => heirs({ gated: false }) === "",
  "a VM that should run, or has local disks, is not taken over from a removed host": () =>
    heirs({}, { prio: 1 }) === "" && heirs({ storage: "local" }) === "",
  "a host applies nothing before it has inspected its instances": () =>
    !applierOf([], created({}, []), false).applier.isReady && applierOf([], created({}, [])).applier.isReady,
  "a host restores a confirmed entry when all hosts have reported, and not before": () => {
    const { applier, master } = applierOf([], confirmed(at(1, { ...STOP, ...RELEASED })));
    const before = applier.pending().length;
    for (const node of [1, 2, 3]) master.answer(node);
    return before === 0 && applier.pending().length === 1;
  },
  "an entry that was replaced while its definition was fetched is not applied": () => {
    const entry = command({ definition: "second" }, at(1));
    const { applier, master } = applierOf([record()], entry);
    const preparation = applier.prepare(entry);
    give(master, command({ definition: "third" }, at(1), entry));
    return applier.apply(preparation, {}) === "try-again";
  },
  "a definition that the host has changed during the fetch is not overwritten": () => {
    const entry = command({ definition: "second" }, at(1));
    const { applier, host } = applierOf([record()], entry);
    const preparation = applier.prepare(entry);
    const {
      placement: _p,
      revision: _r,
      released: _e,
      ...settings
    } = record({ definition: "on a snapshot" });
    host.input({ kind: "define", record: settings });
    return (
      applier.apply(preparation, {}) === "try-again" &&
      applier.apply(applier.prepare(entry), {}) === "applied"
    );
  },
  "a command that the host's core has refused is tried again": () => {
    const entry = created({}, []);
    const { applier, host } = applierOf([], entry, false);
    host.copies = [{ vm: "a", state: "running" }];
    host.run(100_000);
    return applier.apply(applier.prepare(entry), {}) === "try-again";
  },
  "a new VM inherits nothing from the forgotten one of its name": () => {
    const old = at(1, RELEASED);
    const entry = created({}, [], old, command({ wanted: "undefined" }, old));
    return applierOf([old.record], entry).applier.prepare(entry).previous === null;
  },
  "a new placement cannot undo a stop that the previous owner confirms later": () =>
    [undefined, confirmed(at(2))].every((entry) => {
      const unheard = placedAfterFailover(at(2), entry);
      // The old host is back and confirms the stop, while the host with the newer placement is not heard.
      const stop = confirmed(at(2, { ...STOP, applied: 1, revision: 2 }), command(STOP, at(2), entry));
      return withDesired(unheard, stop).record.wanted === "stopped";
    }),
  "a new placement retains an earlier version's changes since the last command": () => {
    const entry = confirmed(at(2, { applied: 1, prio: 3 }), command({ prio: 3 }));
    return withDesired(placedAfterFailover(at(2, { revision: 5, prio: 9 }), entry), entry).record.prio === 9;
  },
  "a new placement does not count a definition as applied that waits for a snapshot": () => {
    const entry = command({ definition: "new", snapshot: null });
    const placed = placedAfterFailover(
      at(2, { revision: 2, definition: "top", snapshot: "/top.qcow2" }),
      entry,
    );
    return placed.record.applied === 0;
  },
  "a host that returns with a newer placement gets every command that it missed": () => {
    const unheard = placedAfterFailover(at(2), undefined);
    const stopped = at(2, { ...STOP, applied: 1, revision: 2 });
    const ranked = at(2, { ...STOP, prio: 3, applied: 2, revision: 3 });
    const second = confirmed(ranked, command({ prio: 3 }, stopped, confirmed(stopped, command(STOP))));
    const entry = command({ prio: 4 }, ranked, command({ move: "restart" }, ranked, second));
    const results = [withDesired(unheard, entry), recordChange(unheard, entry, writer(unheard.node))];
    return results.every((result) => result?.record.wanted === "stopped" && result.record.prio === 4);
  },
  "a command that is done does not undo what an earlier version has changed since": () => {
    const ranked = at(2, { prio: 3, applied: 1, revision: 2 });
    const entry = command(STOP, ranked, confirmed(ranked, command({ prio: 3 })));
    return withDesired(at(2, { prio: 9, revision: 3 }), entry).record.prio === 9;
  },
  "nor does it after a failover during which a definition waits for a snapshot": () => {
    const ranked = at(2, { prio: 3, applied: 1, revision: 2 });
    const entry = command(
      { definition: "new", snapshot: null },
      ranked,
      confirmed(ranked, command({ prio: 3 })),
    );
    const placed = placedAfterFailover(at(2, { prio: 9, revision: 3, snapshot: "/top.qcow2" }), entry);
    return withDesired(placed, entry).record.prio === 9;
  },
  "a confirmed definition outlasts the next command while it waits for a returning host's snapshot": () => {
    const unheard = placedAfterFailover(at(2, { snapshot: "/top.qcow2" }), undefined);
    const define = { definition: "new", snapshot: null };
    const entry = confirmed(at(2, { ...define, applied: 1, revision: 2 }), command(define));
    return command({ prio: 3 }, unheard, entry).record.definition === "new";
  },
};
