/** Directed cases for the domains that Quorate was not given (ADR 89). Each returns whether its rule held. */
import type { VmOrder } from "@quorate/contracts";
import { identityOf, type SeenInstance } from "../../src/index.ts";
import { HostBench, OURS, recordAt, run, running } from "./host-bench.ts";

const STATES = ["running", "paused", "incoming", "incoming-complete", "migrating", "moved-out"] as const;
const DESTROY: VmOrder = { kind: "destroy", vm: "a", owner: 2, forget: false };
const INCOMING: VmOrder = { kind: "incoming", vm: "a", placement: OURS, from: 2, record: recordAt(OURS) };
const SAME: SeenInstance = { vm: "a", state: "running" };
const OTHER: SeenInstance = { ...SAME, identity: "other" };
const UNKNOWN: SeenInstance = { ...SAME, identity: "unknown" };
const HANDED_BACK = { ...recordAt(OURS), wanted: "undefined", handedBack: { process: "1" } } as const;

function see(bench: HostBench, ...copies: SeenInstance[]): HostBench {
  bench.copies = copies;
  bench.input({ kind: "changed" });
  bench.run(300_000);
  return bench;
}

function ordered(orders: VmOrder[], domain: SeenInstance, bench = new HostBench()): HostBench {
  see(bench, domain).run(1_000_000);
  bench.assign(orders);
  bench.run(1_000_000);
  return bench;
}

function isUntouched({ done }: HostBench): boolean {
  return done.every((step) => !/-instance$|^cancel-migration$/.test(step.kind) || "isGone" in step);
}

function reported({ reports }: HostBench): string {
  return (reports.at(-1)?.copies ?? []).map(({ state }) => state).join();
}

export const CASES: Record<string, () => boolean> = {
  "a domain without an order causes no step, and is reported for as long as it exists": () => {
    const bench = ordered([], SAME);
    const shows = (state: SeenInstance["state"]) => reported(see(bench, { ...SAME, state })) === state;
    const isFollowed = STATES.every((first) =>
      STATES.every((next) => shows(first) && shows(next) && reported(see(bench)) === ""),
    );
    return isFollowed && bench.kinds().length === 0 && bench.reasons.every((code) => code === "VM_FOREIGN");
  },
  "no order reaches a domain that is not proven to have the VM's UUID": () =>
    [DESTROY, run(), INCOMING].every((order) =>
      [OTHER, UNKNOWN].every((domain) => isUntouched(ordered([order], domain))),
    ),
  "a domain that has only the VM's name does not keep it from starting on another host": () => {
    const bench = ordered([run()], OTHER);
    const { failures, records } = bench.reports.at(-1) ?? {};
    return (
      reported(bench) === "" && failures?.[0]?.code === "MACHINE_EXISTS" && records?.[0]?.released != null
    );
  },
  "a domain that has taken the name of a placed instance is not taken for it": () => {
    const bench = see(running(), OTHER);
    bench.run(2_000_000, "none");
    return isUntouched(bench) && reported(bench) === "";
  },
  "a placed instance whose UUID is not known keeps its placement": () => {
    const bench = running();
    bench.held.add("reset-storage");
    see(bench, UNKNOWN);
    return isUntouched(bench) && bench.reports.at(-1)?.copies[0]?.confirmed === true;
  },
  "a second instance is destroyed, and the log says why": () => {
    const { copies, recorded } = ordered([DESTROY], SAME);
    return (
      copies.length === 0 &&
      recorded.some(({ code, message }) => code === "VM_DESTROYED" && message.includes("node 2"))
    );
  },
  "an order to forget a record destroys nothing": () =>
    isUntouched(ordered([{ ...DESTROY, forget: true }], SAME)),
  "a second instance whose order is withdrawn is unmanaged again": () => {
    const bench = new HostBench();
    bench.failing.add("destroy-instance");
    ordered([DESTROY], SAME, bench).assign([]);
    bench.done = [];
    see(bench, { ...SAME, state: "moved-out" }).run(5_000_000);
    return isUntouched(bench) && bench.reasons.filter((code) => code === "VM_DESTROYED").length === 1;
  },
  "a host is not clean while it cannot tell whether it has a second instance": () => {
    const cleanWith = (domain: SeenInstance) => {
      const bench = ordered([DESTROY], domain);
      bench.run(500_000, "out");
      return bench.clean;
    };
    return cleanWith(UNKNOWN) === null && cleanWith(OTHER) !== null;
  },
  "a released VM may be migrated away": () => {
    const bench = new HostBench([HANDED_BACK], 2);
    bench.open = [{ vm: "a", network: true, storage: true, remainingUs: 700_000 }];
    // A cancellation that succeeds without an effect would be repeated without end.
    bench.failing.add("cancel-migration");
    ordered([run()], SAME, bench);
    for (const state of ["migrating", "moved-out"] as const) see(bench, { ...SAME, state });
    return isUntouched(bench);
  },
  "the UUID of a released or forgotten VM proves nothing on another host": () => {
    const { state } = ordered([DESTROY], UNKNOWN);
    const forgotten = { ...recordAt(OURS), wanted: "undefined", released: { to: null } } as const;
    return [HANDED_BACK, forgotten].every(
      (record) => identityOf(state, "a", record)?.definitions.length === 0,
    );
  },
  "an unmanaged domain does not keep the watchdog armed that this incarnation armed for another VM": () => {
    const record = { ...recordAt(OURS), gated: false };
    const order: VmOrder = { kind: "run", vm: "a", placement: OURS, record, waitUs: 0 };
    const bench = ordered([order], { ...UNKNOWN, vm: "b" }, new HostBench([], 1, 5_000_000));
    bench.assign([DESTROY]);
    bench.run(1_000_000);
    return bench.kinds().includes("disarm-watchdog");
  },
};
