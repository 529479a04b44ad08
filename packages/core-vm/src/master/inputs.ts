/** The relocator's inputs, and what each of them changes in its state. Every host stores them, master or not. */
import {
  assertNever,
  compareViews,
  type Issuer,
  isSameJson,
  type NodeId,
  type UnchangedReport,
  type VmId,
  type VmReport,
} from "@quorate/contracts";
import type { ClusterVms, StoredRecord } from "../cluster/cluster-vms.ts";
import { type DesiredUpdate, withDesiredVms, withReplica, withReport } from "../cluster/updates.ts";
import { learnRestarts } from "./restart-history.ts";
import type { MasterState, RelocatorConfig, RelocatorState, VmQuorumStatus } from "./state.ts";

export type RelocatorInput =
  | { kind: "tick" }
  | { kind: "judgement"; quorumStatus: VmQuorumStatus }
  | { kind: "report"; report: VmReport }
  | { kind: "report-unchanged"; report: UnchangedReport }
  /** The answer to `load-replica`. `records` is null if no replicating node can be reached. */
  | { kind: "replica"; term: number; records: StoredRecord[] | null }
  | ({ kind: "desired" } & DesiredUpdate)
  /** The hosts that have been heard since this host's kernel started. */
  | { kind: "seen"; nodes: readonly NodeId[] }
  /** When other hosts were last heard. */
  | { kind: "heard"; hosts: readonly { node: NodeId; atUs: number }[] }
  /** An operator's confirmation that this host is off. It has no effect if `whyNotOff` objects. */
  | { kind: "confirm-off"; node: NodeId; by?: Issuer | undefined }
  /** The result from a power device. A null `failure` means that the host is off. */
  | { kind: "power-off"; node: NodeId; attempt: number; failure: string | null }
  | ({ kind: "move"; vm: VmId } & Omit<MasterState["moves"][VmId], "askedAtUs">)
  | { kind: "cancel-move"; vm: VmId; by?: Issuer | undefined }
  | { kind: "images"; added: NonNullable<RelocatorState["images"]>; removed: readonly string[] }
  | {
      kind: "lacks";
      lacks: NonNullable<RelocatorState["lacks"]>;
      hugepages?: NonNullable<RelocatorState["hugepages"]>;
    }
  | { kind: "config"; config: RelocatorConfig }
  /** The step with `input` has thrown an exception. */
  | { kind: "failed"; input: RelocatorInput };

/** When the master has to act on an input: not at all, with the next batch of changes, or at once. */
export type Urgency = "none" | "batch" | "now";

/** After an exception the master decides nothing for this long, because the same state would cause the next one. */
const FAILURE_PAUSE_US = 1_000_000;

/** Stores an input in `state`, which is the caller's shallow copy. */
export function takeInput(state: RelocatorState, input: RelocatorInput, nowUs: number): Urgency {
  switch (input.kind) {
    case "tick":
      return state.masterState?.pace.status === "changed" ? "now" : "none";
    case "move":
    case "cancel-move":
    case "confirm-off":
    case "power-off":
      return "now";
    case "lacks":
      state.lacks = input.lacks;
      if (input.hugepages === undefined) delete state.hugepages;
      else state.hugepages = input.hugepages;
      return "batch";
    case "images": {
      const images = { ...state.images, ...input.added };
      for (const digest of input.removed) delete images[digest];
      state.images = images;
      return "batch";
    }
    case "heard":
      return hear(state, input.hosts);
    case "judgement":
      return takeQuorumStatus(state, input.quorumStatus);
    case "report":
      return takeReport(state, input.report, nowUs);
    case "report-unchanged": {
      const known = state.cluster.reports[input.report.node];
      if (known === undefined || !isNewer(state, input.report) || lacksBody(state, input.report))
        return "none";
      return noteReport(state, { ...known, sequence: input.report.sequence }, nowUs);
    }
    case "replica":
      // A replica that an earlier mastership requested is older than the one that this master waits for.
      if (state.masterState?.term !== input.term) return "none";
      if (input.records !== null) state.cluster = withReplica(state.cluster, input.records);
      state.masterState = { ...state.masterState, replica: input.records === null ? "none" : "here" };
      return "now";
    case "desired":
      return replaceCluster(state, withDesiredVms(state.cluster, input));
    case "seen":
      state.seen = [...input.nodes].sort((left, right) => left - right);
      return "batch";
    case "config":
      // A result from a power device that has since been reconfigured or removed proves nothing.
      if (state.masterState !== null && state.config.devicesKey !== input.config.devicesKey)
        state.masterState = { ...state.masterState, attempts: {} };
      state.config = input.config;
      return "now";
    case "failed":
      // Everything that was derived is dropped, as by a restart of the process. The copy has no index yet.
      state.cluster = { ...state.cluster };
      state.masterState = null;
      state.blocked = {};
      state.pausedUntilUs = nowUs + FAILURE_PAUSE_US;
      return takeInput(state, input.input, nowUs);
    default:
      return assertNever(input);
  }
}

function replaceCluster(state: RelocatorState, cluster: ClusterVms): Urgency {
  if (cluster === state.cluster) return "none";
  state.cluster = cluster;
  return "batch";
}

function takeQuorumStatus(state: RelocatorState, quorumStatus: VmQuorumStatus): Urgency {
  const known = state.quorumStatus;
  state.usedTerm ??= quorumStatus.term;
  if (
    known !== null &&
    (quorumStatus.stampUs < known.stampUs || compareViews(quorumStatus.view, known.view) < 0)
  )
    return "none";
  state.quorumStatus = quorumStatus;
  const { stampUs, masterLeaseEndUs, viewHeldAtUs } = quorumStatus;
  const isRenewal =
    known !== null && isSameJson({ ...known, stampUs, masterLeaseEndUs, viewHeldAtUs }, quorumStatus);
  return isRenewal ? "none" : "now";
}

function takeReport(state: RelocatorState, report: VmReport, nowUs: number): Urgency {
  if (!isNewer(state, report)) return "none";
  const ofBody = replaceCluster(state, withReport(state.cluster, report));
  learnRestarts(state, report, nowUs);
  const ofArrival = noteReport(state, report, nowUs);
  return ofBody === "none" ? ofArrival : ofBody;
}

type ReportName = Pick<VmReport, "node" | "incarnation" | "sequence">;

function isNewer(
  { cluster, sequences }: RelocatorState,
  { node, incarnation, sequence }: ReportName,
): boolean {
  const known = cluster.reports[node];
  if (known === undefined || incarnation > known.incarnation) return true;
  return incarnation === known.incarnation && sequence > (sequences[node] ?? known.sequence);
}

/** Whether this host has missed the report that the message repeats. It then proves nothing, not even that its sender is up. */
export function lacksBody(state: RelocatorState, report: UnchangedReport): boolean {
  const { node, incarnation, since } = report;
  const isKnown =
    state.cluster.reports[node]?.incarnation === incarnation && (state.sequences[node] ?? 0) >= since;
  return !isKnown && isNewer(state, report);
}

/** Notes what the arrival of a report shows, whether or not it has changed. */
function noteReport(state: RelocatorState, report: VmReport, nowUs: number): Urgency {
  const { node, sequence, storageGone } = report;
  state.sequences = { ...state.sequences, [node]: sequence };
  state.reportedAtUs = { ...state.reportedAtUs, [node]: nowUs };
  if (storageGone.length > 0) {
    const lost = Object.fromEntries(storageGone.map((storage) => [storage, nowUs]));
    state.storageLostAtUs = { ...state.storageLostAtUs, [node]: { ...state.storageLostAtUs[node], ...lost } };
  }
  if (node === state.config.node)
    state.ownLeavingSinceUs = report.leaving === true ? (state.ownLeavingSinceUs ?? nowUs) : null;
  hear(state, [{ node, atUs: nowUs }]);
  return urgencyOfHearing(state, node);
}

function hear(state: RelocatorState, hosts: readonly { node: NodeId; atUs: number }[]): Urgency {
  const later = hosts.filter(({ node, atUs }) => atUs > (state.heardAtUs[node] ?? 0));
  if (later.length === 0) return "none";
  const heardAtUs = { ...state.heardAtUs };
  for (const { node, atUs } of later) heardAtUs[node] = atUs;
  state.heardAtUs = heardAtUs;
  return later.some(({ node }) => urgencyOfHearing(state, node) !== "none") ? "batch" : "none";
}

/** When a host was last heard matters only if it is outside the view: it voids a proof or a reset that fences the host. */
function urgencyOfHearing({ quorumStatus, config, masterState }: RelocatorState, node: NodeId): Urgency {
  // The witness is heard too, and is no host.
  const isHost = config.nodes.includes(node) || masterState?.nodes.includes(node) === true;
  return isHost && quorumStatus?.members.includes(node) !== true ? "batch" : "none";
}
