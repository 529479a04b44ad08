/** Directed cases for the messages that only say that nothing has changed. Each returns whether its rule held. */
import { mayAbridgeReport } from "../../src/report-sender.ts";
import { running } from "./host-bench.ts";
import { MasterBench, withRunningVm } from "./master-bench.ts";

/** Whether a host abridges its report after `heard` have reported. */
function abridges(heard: number[], hasLease = true): boolean {
  const [host, master] = [running(), new MasterBench()];
  master.nowUs = host.nowUs;
  master.advance(heard, 100_000);
  return mayAbridgeReport(hasLease ? host.state : { ...host.state, grant: null }, master.state, master.nowUs);
}

const ALL = [1, 2, 3];

export const CASES: Record<string, () => boolean> = {
  "the repetition of a missed report does not make the older one current": () => {
    const master = withRunningVm();
    const known = master.state.sequences[2] ?? 0;
    const isTaken = (since: number, sequence: number) => {
      master.nowUs += 1000;
      master.input({ kind: "report-unchanged", report: { node: 2, incarnation: 1, since, sequence } });
      return master.state.reportedAtUs[2] === master.nowUs;
    };
    return isTaken(known, known + 1) && !isTaken(known + 2, known + 3);
  },
  "a host does not acknowledge an assignment of which it has only the number": () => {
    const host = running();
    if (host.state.assignment === null) return false;
    const { orders: _orders, ...known } = host.state.assignment;
    host.input({ kind: "statement-unchanged", assignment: { ...known, number: known.number + 1 } });
    return host.state.adopted.number === known.number;
  },
  "a host without a lease sends its whole report": () => abridges(ALL) && !abridges(ALL, false),
  "a silent member gets whole reports": () => !abridges([1, 2]),
  "the master acts when it hears a host outside the view, and not when it hears a member": () => {
    const master = withRunningVm();
    master.fence(3);
    master.advance([1, 2]);
    master.endsBatches = false;
    const causesPass = (node: number) => {
      master.nowUs += 1000;
      const before = master.state.masterState?.pace;
      master.input({ kind: "heard", hosts: [{ node, atUs: master.nowUs }] });
      return master.state.masterState?.pace !== before;
    };
    return !causesPass(2) && causesPass(3);
  },
};
