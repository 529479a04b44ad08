import { vmSubject, type NodeId, VmReportSchema, VmAssignmentSchema } from "@quorate/contracts";
import type { Bus, BusSubscription } from "@quorate/runtime";
import type { VmComponents } from "./components.ts";

/** Subscribes the components to libvirt's events, to the other hosts' reports and to the master's assignments. */
export function subscribeComponents(
  bus: Bus,
  { node, clusterName }: { node: NodeId; clusterName: string },
  {
    vmLoop,
    hypervisor,
    ruleset,
    running,
    unmanaged,
    images,
    networks,
    portals,
    offers,
    firmware,
    recordReconciler,
    records,
    desiredReconciler,
    replicated,
  }: VmComponents,
): BusSubscription[] {
  hypervisor.onChange((what) => {
    if (what === "state") {
      for (const event of hypervisor.takeGuestEvents()) vmLoop.toHost({ kind: "guest", ...event });
      vmLoop.toHost({ kind: "changed" });
      ruleset.recheckOutsiders();
      firmware.poll();
    }
    running.poll();
    unmanaged.poll();
  });
  return [
    ...records.start(),
    bus.subscribeLocal("peers", (message) => {
      const heard = message.peers.flatMap(({ node: peer, lastHeardUs }) =>
        lastHeardUs === null ? [] : [{ node: peer, atUs: lastHeardUs }],
      );
      networks.onPeers(message);
      vmLoop.onSeen(heard.map((each) => each.node));
      vmLoop.onHeard(heard);
    }),
    bus.subscribeRepeated(vmSubject(clusterName, "*", "report"), VmReportSchema, (report) => {
      vmLoop.toMaster({ kind: "report", report });
      desiredReconciler.onReport(report);
      portals.onReport(report);
      offers.onReport(report);
      images.onReport(report);
      firmware.onReport(report);
      replicated.copies.follow();
    }),
    bus.subscribeRepeated(vmSubject(clusterName, node, "statement"), VmAssignmentSchema, (assignment) => {
      recordReconciler.fetchFor(assignment);
      vmLoop.toHost({ kind: "statement", assignment });
      recordReconciler.review();
    }),
  ];
}
