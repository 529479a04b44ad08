/** Handles `vm replicate`. */
import { posix } from "node:path";
import {
  type ClusterConfig,
  type DiskCopy,
  type Issuer,
  type NodeId,
  nullIfExpected,
  QuorateError,
  quotedForShell,
  type Replication,
  type ReplicationPlan,
  type VmId,
} from "@quorate/contracts";
import {
  copyOn,
  firstRecord,
  freePort,
  planSecondCopy,
  namesOwnPlace,
  refuseUnfitVm,
  refuseVmInTransit,
  secondPlace,
  sourceCopy,
  type SwitchPlan,
  type VmsLoop,
  withSecondCopy,
} from "@quorate/core-vm";
import { localDisksOf, vmNumber, withReplication } from "@quorate/host";
import type { Bus } from "@quorate/runtime";
import { refuseUnsupportedHosts } from "../upgrade/unsupported-hosts.ts";
import type { ClusterRecords } from "../inventory/cluster-records.ts";
import { askAboutSwitch, measureDisks, replicableDisks } from "./local-disks.ts";
import { planMoveFirst } from "./move-first.ts";
import { directoryOf, newCopy, randomId } from "./new-copy.ts";
import type { ReplicatedDisks } from "./replicated-disks.ts";
import { newSecret } from "./secrets.ts";
import {
  changeReplication,
  commitWithDefinition,
  type Subject,
  type SubjectDeps,
  subjectOf,
} from "./subject.ts";

export type ReplicateDeps = SubjectDeps & {
  readonly vmLoop: Pick<VmsLoop, "cluster">;
  readonly records: Pick<ClusterRecords, "replications">;
  readonly replicated: Pick<ReplicatedDisks, "settings">;
  readonly config: () => ClusterConfig;
};

interface ReplicateRequest {
  readonly vm: VmId;
  readonly to?: NodeId | undefined;
  readonly directory?: string | undefined;
  readonly isDryRun: boolean;
  readonly by?: Issuer | undefined;
}

export async function replicate(bus: Bus, deps: ReplicateDeps, given: ReplicateRequest) {
  const request = { ...given, directory: given.directory && posix.resolve(given.directory) };
  const subject = await subjectOf(deps, request.vm);
  const { replication } = subject;
  const plan =
    replication === undefined
      ? await begin(bus, deps, subject, request)
      : await moveCopy(bus, deps, subject, replication, request);
  return { plan };
}

async function begin(bus: Bus, deps: ReplicateDeps, subject: Subject, request: ReplicateRequest) {
  refuseUnheardHosts(deps);
  const { cluster } = deps.vmLoop;
  refuseUnfitVm(subject, cluster.policy.rules);
  refuseVmInTransit(cluster.reports[subject.node], subject.vm);
  const paths = replicableDisks(subject, { isFlattened: true }).map(({ path }) => path);
  const own = { ...subject, directory: directoryOf({ paths }) };
  const wanted = { ...request, ...secondPlace(cluster.reports, own, request) };
  const moved = request.isDryRun ? await planMoveFirst(bus, cluster, subject, wanted) : null;
  if (moved === null) return await beginInPlace(bus, deps, subject, wanted);
  if ("refusal" in moved) {
    const { why, refusal } = moved;
    // The move would have solved what else is in the way, such as a backing file.
    const plan = await beginInPlace(bus, deps, subject, wanted).catch(nullIfExpected);
    if (plan === null) throw refusal;
    return { ...plan, moveRefusal: { why, message: refusal.message, hint: refusal.hint } };
  }
  const { disks, copies, move } = moved;
  const port = freePort([...deps.records.replications.values()]);
  return { ...planOf(deps, "replicate", { disks, port }, copies, { needsSwitch: true }), move };
}

async function beginInPlace(bus: Bus, deps: ReplicateDeps, subject: Subject, request: ReplicateRequest) {
  const { vm, to, directory, isDryRun, by } = request;
  const { node, known } = subject;
  const disks = await measureDisks(bus, subject, replicableDisks(subject));
  const source = sourceCopy(
    randomId(),
    node,
    disks.map(({ path }) => path),
  );
  const second = await newCopy(bus, deps.vmLoop.cluster, { vm, disks, from: source, to, directory });
  // After a conflict the port may be taken, so each attempt chooses it anew.
  const draft = () =>
    firstRecord(source, second, {
      vmNumber: vmNumber(known.parsed.uuid),
      port: freePort([...deps.records.replications.values()]),
      secret: newSecret(deps.config()),
      disks,
    });
  let record = draft();
  const switchPlan = await planSwitch(bus, subject, disks);
  if (!isDryRun)
    await commitWithDefinition(deps, subject, by, () => {
      record = draft();
      return { replication: record, xml: withReplication(known.xml, record) };
    });
  return planOf(deps, "replicate", record, [source, second], switchPlan);
}

async function moveCopy(
  bus: Bus,
  deps: ReplicateDeps,
  subject: Subject,
  record: Replication,
  { vm, to, directory, isDryRun }: ReplicateRequest,
): Promise<ReplicationPlan> {
  refuseFurtherDisks(subject);
  const { cluster } = deps.vmLoop;
  const own = { ...subject, directory: directoryOf(copyOn(record, subject.node) ?? { paths: [] }) };
  const left = subject.record.disksLeft?.at(-1)?.node;
  const isRepeated = namesOwnPlace(own, { to, directory }) && record.copies.some(({ node }) => node === left);
  const isInDirectory = (path: string) =>
    directory === undefined || isRepeated || posix.dirname(path) === directory;
  const decided = planSecondCopy(cluster, subject, record, { to, isInDirectory });
  const { kept, switchPlan } = decided;
  if (decided.kind === "exists") return planOf(deps, "none", record, [kept, decided.second], switchPlan);
  const { replaced } = decided;
  const wanted = { vm, disks: record.disks, from: kept, to: to ?? replaced?.node, directory };
  const copy = await newCopy(bus, cluster, wanted);
  if (!isDryRun) await changeReplication(deps, vm, withSecondCopy(record, kept, copy));
  const plan = planOf(deps, replaced === undefined ? "replicate" : "move", record, [kept, copy], switchPlan);
  return { ...plan, replaces: replaced?.node };
}

async function planSwitch(bus: Bus, subject: Subject, disks: Replication["disks"]): Promise<SwitchPlan> {
  if (!subject.isRunning) return { needsSwitch: false };
  return {
    needsSwitch: true,
    switchObstacle: (await askAboutSwitch(bus, subject, disks)).obstacle ?? undefined,
  };
}

function planOf(
  { replicated }: ReplicateDeps,
  action: ReplicationPlan["action"],
  { disks, port }: Pick<Replication, "disks" | "port">,
  [from, to]: readonly [DiskCopy, DiskCopy],
  switchPlan: SwitchPlan,
): ReplicationPlan {
  return {
    action,
    from: from.node,
    to: to.node,
    port,
    resyncMibPerS: replicated.settings.resyncMibPerS,
    ...switchPlan,
    disks: disks.map((disk, index) => ({
      ...disk,
      path: from.paths[index] ?? "",
      copyPath: to.paths[index] ?? "",
    })),
  };
}

/** A host that has not reported may run a release that knows nothing of replicated disks. */
function refuseUnheardHosts({ vmLoop }: ReplicateDeps): void {
  refuseUnsupportedHosts(vmLoop.cluster);
  const unheard = vmLoop.cluster.possiblyUnsupportedHosts();
  if (unheard.length === 0) return;
  throw new QuorateError(
    "UNSAFE",
    `Node ${unheard.join(", node ")} has not reported yet. Nothing was changed.`,
    "Start all hosts. See: quorate status",
  );
}

function refuseFurtherDisks({ vm, known }: Subject): void {
  const further = localDisksOf(known.xml, vm).map(({ target }) => target);
  if (further.length === 0) return;
  throw new QuorateError(
    "UNSAFE",
    `${vm} is replicated without its disk ${further.join(", ")}, which cannot be added to that.`,
    `Run this first: quorate vm unreplicate ${quotedForShell(vm)}`,
  );
}
