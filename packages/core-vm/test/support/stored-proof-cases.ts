/** The rules for stored proofs whose violation needs more coincidences than a seed draws. The mutations run them too. */
import type { StoredProof, StoredProofs, VmRecord, VmReport } from "@quorate/contracts";
import { THIS_RELEASE } from "./marked.ts";
import { instance, MasterBench, OLD, record, TOKEN_US, withRunningVm } from "./master-bench.ts";

const OFF: StoredProof = { source: "operator", incarnation: 1, placements: { a: OLD }, mayRun: [] };
const DEPARTED: StoredProof = { source: "departure", incarnation: 1, placements: {}, mayRun: [] };
const UNGATED = record({ gated: false });
const ENDED = record({ gated: false, released: { to: null } });

function store(master: MasterBench, proofs: StoredProofs): void {
  master.input({ kind: "desired", changed: [], proofs, isComplete: true, term: master.term });
}

/** A new master beside node 2, which is silent. `before` happens before it becomes master. */
function heir(
  entry: StoredProofs[number],
  own: VmRecord,
  before: (master: MasterBench) => void = () => {},
): MasterBench {
  const master = new MasterBench();
  for (const host of master.hosts.values()) host.change = THIS_RELEASE;
  if (own.released !== null) master.hosts.get(3)?.records.push(own);
  before(master);
  master.nowUs += 2 * TOKEN_US;
  master.fence(2);
  store(master, { 2: entry });
  master.replica(own.released === null ? [{ node: 2, record: own }] : []);
  master.advance([1, 3], 2 * TOKEN_US);
  return master;
}

function reportFrom(master: MasterBench, node: number, change: Partial<VmReport>): void {
  const host = master.hosts.get(node);
  if (host !== undefined) host.change = { ...THIS_RELEASE, ...change };
  master.answer(node);
}

const starts = (master: MasterBench) => master.runsAt().length > 0;
const revokes = ({ proofCommits }: MasterBench) =>
  JSON.stringify(proofCommits.at(-1)) === JSON.stringify({ proofs: {}, isOptional: false });

/** Node 2 runs an ungated VM, reports `last`, and falls silent. */
function afterSilence(last: Partial<VmReport>): MasterBench {
  const master = withRunningVm({ gated: false });
  store(master, {});
  for (const node of [1, 3]) reportFrom(master, node, {});
  reportFrom(master, 2, last);
  master.fence(2);
  master.advance([1, 3], 3 * TOKEN_US);
  return master;
}

export const CASES: Record<string, () => boolean> = {
  "a later master starts a VM on a stored proof, and keeps the proof": () => {
    const master = heir(OFF, UNGATED);
    return starts(master) && master.codes.includes("HOST_STILL_OFF") && master.proofCommits.length === 0;
  },
  "a later master starts a VM that a departed host did not have": () => starts(heir(DEPARTED, ENDED)),
  "a departure proves nothing about a VM that it may have left running": () =>
    !starts(heir({ ...DEPARTED, mayRun: ["a"] }, ENDED)),
  "an announcement proves nothing, and is removed": () => {
    const master = heir("announced", UNGATED);
    return !starts(master) && revokes(master);
  },
  "a proof does not hold for a later boot": () =>
    !starts(heir(OFF, UNGATED, (master) => reportFrom(master, 2, { incarnation: 2 }))),
  "a proof does not hold once its host has adopted a VM": () =>
    !starts(heir({ ...OFF, placements: {} }, UNGATED)),
  "a proof does not hold beside a host with 1.1.0": () => {
    const master = heir(OFF, UNGATED, (each) => reportFrom(each, 3, { features: ["lease-grace"] }));
    return !starts(master) && revokes(master);
  },
  "a host that is heard loses its proof": () => {
    const master = heir(OFF, UNGATED);
    master.input({ kind: "heard", hosts: [{ node: 2, atUs: master.nowUs }] });
    master.advance([1, 3], 3 * TOKEN_US);
    return revokes(master) && master.state.masterState?.proofs[2] === undefined;
  },
  "a returning host starts no VM until its entry is removed": () => {
    const local = record({ gated: false, storage: "local", released: { to: null } });
    const master = new MasterBench();
    master.hosts.get(2)?.records.push(local);
    store(master, { 2: "announced" });
    master.replica();
    master.advance([1, 2, 3]);
    const waits = master.assignments.has(2) && !starts(master);
    store(master, {});
    master.advance([1, 2, 3]);
    return waits && master.runsAt().join() === "2";
  },
  "a late announcement takes no order from a host that runs": () => {
    const master = withRunningVm();
    store(master, { 2: "announced" });
    master.advance([1, 2, 3]);
    return master.runsAt().join() === "2" && revokes(master);
  },
  "a move that waits for a proof names the host and the remedy": () => {
    const master = new MasterBench();
    master.hosts.set(1, { copies: [instance()], records: [UNGATED], change: {} });
    master.input({
      kind: "config",
      config: { ...master.state.config, policy: { ...master.state.config.policy, blocked: [1] } },
    });
    master.fence(2);
    master.replica();
    master.advance([1, 3], 2 * TOKEN_US);
    return master.state.blocked["a"]?.message.includes("quorate node confirm-off 2") === true;
  },
  "a node that only restarts is not stored": () =>
    afterSilence({ leaving: true, keepsLocal: true }).proofCommits.length === 0,
  "no live migration begins before the records are read": () => {
    const master = withRunningVm();
    master.input({ kind: "desired", changed: [], isComplete: true, term: master.term - 1 });
    master.input({ kind: "move", vm: "a", to: 3 });
    master.advance([1, 2, 3]);
    const waits = master.orderTo(3) === undefined;
    store(master, {});
    master.advance([1, 2, 3]);
    return waits && master.orderTo(3)?.kind === "incoming";
  },
  "a departure is announced first, and then stored with the VMs that stayed": () => {
    const master = afterSilence({ leaving: true, copies: [instance({ stays: true })] });
    const isAnnounced = master.proofCommits.at(-1)?.proofs[2] === "announced";
    store(master, { 2: "announced" });
    const entry = master.proofCommits.at(-1)?.proofs[2];
    return (
      isAnnounced && typeof entry === "object" && entry.source === "departure" && entry.mayRun.join() === "a"
    );
  },
  "a host that has only fallen silent is not stored": () => afterSilence({}).proofCommits.length === 0,
  "nothing is stored while a host is about to go back to 1.1.0": () =>
    afterSilence({ leaving: true, goesBack: true }).proofCommits.length === 0,
};
