import { machineSubject, type NodeId, VmReportSchema, VmStatementSchema } from "@quorate/contracts";
import type { Bus, BusSubscription } from "@quorate/runtime";
import type { MachineParts } from "./machine-parts.ts";

/** What the parts hear of libvirt, of the other hosts and of the master, from now on. */
export function hearMachines(
  bus: Bus,
  { node, clusterName }: { node: NodeId; clusterName: string },
  {
    machines,
    hypervisor,
    holder,
    running,
    networks,
    portals,
    offers,
    firmware,
    upkeep,
    records,
    desired,
  }: MachineParts,
): BusSubscription[] {
  hypervisor.onChange((what) => {
    if (what === "state") {
      machines.toHost({ kind: "changed" });
      holder.reviewOutsiders();
      firmware.poll();
    }
    running.look();
  });
  return [
    ...records.start(),
    bus.subscribeLocal("peers", (message) => {
      const heard = message.peers.flatMap(({ node: peer, lastHeardUs }) =>
        lastHeardUs === null ? [] : [{ node: peer, atUs: lastHeardUs }],
      );
      networks.take(message);
      machines.onSeen(heard.map((each) => each.node));
      machines.onHeard(heard);
    }),
    bus.subscribeRepeated(machineSubject(clusterName, "*", "report"), VmReportSchema, (report) => {
      machines.toMaster({ kind: "report", report });
      desired.onReport(report);
      portals.onReport(report);
      offers.hear(report);
      firmware.hear(report);
    }),
    bus.subscribeRepeated(machineSubject(clusterName, node, "statement"), VmStatementSchema, (statement) => {
      upkeep.fetchFor(statement);
      machines.toHost({ kind: "statement", statement });
      upkeep.review();
    }),
  ];
}
