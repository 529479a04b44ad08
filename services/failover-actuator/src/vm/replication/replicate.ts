/** Handles `vm replicate`. */
import { randomBytes } from "node:crypto";
import { posix } from "node:path";
import {
  type DiskCopy,
  NEEDS_RESTART,
  hostsWithout,
  type Issuer,
  type NodeId,
  QuorateError,
  quotedForShell,
  type Replication,
  REPLICATION_PORTS,
  type ReplicationPlan,
  type VmId,
} from "@quorate/contracts";
import { copyOn, nextEpoch, otherCopy } from "@quorate/core-vm";
import { DISKS_MAXIMUM, localDisksOf, vmNumber, withReplication } from "@quorate/host";
import type { Bus } from "@quorate/runtime";
import type { VmComponents } from "../components.ts";
import { reportOfCopy } from "./describe-replications.ts";
import { newCopy, randomId, survey, SURVEY_TIMEOUT_MS } from "./new-copy.ts";
import { changeReplication, commitWithDefinition, type Subject, subjectOf } from "./subject.ts";

interface ReplicateRequest {
  readonly vm: VmId;
  readonly to?: NodeId | undefined;
  readonly directory?: string | undefined;
  readonly isDryRun: boolean;
  readonly by?: Issuer | undefined;
}

type Beginning = Pick<ReplicationPlan, "needsSwitch" | "switchObstacle">;

export async function replicate(bus: Bus, components: VmComponents, request: ReplicateRequest) {
  const subject = await subjectOf(components, request.vm);
  const { replication } = subject;
  const plan =
    replication === undefined
      ? await begin(bus, components, subject, request)
      : await moveCopy(bus, components, subject, replication, request);
  return { plan };
}

async function begin(bus: Bus, components: VmComponents, subject: Subject, request: ReplicateRequest) {
  const { vm, to, directory, isDryRun, by } = request;
  const { node, known } = subject;
  refuseOlderHosts(components);
  const local = localDisksOf(known.xml, vm);
  if (local.length === 0 || local.length > DISKS_MAXIMUM)
    throw new QuorateError(
      "USAGE",
      local.length === 0
        ? `${vm} has no local disk, so there is nothing to replicate.`
        : `${vm} has ${local.length} local disks, and at most ${DISKS_MAXIMUM} can be replicated.`,
      "See where its disks are: quorate storage list",
    );
  if (to === node)
    throw new QuorateError("USAGE", `The disks of ${vm} are on node ${node}.`, "Name another host.");
  refuseHotpluggedDisks(subject);
  const { lacks, sizes } = await survey(bus, node, "/", local);
  if (lacks.length > 0)
    throw new QuorateError(
      "TOOL_MISSING",
      `Node ${node} cannot replicate ${vm}. Nothing was changed.`,
      lacks.join(" "),
    );
  const disks = local.map(({ target, path }, index) => ({ target, path, sizeBytes: sizes[index] ?? 0 }));
  const source: DiskCopy = {
    ...{ id: randomId(), node, paths: disks.map(({ path }) => path), hasOwnFiles: false },
    ...{ stage: "source", isCurrent: false, stamp: null },
  };
  const second = await newCopy(bus, components, { vm, disks, from: source, to, directory });
  const draft = (): Replication => ({
    ...{ id: source.id, epoch: 1, vmNumber: vmNumber(known.parsed.uuid), port: freePort(components) },
    ...{ secret: randomBytes(32).toString("hex"), disks, copies: [source, second], spared: [] },
  });
  let record = draft();
  const begins = await beginning(bus, subject, disks);
  if (!isDryRun)
    await commitWithDefinition(components, subject, by, () => {
      record = draft();
      return { replication: record, xml: withReplication(known.xml, record) };
    });
  return planOf(components, "replicate", record, [source, second], begins);
}

async function moveCopy(
  bus: Bus,
  components: VmComponents,
  subject: Subject,
  record: Replication,
  { vm, to, directory, isDryRun }: ReplicateRequest,
): Promise<ReplicationPlan> {
  refuseFurtherDisks(subject);
  // The copy that the VM runs on is kept. While the VM waits for its host, any current one is.
  const usable = record.copies.filter((copy) => reportOfCopy(components, copy)?.isUsable === true);
  const kept = usable.find(({ node }) => node === subject.node) ?? usable[0] ?? copyOn(record, subject.node);
  const { state, failure } = (kept && reportOfCopy(components, kept)) ?? {};
  const begins: Beginning =
    state === "awaiting-restart"
      ? {
          needsSwitch: true,
          switchObstacle: failure ?? NEEDS_RESTART,
        }
      : { needsSwitch: subject.isRunning && (state === "switching" || kept?.stage === "source") };
  if (kept !== undefined && record.end === undefined) {
    const second = record.replacement?.copy ?? otherCopy(record, kept);
    const isThere = to === undefined || to === kept.node || to === second?.node;
    const isInDirectory = (path: string) =>
      directory === undefined || posix.dirname(path) === posix.resolve(directory);
    if (second !== undefined && isThere && second.paths.every(isInDirectory))
      return planOf(components, "none", record, [kept, second], begins);
  }
  if (kept === undefined || !usable.includes(kept) || (subject.isRunning && kept.node !== subject.node))
    throw new QuorateError(
      "UNSAFE",
      `The second copy of ${vm} cannot be replaced, because the first is not known to be current. Nothing was changed.`,
      `See: quorate vm show ${quotedForShell(vm)}`,
    );
  if (to === kept.node)
    throw new QuorateError("USAGE", `${vm} uses its copy on node ${to}.`, "Name another host.");
  const before = otherCopy(record, kept);
  const wanted = { vm, disks: record.disks, from: kept, to: to ?? before?.node, directory };
  const copy = await newCopy(bus, components, wanted);
  const { end: _resumed, ...open } = record;
  // No write has been replicated yet, so no host needs to take part.
  const change =
    kept.stage === "source" ? { copies: [kept, copy] } : { replacement: { keep: kept.id, copy } };
  if (!isDryRun) await changeReplication(components, vm, nextEpoch(open, change));
  const plan = planOf(components, before === undefined ? "replicate" : "move", record, [kept, copy], begins);
  return { ...plan, replaces: before?.node };
}

async function beginning(
  bus: Bus,
  { vm, node, known, isRunning }: Subject,
  disks: Replication["disks"],
): Promise<Beginning> {
  if (!isRunning) return { needsSwitch: false };
  const request = { vm, uuid: known.parsed.uuid, disks };
  const { obstacle } = await bus.request(
    "failover-actuator",
    "replication-switch-obstacle",
    node,
    request,
    SURVEY_TIMEOUT_MS,
  );
  return { needsSwitch: true, switchObstacle: obstacle ?? undefined };
}

function planOf(
  { replicated }: VmComponents,
  action: ReplicationPlan["action"],
  { disks, port }: Replication,
  [from, to]: readonly [DiskCopy, DiskCopy],
  begins: Beginning,
): ReplicationPlan {
  return {
    ...{
      action,
      from: from.node,
      to: to.node,
      port,
      resyncMibPerS: replicated.settings.resyncMibPerS,
      ...begins,
    },
    disks: disks.map((disk, index) => ({
      ...disk,
      path: from.paths[index] ?? "",
      copyPath: to.paths[index] ?? "",
    })),
  };
}

function refuseOlderHosts({ vmLoop, otherNodes }: VmComponents): void {
  const older = hostsWithout("replicated-disks", otherNodes(), vmLoop.cluster.reports);
  if (older.length === 0) return;
  throw new QuorateError(
    "UNSAFE",
    `Node ${older.join(", node ")} runs an older version or has not reported yet. Nothing was changed.`,
    "Start all hosts and upgrade them: quorate upgrade",
  );
}

function refuseHotpluggedDisks({ vm, record }: Subject): void {
  const given = record.released === null ? (record.started?.given ?? []) : [];
  const disk = given.find((device) => device.includes("disk"));
  if (disk === undefined) return;
  throw new QuorateError(
    "UNSAFE",
    `${vm} has ${disk}, which is not in its definition, so it would not be replicated.`,
    `Add it first: edit what quorate vm dumpxml ${quotedForShell(vm)} prints, and define that.`,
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

/** A port that was used before comes last, because a host that is away may still have that resource. */
function freePort({ records }: VmComponents): number {
  const { first, last } = REPLICATION_PORTS;
  const all = [...records.replications.values()];
  const ports = Array.from({ length: last - first + 1 }, (_, index) => first + index);
  const without = (taken: readonly Replication[]) => {
    const used = new Set(taken.map(({ port }) => port));
    return ports.find((port) => !used.has(port));
  };
  const port = without(all) ?? without(all.filter(({ end }) => end !== "ended"));
  if (port !== undefined) return port;
  throw new QuorateError(
    "UNSAFE",
    `${ports.length} VMs are replicated, which is the limit.`,
    "Use shared storage.",
  );
}
