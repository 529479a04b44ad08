/** The repetitions of reports and assignments, once the hosts have the feature `unchanged-messages` (ADR 71). */
import { z } from "zod";
import { VmAssignmentSchema, VmReportSchema } from "./vm.ts";

/** The host's report with this sequence is equal to all since the one with the sequence `since`. */
export const UnchangedReportSchema = VmReportSchema.pick({
  node: true,
  incarnation: true,
  sequence: true,
}).extend({
  since: z.int().min(0),
});
export type UnchangedReport = z.infer<typeof UnchangedReportSchema>;

/** `sequence` names the repetition that the reader could not use. Without it, the reader needs the body in any case. */
export const ReportWantedSchema = z.object({ sequence: z.int().min(0).optional() });
export type ReportWanted = z.infer<typeof ReportWantedSchema>;

/** Repeats an assignment that the host has reported as adopted. */
export const UnchangedAssignmentSchema = VmAssignmentSchema.omit({
  clears: true,
  mayMark: true,
  orders: true,
});
export type UnchangedAssignment = z.infer<typeof UnchangedAssignmentSchema>;
