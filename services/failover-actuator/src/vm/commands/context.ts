import type {
  Issuer,
  PlacementName,
  PlanSentences,
  PolicyChange,
  ReleasedVm,
  VmId,
} from "@quorate/contracts";
import type { ClusterStatus } from "@quorate/core-vm";
import type { Bus } from "@quorate/runtime";
import type { RecordedVm } from "./commit-plan.ts";
import type { Configuration } from "./configured-rules.ts";

/** Who gave a command, and where its facts come from. */
export interface CommandContext {
  readonly bus: Bus;
  readonly by: Issuer | null;
  readonly isDryRun: boolean;
  statusOf(vms: readonly VmId[] | "all"): Promise<ClusterStatus>;
  /** Null if the caller changes the configuration itself. */
  configuration(): Promise<Configuration | null>;
}

/** The answer to the request `machine-command`. */
export interface CommandAnswer extends PlanSentences {
  machines: RecordedVm[];
  updated: ("groups" | "rules")[];
  restarted?: PlacementName;
  policy?: PolicyChange;
  dataMib?: number | undefined;
  released?: { isChanged: boolean; found?: ReleasedVm };
}

export function answerOf({ effects, obstacles, outcome, notes }: PlanSentences): CommandAnswer {
  return { effects, obstacles, outcome, notes, machines: [], updated: [] };
}
