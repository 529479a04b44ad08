import { vmSubject, type NodeId, VmReportSchema, VmAssignmentSchema } from "@quorate/contracts";
import type { Bus, BusSubscription } from "@quorate/runtime";
import type { VmParts } from "./machine-parts.ts";

/** Subscribes the components to libvirt's events, to the other hosts' reports and to the master's assignments. */
export function hearVms(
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
  }: VmParts,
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
    bus.subscribeRepeated(vmSubject(clusterName, "*", "report"), VmReportSchema, (report) => {
      machines.toMaster({ kind: "report", report });
      desired.onReport(report);
      portals.onReport(report);
      offers.hear(report);
      firmware.hear(report);
    }),
    bus.subscribeRepeated(vmSubject(clusterName, node, "statement"), VmAssignmentSchema, (statement) => {
      upkeep.fetchFor(statement);
      machines.toHost({ kind: "statement", statement });
      upkeep.review();
    }),
  ];
}
