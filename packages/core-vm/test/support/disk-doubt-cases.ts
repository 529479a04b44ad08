/** Directed cases for a VM whose newest data may be in another image (ADR 109). Each returns whether its rule held. */
import type { DiskDoubt, VmRecord } from "@quorate/contracts";
import { HostBench, OURS, recordAt, running } from "./host-bench.ts";
import { record, TOKEN_US, withRunningVm } from "./master-bench.ts";

export const DOUBT: DiskDoubt = { target: "vda", cause: "merge", stored: "/a", other: "/b", otherXml: "" };
const EARLIER = { term: 1, number: 1 };

function afterFailure(change: Partial<VmRecord>): string {
  const master = withRunningVm(change);
  master.fence(2);
  master.advance([1, 3], 4 * TOKEN_US);
  return master.codes.includes("VM_PLACED") ? "placed" : String(master.blockedFor());
}

/** Returns a host that has been ordered to start the VM, and has not finished that. */
function starting(before: Partial<VmRecord>): HostBench {
  const bench = new HostBench();
  bench.held.add("start-instance");
  bench.run(1_200_000);
  const ordered = { ...recordAt(EARLIER), ...before };
  bench.assign([{ kind: "run", vm: "a", placement: OURS, record: ordered, waitUs: 0 }]);
  bench.run(300_000);
  return bench;
}

const examines = ({ steps }: HostBench) =>
  steps.some(({ step }) => step.kind === "start-instance" && step.record.mayBeStale === true);
const savedOf = ({ state }: HostBench) => state.vms["a"]?.saved;

export const CASES: Record<string, () => boolean> = {
  "a VM with a doubt is not placed, unless it has got another definition": () =>
    afterFailure({ diskDoubts: { definition: record().definition, disks: [DOUBT] } }) ===
      "VM_DISK_IN_DOUBT" &&
    afterFailure({ diskDoubts: { definition: "earlier", disks: [DOUBT] } }) === "placed",
  "a failover examines the images, and a start after a stop does not": () =>
    examines(starting({})) && !examines(starting({ released: { to: null } })),
  "a restart examines them too, after a crash of the VM or of its host": () => {
    const crashed = running();
    crashed.copies = [];
    crashed.input({ kind: "changed" });
    crashed.run(TOKEN_US);
    const rebooted = new HostBench([{ ...recordAt(OURS), started: { definition: "d", gated: true } }]);
    rebooted.run(2 * TOKEN_US);
    const stopped = running();
    stopped.assign([{ kind: "stop", vm: "a", placement: OURS }]);
    stopped.copies = [];
    stopped.input({ kind: "changed" });
    stopped.run(TOKEN_US);
    const marks = [crashed, rebooted, stopped]
      .map(savedOf)
      .map((saved) => saved?.released && saved.mayBeStale);
    return marks[0] === true && marks[1] === true && marks[2] === undefined;
  },
  "a host stores its doubt before it gives the VM back": () => {
    const bench = starting({});
    const [start] = bench.steps.splice(0);
    const outcome = { kind: "disks-in-doubt", vm: "a", definition: "d" } as const;
    bench.input({ kind: "done", id: start?.id ?? 0, outcome: { ...outcome, disks: [DOUBT] } });
    bench.run(TOKEN_US);
    return savedOf(bench)?.released != null && savedOf(bench)?.diskDoubts?.disks.length === 1;
  },
  "a choice holds for one start, and a failed start does not use it up": () => {
    const [failed, started] = [starting({ chosenImages: ["/a"] }), starting({ chosenImages: ["/a"] })];
    failed.failing.add("start-instance");
    for (const bench of [failed, started]) {
      bench.held.clear();
      bench.run(TOKEN_US);
    }
    const left = [failed, started]
      .map(savedOf)
      .map((saved) => `${saved?.chosenImages?.[0]} ${saved?.mayBeStale}`);
    return left.join() === "/a true,undefined true";
  },
};
