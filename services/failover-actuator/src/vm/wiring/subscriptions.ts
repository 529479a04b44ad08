import {
  compiled,
  ReportWantedSchema,
  UnchangedAssignmentSchema,
  UnchangedReportSchema,
  vmSubject,
  type NodeId,
  VmReportSchema,
  VmAssignmentSchema,
} from "@quorate/contracts";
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
    upkeep,
    images,
    networks,
    offers,
    firmware,
    recordReconciler,
    records,
    desiredReconciler,
    replicated,
    domains,
    storage,
  }: VmComponents,
): BusSubscription[] {
  hypervisor.onChange((what) => {
    if (what === "state") {
      for (const event of hypervisor.takeGuestEvents()) vmLoop.toHost({ kind: "guest", ...event });
      vmLoop.toHost({ kind: "changed" });
      ruleset.recheckOutsiders();
      firmware.poll();
    }
    upkeep.poll();
  });
  return [
    ...records.start(),
    bus.subscribeLocal("peers", (message) => {
      const heard = message.peers.flatMap(({ node: peer, lastHeardUs }) =>
        lastHeardUs === null ? [] : [{ node: peer, atUs: lastHeardUs }],
      );
      networks.onPeers(message);
      replicated.copies.follow();
      vmLoop.onSeen(heard.map((each) => each.node));
      vmLoop.onHeard(heard);
    }),
    bus.subscribeRepeated(vmSubject(clusterName, "*", "report"), VmReportSchema, (report) => {
      vmLoop.toMaster({ kind: "report", report });
      desiredReconciler.onReport(report);
      offers.onReport(report);
      images.onReport(report);
      if (report.node === node) domains.loop.review();
      if (report.node === node) void storage.showStopped();
      firmware.onReport(report);
      replicated.copies.follow();
    }),
    bus.subscribe(
      vmSubject(clusterName, "*", "report-unchanged"),
      compiled(UnchangedReportSchema),
      (unchanged) => {
        vmLoop.onUnchangedReport(unchanged);
        const report = vmLoop.cluster.reports[unchanged.node];
        if (report === undefined) return;
        // These retry a fetch that has failed.
        offers.onReport(report);
        firmware.onReport(report);
        if (report.node === node) replicated.copies.follow();
      },
    ),
    bus.subscribe(vmSubject(clusterName, node, "report-wanted"), ReportWantedSchema, (wanted) =>
      vmLoop.onReportWanted(wanted),
    ),
    bus.subscribe(
      vmSubject(clusterName, node, "statement-unchanged"),
      compiled(UnchangedAssignmentSchema),
      (assignment) => {
        if (vmLoop.host.assignment !== null) recordReconciler.fetchFor(vmLoop.host.assignment);
        vmLoop.toHost({ kind: "statement-unchanged", assignment });
        recordReconciler.review();
      },
    ),
    bus.subscribeRepeated(vmSubject(clusterName, node, "statement"), VmAssignmentSchema, (assignment) => {
      recordReconciler.fetchFor(assignment);
      vmLoop.toHost({ kind: "statement", assignment });
      recordReconciler.review();
    }),
  ];
}
