/** Answers the other hosts' `quorate status`. The supervisor does, because it outlives the services. */
import { QuorateError } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";
import { hostNamesOf } from "../host-names.ts";
import { type locateNode, type Snapshot, snapshotOver } from "./snapshot.ts";
import { forPeople, statusOf } from "./status.ts";
import { vmGuarantees, vmProblems } from "./vms.ts";

export function serveHostStatus(bus: Bus, where: ReturnType<typeof locateNode>): void {
  // Hosts that ask at the same time share one answer.
  let pending: Promise<ReturnType<typeof hostStatusOf>> | undefined;
  bus.serve("supervisor", "status", () => {
    pending ??= snapshotOver(bus, where, { asksMaster: false, withoutVms: true })
      .then(hostStatusOf)
      .catch((error: unknown) => {
        // A query must never end the supervisor.
        throw new QuorateError("TOOL_FAILED", String(error), "Run there: quorate status", { cause: error });
      })
      .finally(() => (pending = undefined));
    return pending;
  });
}

function hostStatusOf(snapshot: Snapshot) {
  const { machines } = snapshot;
  const hosts = hostNamesOf(snapshot);
  // The snapshot lists no VMs, so nothing may be concluded about them.
  const { degraded, guarantees } = statusOf({ ...snapshot, machines: machines?.value ? null : machines });
  return {
    problems: [...degraded, ...vmProblems(machines).map((problem) => forPeople(problem, hosts))],
    gaps: [...guarantees, ...(machines?.value ? vmGuarantees(machines) : [])].flatMap(
      ({ name, inForce, detail }) => (inForce ? [] : { name, detail }),
    ),
  };
}
