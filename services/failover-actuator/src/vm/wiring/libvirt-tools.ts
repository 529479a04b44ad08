import { hostname } from "node:os";
import { issuerOf } from "@quorate/contracts";
import type { VmsSettings } from "@quorate/core-vm";
import { DomainReader } from "@quorate/host/resources";
import { otherUserOf } from "../commands/other-vms.ts";
import { Definer } from "../commands/define.ts";
import { startForTool } from "../commands/start-stop.ts";
import { changeHold, holdLauncher } from "../commands/hold.ts";
import { Baselines } from "../domains/baselines.ts";
import { Domains } from "../domains/domains.ts";
import { KeptDefinitions } from "../domains/kept-definitions.ts";
import { SnapshotSync } from "../domains/snapshot-sync.ts";
import { ReleasedDomains } from "../gates/released-domains.ts";
import { MissingDisks } from "../libvirt-tools/missing-disks.ts";
import { ReleasedVms } from "../libvirt-tools/released-vms.ts";
import { ToolSnapshots } from "../libvirt-tools/tool-snapshots.ts";
import { ToolStarts } from "../libvirt-tools/tool-starts.ts";
import type { Basics, VmSubsystemOptions } from "./basics.ts";
import type { HostParts } from "./host.ts";
import type { LoopParts } from "./loop.ts";
import type { PlacementChecks } from "./placement-checks.ts";
import type { RecordParts } from "./records.ts";
import type { ReplicationParts } from "./replication.ts";
import type { Watchers } from "./watchers.ts";

/** What takes definitions and starts from libvirt's own tools. */
export interface LibvirtToolParts {
  readonly definer: Definer;
  readonly domains: Domains;
  readonly toolStarts: ToolStarts;
  readonly toolSnapshots: ToolSnapshots;
  readonly released: ReleasedVms;
  readonly missingDisks: MissingDisks;
}

export function createLibvirtToolParts(
  { context, drivers, logger }: Pick<VmSubsystemOptions, "context" | "drivers" | "logger">,
  { settings }: { settings: VmsSettings },
  parts: Basics & HostParts & LoopParts & RecordParts & ReplicationParts & PlacementChecks & Watchers,
): LibvirtToolParts {
  const node = context.nodeId;
  // libvirt does not tell who has called it.
  const issuer = (command: string) => issuerOf({ user: "a libvirt tool", host: hostname(), command });
  const definer = new Definer(parts);
  const shared = {
    ...parts,
    persistent: drivers.persistentDomains(settings.machines),
    baselines: new Baselines(context.stateDir),
    kept: new KeptDefinitions(context.stateDir),
    wrapper: drivers.qemuImgWrapper(),
    released: new ReleasedVms(parts),
    releasedDomains: new ReleasedDomains(context.stateDir, parts.ruleset),
  };
  const { vmLoop, records, guard, upkeep, replicated, offers } = parts;
  const reader = new DomainReader(
    parts.hypervisor,
    () => domains.loop.review(),
    (error) => parts.logFailure(error, "libvirt's domains are not known"),
  );
  const domains: Domains = new Domains({
    ...{ ...shared, node, reader, definer, issuer, likelyHolders: parts.otherNodes },
    snapshots: new SnapshotSync(shared),
    sources: () => ({
      host: vmLoop.host,
      table: reader.table,
      records: vmLoop.inventory.all(vmLoop.cluster.replica),
      recordsRevision: records.basis,
      desired: records.desired,
      identities: guard.vms,
      baselines: shared.baselines.facts,
      catalogOf: (uuid) => records.catalogOf(uuid),
      gatingOf: (vm) => upkeep.gatingOf(vm),
      isBusy: (vm) =>
        toolStarts.isWaiting(vm) || toolSnapshots.isWaiting(vm) || replicated.switchOf(vm) !== null,
    }),
    found: (running) => vmLoop.toHost({ kind: "runs", running }),
    refusalsChanged: (refusals) => offers.own.setRefusals("leftovers", refusals),
    warn: (what, { code, message, hint }) => logger.warn({ code, hint }, `${what}: ${message}`),
  });
  offers.domainProblems = () => domains.problems;
  const toolStarts = new ToolStarts({
    ...shared,
    otherUserOf: (parsed) => otherUserOf(parts, parsed),
    startGuard: drivers.startGuard(),
    requestStart: (vm, isOnlyStarter) =>
      startForTool(parts, { vms: [vm], tool: { node, isOnlyStarter }, by: issuer("start") }),
    refused: (vm) => domains.afterRefusedStart(vm),
    isSuspect: (vm) => domains.isSuspect(vm),
    endSnapshotHold: (vm) => toolSnapshots.endHold(vm),
    storeEdits: (vm) => domains.storeEdits(vm),
  });
  const toolSnapshots = new ToolSnapshots({
    ...shared,
    changeHold: (vm, action, id) => changeHold(parts, { vm, action, id, by: issuer("snapshot") }),
    launcher: (vm, id) => holdLauncher(parts, vm, id).launcher,
  });
  const missingDisks = new MissingDisks(shared);
  return { definer, domains, toolStarts, toolSnapshots, released: shared.released, missingDisks };
}
