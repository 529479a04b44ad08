/** The rules of a move with disks (ADR 117), for the unit tests and the mutations. */
import {
  type DesiredVm,
  type DiskMove,
  MOVE_HOLD_ID,
  type PlacementName,
  type VmInventory,
  type VmOrder,
  type VmRecord,
} from "@quorate/contracts";
import { awaitsDisks, createVmHostState } from "../../src/index.ts";
import { HostBench, OURS, recordAt, run } from "./host-bench.ts";
import { instance, MasterBench, OLD, record } from "./master-bench.ts";

const TARGET: PlacementName = { term: 1, number: 11 };
const LOCAL = { storage: "local", gated: false, storages: ["/old/a"] } satisfies Partial<VmRecord>;

const MOVE: DiskMove = {
  images: [
    { target: "vda", from: "/old/a", to: "/new/a", fileId: "7", format: "raw", sizeBytes: 9, usedBytes: 5 },
  ],
  media: [],
  definition: { from: "a", to: "moved a" },
  storages: ["/new/a"],
};

const handedOver = (placement: PlacementName, from: number, to: number): VmRecord => ({
  ...recordAt(placement),
  ...LOCAL,
  released: { to: TARGET, disks: { from, to, move: MOVE } },
});

const INCOMING: VmOrder = {
  kind: "incoming",
  vm: "a",
  placement: TARGET,
  from: 2,
  record: { ...recordAt(OURS), ...LOCAL },
  disks: MOVE,
};
const CLAIM: VmOrder = { kind: "run", vm: "a", placement: TARGET, record: handedOver(OURS, 2, 1), waitUs: 0 };
const GIVE_UP = { kind: "destroy", vm: "a", owner: 2, forget: false } as const;

function ordered(bench: HostBench, order: VmOrder): HostBench {
  bench.assign([order]);
  bench.run(1_500_000);
  return bench;
}

function idleHost(records: VmRecord[] = []): HostBench {
  const bench = new HostBench(records);
  bench.run(1_200_000);
  return bench;
}

function completeTarget(): HostBench {
  const bench = ordered(idleHost(), INCOMING);
  bench.copies = [{ vm: "a", state: "incoming-complete" }];
  bench.input({ kind: "changed" });
  bench.run(100_000);
  return bench;
}

function storedBy({ done }: HostBench): VmInventory {
  return done.findLast((step) => step.kind === "save-records") ?? { records: [] };
}

/** As after a power cut. */
function restarted(before: HostBench): HostBench {
  const bench = new HostBench();
  bench.state = createVmHostState(bench.state.config, storedBy(before), 2, bench.nowUs);
  return bench;
}

const settled = ({ done }: HostBench) =>
  done.flatMap((step) => (step.kind === "settle-arrival" ? step.isKept : []));

function source(): HostBench {
  const bench = ordered(idleHost(), { ...run(), record: { ...recordAt(OURS), ...LOCAL } } as VmOrder);
  bench.held.add("migrate-instance");
  return bench;
}

const migrate = (disks?: DiskMove): VmOrder => ({
  kind: "migrate",
  vm: "a",
  placement: OURS,
  to: 2,
  target: TARGET,
  disks,
});
const isSending = ({ steps }: HostBench) => steps.some(({ step }) => step.kind === "migrate-instance");

/** A new master. Node 2 has handed the disks over to node 3. */
function afterHandOver(): MasterBench {
  const master = new MasterBench();
  master.hosts.set(2, { copies: [], records: [handedOver(OLD, 2, 3)], change: {} });
  master.replica();
  return master;
}

function orderToSource(committed: Partial<VmRecord>, isTargetLost = false): VmOrder | undefined {
  const master = afterHandOver();
  const claimed = record({ ...LOCAL, placement: TARGET, disksLeft: [{ node: 2, to: TARGET }] });
  master.hosts.set(3, { copies: [instance({ placement: TARGET })], records: [claimed], change: {} });
  const entry: DesiredVm = {
    record: record({ ...LOCAL, ...committed }),
    node: 3,
    serial: 0,
    setBy: {},
    createdBy: 0,
    isConfirmed: true,
  };
  master.input({ kind: "desired", changed: [entry], isComplete: true, term: master.term });
  master.advance([1, 2, 3]);
  if (isTargetLost) {
    master.fence(3);
    master.advance([1, 2]);
  }
  return master.orderTo(2);
}

const STOPPED_MOVE: DiskMove = { ...MOVE, isStopped: true };
const STOPPED = { ...LOCAL, wanted: "stopped" } satisfies Partial<VmRecord>;

/** A master that is asked to move a stopped VM from node 2 to node 3. */
function askedToMoveStopped(): MasterBench {
  const master = new MasterBench();
  master.hosts.set(2, { copies: [], records: [record({ ...STOPPED, released: { to: null } })], change: {} });
  master.replica();
  master.advance([1, 2, 3]);
  master.input({ kind: "move", vm: "a", to: 3, disks: STOPPED_MOVE });
  master.advance([1, 2, 3]);
  return master;
}

/** Node 2 reports the hold that it was ordered, with this change of its record. */
function reportHold(master: MasterBench, change: Partial<VmRecord> = {}): MasterBench {
  const { placement } = master.state.masterState?.table["a"] ?? { placement: OLD };
  const started = { definition: "a", gated: false, hold: MOVE_HOLD_ID };
  const records = [record({ ...STOPPED, placement, started, ...change })];
  master.hosts.set(2, { copies: [instance({ placement })], records, change: {} });
  master.advance([1, 2, 3]);
  return master;
}

function heldSource(): HostBench {
  const held = { ...recordAt(OURS), ...STOPPED, hold: { id: MOVE_HOLD_ID, node: 1 } };
  const bench = ordered(idleHost(), { ...run(), record: held } as VmOrder);
  bench.held.add("migrate-instance");
  return bench;
}

export const CASES: Record<string, () => boolean> = {
  "the target creates no file before it has stored the paths": () => {
    const bench = idleHost();
    bench.held.add("save-records");
    const wasEarly = ordered(bench, INCOMING).kinds().includes("receive-instance");
    bench.held.clear();
    bench.run(300_000);
    return !wasEarly && bench.kinds().includes("receive-instance");
  },
  "the target takes no data before its files exist": () => {
    const bench = idleHost();
    bench.held.add("receive-instance");
    const wasEarly = awaitsDisks(ordered(bench, INCOMING).state, "a", TARGET);
    bench.held.clear();
    bench.run(100_000);
    return !wasEarly && awaitsDisks(bench.state, "a", TARGET);
  },
  "one write stores the claim, the new definition and that the files are kept": () => {
    const bench = ordered(completeTarget(), CLAIM);
    const first = bench.done.find(
      (step) => step.kind === "save-records" && step.records.length > 0,
    ) as VmInventory;
    const [{ definition, storages, disksLeft } = {} as VmRecord] = first.records;
    const isSwitched = definition === "moved a" && storages.join() === "/new/a" && disksLeft?.[0]?.node === 2;
    return isSwitched && first.diskArrivals?.[0]?.isKept === true && settled(bench).join() === "true";
  },
  "the files keep their markers until the claim is stored": () => {
    const bench = completeTarget();
    bench.held.add("save-records");
    return settled(ordered(bench, CLAIM)).length === 0;
  },
  "a target keeps its files while it has the instance, and deletes them afterwards": () => {
    const bench = completeTarget();
    bench.assign([]);
    bench.run(500_000);
    return settled(bench).length === 0 && settled(ordered(bench, GIVE_UP)).join() === "false";
  },
  "a target that has lost the instance deletes its files, and does not claim the VM": () => {
    const bench = restarted(completeTarget());
    bench.held.add("settle-arrival");
    bench.run(1_200_000);
    const isDeleting = ordered(bench, CLAIM).steps.some(
      ({ step }) => step.kind === "settle-arrival" && !step.isKept,
    );
    return isDeleting && bench.state.vms["a"]?.record === null;
  },
  "a restarted target does not create the files again": () => {
    const bench = restarted(ordered(idleHost(), INCOMING));
    bench.run(1_200_000);
    return !ordered(bench, INCOMING).kinds().includes("receive-instance");
  },
  "the source's release names the host to which the disks went": () => {
    const bench = source();
    bench.held.clear();
    return storedBy(ordered(bench, migrate(MOVE))).records[0]?.released?.disks?.to === 2;
  },
  "so does the release of a source that was restarted meanwhile": () => {
    const bench = restarted(ordered(source(), migrate(MOVE)));
    bench.held.add("inspect-instances");
    bench.run(100_000);
    const inspection = bench.steps.find(({ step }) => step.kind === "inspect-instances");
    const migrations = [
      { vm: "a", placement: OURS, to: 2, target: TARGET, disks: MOVE, result: "completed" as const },
    ];
    bench.input({
      kind: "done",
      id: inspection?.id ?? 0,
      outcome: { kind: "instances-seen", instances: [], migrations },
    });
    bench.run(2_000_000);
    return storedBy(bench).records[0]?.released?.disks?.to === 2;
  },
  "a VM with a local disk is not sent without it": () =>
    isSending(ordered(source(), migrate(MOVE))) && !isSending(ordered(source(), migrate())),
  "a VM is not sent if its definition has changed since the plan": () =>
    !isSending(ordered(source(), migrate({ ...MOVE, definition: { from: "earlier", to: "moved" } }))),
  "a host that is being stopped cancels the move": () => {
    const bench = ordered(source(), migrate(MOVE));
    const wasEarly = bench.kinds().includes("cancel-migration");
    bench.input({ kind: "leave", leftUs: 1_800_000_000 });
    return !wasEarly && bench.steps.some(({ step }) => step.kind === "cancel-migration");
  },
  "the source deletes its images only on the order for that move": () => {
    const bench = idleHost([handedOver(OURS, 1, 2)]);
    const deletes = (disksLeftTo?: PlacementName) =>
      ordered(bench, { ...GIVE_UP, disksLeftTo })
        .kinds()
        .includes("delete-images");
    return (
      !deletes() &&
      !deletes(OURS) &&
      deletes(TARGET) &&
      storedBy(bench).records[0]?.released?.disks === undefined
    );
  },
  "the master gives that order only when the target's claim is committed, and has no record forgotten before":
    () => {
      const order = orderToSource({ placement: TARGET, disksLeft: [{ node: 2, to: TARGET }] });
      const isOrdered = order?.kind === "destroy" && order.disksLeftTo !== undefined;
      return isOrdered && orderToSource({ disksLeft: [{ node: 2, to: OURS }] }) === undefined;
    },
  "the source keeps its images if the VM is forgotten, and while the target is silent": () => {
    const moved = { placement: TARGET, disksLeft: [{ node: 2, to: TARGET }] };
    const orders = [orderToSource({ ...moved, wanted: "undefined" }), orderToSource(moved, true)];
    return orders.every((order) => order?.kind !== "destroy" || order.disksLeftTo === undefined);
  },
  "the source does not start the VM while the target is silent, even if that is off": () => {
    const master = afterHandOver();
    master.fence(3);
    master.advance([1, 2], 3_000_000);
    master.input({ kind: "confirm-off", node: 3 });
    master.advance([1, 2], 3_000_000);
    return master.runsAt().length === 0 && master.blockedFor() === "VM_LOCAL_STORAGE";
  },
  "the source starts the VM again only when the target has deleted its files": () => {
    const master = afterHandOver();
    master.hosts.set(3, { copies: [], records: [], change: { diskArrivals: ["a"] } });
    master.advance([1, 2, 3]);
    const wasEarly = master.runsAt().length > 0;
    master.hosts.set(3, { copies: [], records: [], change: {} });
    master.advance([1, 2, 3]);
    return !wasEarly && master.runsAt().join() === "2";
  },
  "the host of a stopped VM is ordered to hold its disks, and the target to expect them only afterwards":
    () => {
      const master = askedToMoveStopped();
      const order = master.orderTo(2);
      const isHold = order?.kind === "run" && order.record.hold?.id === MOVE_HOLD_ID;
      return isHold && master.orderTo(3) === undefined && reportHold(master).orderTo(3)?.kind === "incoming";
    },
  "that hold is stored only as the instance's, and ends with the request": () => {
    const [{ hold, started } = {} as VmRecord] = storedBy(heldSource()).records;
    const master = askedToMoveStopped();
    master.input({ kind: "cancel-move", vm: "a" });
    return (
      hold === undefined && started?.hold === MOVE_HOLD_ID && reportHold(master).orderTo(2)?.kind === "stop"
    );
  },
  "Quorate copies only the images of a held VM, and libvirt only those of a guest": () =>
    isSending(ordered(heldSource(), migrate(STOPPED_MOVE))) &&
    !isSending(ordered(source(), migrate(STOPPED_MOVE))) &&
    !isSending(ordered(heldSource(), migrate(MOVE))),
  "the target claims a stopped VM as a hold": () => {
    const released = { to: TARGET, disks: { from: 2, to: 1, move: STOPPED_MOVE } };
    const claim = { ...CLAIM, record: { ...recordAt(OURS), ...STOPPED, released } };
    return storedBy(ordered(completeTarget(), claim)).records[0]?.started?.hold === MOVE_HOLD_ID;
  },
  "the source of a stopped VM takes the disks back with a hold, once the target has deleted its files":
    () => {
      const master = new MasterBench();
      master.hosts.set(2, { copies: [], records: [{ ...handedOver(OLD, 2, 3), ...STOPPED }], change: {} });
      master.hosts.set(3, { copies: [], records: [], change: { diskArrivals: ["a"] } });
      master.replica();
      master.advance([1, 2, 3]);
      const wasEarly = master.orderTo(2) !== undefined;
      master.hosts.set(3, { copies: [], records: [], change: {} });
      master.advance([1, 2, 3]);
      const order = master.orderTo(2);
      const isHold = order?.kind === "run" && order.record.hold?.id === MOVE_HOLD_ID;
      return !wasEarly && isHold && reportHold(master).orderTo(2)?.kind === "stop";
    },
  "a start, a hold or a new definition ends the move of a stopped VM": () => {
    const hold = { id: "11111111-1111-4111-8111-111111111111", node: 2 };
    const goesOn = (change: Partial<VmRecord>) =>
      reportHold(reportHold(askedToMoveStopped()), { ...change, revision: 9 }).orderTo(3)?.kind ===
      "incoming";
    return goesOn({}) && !goesOn({ wanted: "running" }) && !goesOn({ hold }) && !goesOn({ definition: "b" });
  },
};
