import {
  compiled,
  ReportWantedSchema,
  UnchangedAssignmentSchema,
  UnchangedReportSchema,
  VmAssignmentSchema,
  VmReportSchema,
  vmSubject,
} from "@quorate/contracts";
import type { VmMessage } from "@quorate/core-vm";
import type { Bus } from "@quorate/runtime";

const SCHEMAS = {
  report: VmReportSchema,
  "report-unchanged": UnchangedReportSchema,
  "report-wanted": ReportWantedSchema,
  statement: VmAssignmentSchema,
  "statement-unchanged": UnchangedAssignmentSchema,
} satisfies Record<VmMessage["topic"], unknown>;

export function publishVmMessage(bus: Bus, { node, topic, body }: VmMessage): void {
  bus.publish(vmSubject(bus.clusterName, node, topic), compiled(SCHEMAS[topic]), body);
}
