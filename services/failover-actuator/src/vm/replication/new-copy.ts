/** Chooses the host and the files for a second copy. */
import { randomBytes } from "node:crypto";
import { posix } from "node:path";
import { type DiskCopy, type NodeId, QuorateError, type Replication } from "@quorate/contracts";
import { bestHost, blankCopy, candidateHosts, type ClusterHosts, surveyedHost } from "@quorate/core-vm";
import type { LocalDisk } from "@quorate/host";
import type { Bus } from "@quorate/runtime";

const DEFAULT_DIRECTORY = "/var/lib/libvirt/images";
export const SURVEY_TIMEOUT_MS = 40_000;

export function randomId(): string {
  return randomBytes(4).toString("hex");
}

export function survey(
  bus: Bus,
  node: NodeId,
  directory: string,
  disks: readonly LocalDisk[] = [],
  areMoved = false,
) {
  const request = { directory, disks: [...disks], areMoved };
  return bus.request("failover-actuator", "replication-survey", node, request, SURVEY_TIMEOUT_MS);
}

/** The files of the copies that a host has or is about to get. */
export function copyFilesOn(records: readonly Replication[], node: NodeId) {
  return records.flatMap(({ disks, copies, replacement }) =>
    [...copies, ...(replacement?.copy == null ? [] : [replacement.copy])]
      .filter((copy) => copy.node === node)
      .flatMap(({ paths, stage }) =>
        paths.map((path, volume) => ({
          path,
          sizeBytes: disks[volume]?.sizeBytes ?? 0,
          isCreated: stage !== "blank",
        })),
      ),
  );
}

/** The directory of a copy's files, or libvirt's own if the copy has only block devices. */
export function directoryOf({ paths }: Pick<DiskCopy, "paths">): string {
  const file = paths.find((path) => !path.startsWith("/dev/"));
  return file === undefined ? DEFAULT_DIRECTORY : posix.dirname(file);
}

export interface WantedCopy {
  readonly vm: string;
  readonly disks: Replication["disks"];
  /** The copy that is kept. */
  readonly from: Pick<DiskCopy, "node" | "paths">;
  readonly to?: NodeId | undefined;
  readonly directory?: string | undefined;
  /** Images on `to` that will have been moved away. */
  readonly moved?: readonly LocalDisk[];
  /** A further check of each host, which returns a sentence if the host does not suit. */
  readonly objectionTo?: (node: NodeId) => Promise<string | null>;
}

/**
 * Returns a blank copy on the wanted host, or else on one that the VM prefers, or else on the one with the most free space.
 * Throws QuorateError.
 */
export async function newCopy(bus: Bus, cluster: ClusterHosts, wanted: WantedCopy): Promise<DiskCopy> {
  const { vm, disks, from, to, moved = [], objectionTo } = wanted;
  const { policy } = cluster;
  const directory = wanted.directory ?? directoryOf(from);
  const bytes = disks.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  const needs = { directory, mustExist: wanted.directory !== undefined, bytes };
  const candidates = await Promise.all(
    candidateHosts(cluster, { vm, from: from.node, to }).map(async ({ node, objection }) => {
      const found =
        objection ??
        (await objectionTo?.(node)) ??
        (await survey(bus, node, directory, moved, moved.length > 0).catch(asObjection));
      return typeof found === "string" ? { node, objection: found } : surveyedHost(node, found, needs);
    }),
  );
  const node = bestHost(policy, vm, candidates);
  const id = randomId();
  const paths = disks.map(({ target, path }) => {
    const extension = path.startsWith("/dev/") ? ".img" : posix.extname(path);
    return posix.join(directory, `${vm}-${target}-${id}${extension}`.replaceAll(/[^\w.+-]/g, "_"));
  });
  return blankCopy(id, node, paths);
}

function asObjection(error: unknown): string {
  if (error instanceof QuorateError) return error.message;
  throw error;
}
