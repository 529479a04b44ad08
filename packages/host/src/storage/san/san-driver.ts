import { join } from "node:path";
import { type NodeId, QuorateError, WWID } from "@quorate/contracts";
import type { StorageReachability } from "../../storage-probe/storage-probe.ts";
import type { HostContext } from "../../tools/host-context.ts";
import { mergeJoinResults } from "../join-results.ts";
import type { JoinOrder, JoinResult, StorageDriver, StorageVm } from "../storage-kind.ts";
import {
  areDevicesHidden,
  hasRequestsInFlight,
  type LunPath,
  readBlockDevice,
  readLunPaths,
} from "./block-devices.ts";
import { runTestStep } from "./fence-test.ts";
import { IN_CONTAINER, recognise } from "./recognise.ts";
import { asProblem, Reservations } from "./reservations.ts";
import { imageOf, lunsOfStorage, type SanImage } from "./san-marks.ts";
import { ScsiCommands } from "./scsi-commands.ts";
import { findPlace, requireActive, survey } from "./survey.ts";
import { Volumes } from "./volumes.ts";

export interface SanContext {
  readonly host: HostContext;
  readonly node: NodeId;
  readonly clusterName: string;
}

/** Tests let several hosts share one kernel, by giving each its own directories. */
export interface SanDirectories {
  /** Lists the host's disks. */
  readonly disks: string;
  /** Holds what must survive this process, but not a reboot. */
  readonly run: string;
}

const SAN_DIRECTORIES: SanDirectories = { disks: "/sys/block", run: "/run/quorate-san" };

export function createSanDriver(
  { host, node, clusterName }: SanContext,
  directories = SAN_DIRECTORIES,
): StorageDriver {
  const paths = () => readLunPaths(directories.disks);
  const scsi = new ScsiCommands(host, join(directories.run, "register.lock"));
  const context = { scsi, cluster: clusterName, node, paths, host };
  const reservations = new Reservations(context);
  const volumes = new Volumes(host, join(directories.run, "volumes"));
  return {
    recognise: async (images) => await recognise(host, images, paths()),
    async join(order) {
      const luns = [
        ...new Set([...(order.config.luns ?? []), ...order.users.flatMap(({ vm }) => reservedLuns(vm))]),
      ];
      reservations.keepOnly(luns);
      if (luns.length > 0) await scsi.awaitRegistrations();
      const seen = new Set(paths().map(({ wwid }) => wwid));
      const results = await Promise.all(
        luns.map((lun) => joinLun(reservations, lun, seen.has(lun), order, [node, ...order.otherNodes])),
      );
      return mergeJoinResults(results);
    },
    async fence(vm, order) {
      refuseContainer(paths());
      await Promise.all(reservedLuns(vm).map((lun) => reservations.fence(lun, order)));
    },
    async prepare(vm) {
      refuseContainer(paths());
      await Promise.all(reservedLuns(vm).map((lun) => reservations.requireWritable(lun)));
      await volumes.attach(vm, imagesOf(vm));
    },
    release: (number) => volumes.detach(number),
    canProbe: (name) => lunsOfStorage(name).every((lun) => WWID.test(lun)),
    probe: (name) => Promise.resolve(reachability(lunsOfStorage(name), paths())),
    fenceTest: {
      async find(name, mustBeActive) {
        refuseContainer(paths());
        if (mustBeActive) requireActive(name);
        return await findPlace(host, name);
      },
      async survey(luns, scratch, users) {
        refuseContainer(paths());
        return await survey(context, luns, scratch, users);
      },
      run: (scratch, step) => runTestStep({ ...context, volumes }, scratch, step),
    },
    close: () => Promise.resolve(),
  };
}

async function joinLun(
  reservations: Reservations,
  lun: string,
  isSeen: boolean,
  { view, users: all }: JoinOrder,
  nodes: readonly NodeId[],
): Promise<JoinResult> {
  const users = all.filter(({ vm }) => reservedLuns(vm).includes(lun));
  const names = [...new Set(users.map(({ vm }) => vm.vm))];
  // Not every host is connected to every LUN.
  if (!isSeen && users.length === 0) return { blocked: [], failures: [], problems: [] };
  const mayRegister = () => users.every(({ vm, mayWrite }) => !mayWrite && !isBusy(vm));
  try {
    const { isBlocked, problems } = await reservations.join(lun, view, mayRegister, nodes);
    return { blocked: isBlocked ? names : [], failures: [], problems };
  } catch (error) {
    const problems = asProblem(error);
    const failures = problems.flatMap((each) => names.map((vm) => ({ vm, error: each })));
    return { blocked: [], failures, problems: users.length === 0 ? problems : [] };
  }
}

/** A mark may outlive its disk, for example after `virsh blockcopy`. */
function imagesOf({ marks, images }: StorageVm): SanImage[] {
  return marks
    .flatMap((mark) => imageOf(mark) ?? [])
    .filter(({ path }) => images.some((image) => image.path === path));
}

function reservedLuns(vm: StorageVm): string[] {
  return [...new Set(imagesOf(vm).flatMap(({ luns, isReserved }) => (isReserved ? luns : [])))];
}

/** Multipath may still hold writes that the VM issued before it was paused. */
function isBusy(vm: StorageVm): boolean {
  return imagesOf(vm).some(({ path }) => {
    const device = readBlockDevice(path);
    return device !== null && hasRequestsInFlight(device);
  });
}

/** The kernel watches its connections itself, so asking it costs the array nothing and cannot block. */
function reachability(luns: readonly string[], paths: readonly LunPath[]): StorageReachability {
  if (areDevicesHidden(paths)) return { kind: "refused", message: IN_CONTAINER };
  for (const lun of luns) {
    const own = paths.filter(({ wwid }) => wwid === lun);
    if (own.length === 0) return { kind: "refused", message: `the host is not connected to the LUN ${lun}` };
    if (!own.some(({ isUp }) => isUp))
      return { kind: "silent", message: `all paths to the LUN ${lun} are down` };
  }
  return { kind: "answers" };
}

function refuseContainer(paths: readonly LunPath[]): void {
  if (!areDevicesHidden(paths)) return;
  throw new QuorateError(
    "NEEDS_PACKAGE",
    "Quorate runs in a container here, which has no access to the host's block devices.",
    "For a SAN, install the Debian package on this host.",
  );
}
