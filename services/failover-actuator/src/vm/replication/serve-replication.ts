/** Answers the requests for replicated disks. */
import { type Issuer, QuorateError, quotedForShell, type VmId } from "@quorate/contracts";
import type { VmsLoop } from "@quorate/core-vm";
import { type LocalDisk, switchObstacle, whyNewProcess } from "@quorate/host";
import type { Bus, BusSubscription } from "@quorate/runtime";
import { masterTerm } from "../commands/confirm-off.ts";
import { checkUnmanaged, type UnmanagedDeps } from "./check-unmanaged.ts";
import { grow, type GrowDeps } from "./grow.ts";
import { copyFilesOn } from "./new-copy.ts";
import { replicate, type ReplicateDeps } from "./replicate.ts";
import type { ReplicatedDisks } from "./replicated-disks.ts";
import { unreplicate, type UnreplicateDeps } from "./unreplicate.ts";
import { useCopy, type UseCopyDeps } from "./use-copy.ts";

export type ReplicationDeps = GrowDeps &
  ReplicateDeps &
  UnmanagedDeps &
  UnreplicateDeps &
  UseCopyDeps & {
    readonly vmLoop: Pick<VmsLoop, "host" | "master" | "toMaster">;
    readonly replicated: Pick<ReplicatedDisks, "active" | "domain" | "drbd" | "encryption" | "hasStarted">;
  };

export function serveReplication(bus: Bus, deps: ReplicationDeps): BusSubscription[] {
  const service = "failover-actuator";
  const { replicated } = deps;
  const { drbd } = replicated;
  const ownFiles = () => copyFilesOn(replicated.active, deps.vmLoop.host.config.node);
  return [
    bus.serve(service, "machine-replicate", (request) => replicate(bus, deps, request)),
    bus.serve(service, "machine-unreplicate", (request) => unreplicate(deps, request)),
    bus.serve(service, "machine-use-copy", (request) => useCopy(deps, request)),
    bus.serve(service, "machine-grow", (request) => grow(bus, deps, request)),
    bus.serve(service, "machine-restart", (request) => restart(deps, request)),
    bus.serve(service, "replication-check-unmanaged", (request) => checkUnmanaged(bus, deps, request)),
    bus.serve(service, "replication-survey", async ({ directory, disks, areMoved = false }) => {
      const leaving = disks.map(({ path }) => ({ path, sizeBytes: 0, isCreated: true, isLeaving: areMoved }));
      const [lacks, isDirectory, freeBytes] = await Promise.all([
        drbd.lacks(),
        drbd.isDirectory(directory),
        drbd.freeBytesIn(directory, [...ownFiles(), ...leaving]),
      ]);
      const sizeOf = (disk: LocalDisk) => drbd.sizeOf({ ...disk, isFlattened: areMoved });
      const sizes = lacks.length > 0 ? [] : await Promise.all(disks.map(sizeOf));
      return { lacks, isDirectory, freeBytes, sizes };
    }),
    bus.serve(service, "replication-switch-obstacle", async ({ vm, uuid, disks }) => {
      if (!replicated.hasStarted(vm)) return { obstacle: null };
      const domain = replicated.domain(uuid);
      const targets = disks.map(({ target }) => target);
      const needsNewProcess = whyNewProcess(await domain.read(), targets);
      return { obstacle: await switchObstacle(domain, disks), needsNewProcess };
    }),
    bus.serve(service, "replication-encryption", (request) => replicated.encryption.answer(request)),
    bus.serve(service, "replication-room", ({ path }) => drbd.roomOf(path, ownFiles())),
    bus.serve(service, "replication-growth", async ({ uuid, target, path, guestBytes }) => {
      const { format, sizeBytes: seenBytes } = await replicated.domain(uuid).disk(target);
      return {
        isRaw: format === "raw",
        seenBytes,
        neededBytes: await drbd.sizeOf({ target, path, format }, guestBytes),
      };
    }),
    bus.serve(service, "replication-extend", async ({ replication, volume, sizeBytes, guest }) => {
      await drbd.resources.extend(replication, volume, sizeBytes);
      if (guest === undefined) return {};
      await drbd.resources.resize(replication, volume, sizeBytes, guest.needsResync);
      await replicated.domain(guest.uuid).resize(guest.target, guest.sizeBytes);
      return {};
    }),
  ];
}

function restart(deps: ReplicationDeps, { vm, by }: { vm: VmId; by?: Issuer | undefined }) {
  masterTerm(deps);
  const state = deps.vmLoop.master.stateOf(vm);
  if (state?.name === "restarting") return {};
  if (state?.name !== "placed")
    throw new QuorateError(
      "MACHINE_BUSY",
      `${vm} cannot be restarted now.`,
      `See: quorate vm show ${quotedForShell(vm)}`,
    );
  deps.vmLoop.toMaster({ kind: "move", vm, to: state.owner, isRestart: true, by });
  return {};
}
