/** Chooses the host and the files for a second copy. */
import { randomBytes } from "node:crypto";
import { posix } from "node:path";
import { type DiskCopy, type NodeId, QuorateError, type Replication, rulesOf } from "@quorate/contracts";
import type { LocalDisk } from "@quorate/host";
import type { Bus } from "@quorate/runtime";
import type { VmComponents } from "../components.ts";

const DEFAULT_DIRECTORY = "/var/lib/libvirt/images";
export const SURVEY_TIMEOUT_MS = 40_000;
/** A copy leaves this much free, because a host whose disk is full cannot store its votes. */
export const RESERVE_BYTES = 512 * 1024 ** 2;

export function randomId(): string {
  return randomBytes(4).toString("hex");
}

export function survey(bus: Bus, node: NodeId, directory: string, disks: readonly LocalDisk[] = []) {
  const request = { directory, disks: [...disks] };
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

interface WantedCopy {
  readonly vm: string;
  readonly disks: Replication["disks"];
  /** The copy that is kept. */
  readonly from: Pick<DiskCopy, "node" | "paths">;
  readonly to?: NodeId | undefined;
  readonly directory?: string | undefined;
}

/**
 * Returns a blank copy on the wanted host, or else on one that the VM prefers, or else on the one with the most free space.
 * Throws QuorateError.
 */
export async function newCopy(bus: Bus, components: VmComponents, wanted: WantedCopy): Promise<DiskCopy> {
  const { vm, disks, from, to } = wanted;
  const { nodes, members, policy } = components.vmLoop.cluster;
  const { hosts, prefer = [] } = rulesOf(policy.rules, vm) ?? {};
  const rank = (node: NodeId) => (prefer.includes(node) ? prefer.indexOf(node) : prefer.length);
  const file = from.paths.find((path) => !path.startsWith("/dev/"));
  const directory = wanted.directory ?? (file === undefined ? DEFAULT_DIRECTORY : posix.dirname(file));
  const bytes = disks.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  const judge = async (node: NodeId): Promise<{ node: NodeId; freeBytes: number; objection?: string }> => {
    const unfit = (objection: string) => ({ node, freeBytes: 0, objection });
    if (!nodes.includes(node)) return unfit("It is not a host of this cluster.");
    if (hosts?.includes(node) === false) return unfit(`The rule \`hosts\` of ${vm} excludes it.`);
    if (members?.includes(node) !== true) return unfit("It is not in the cluster at present.");
    if (to === undefined && policy.blocked.includes(node)) return unfit("It is drained.");
    const found = await survey(bus, node, directory).catch(asObjection);
    if (typeof found === "string") return unfit(found);
    const { lacks, isDirectory, freeBytes } = found;
    if (lacks.length > 0) return unfit(lacks.join(" "));
    // A typing error or a missing mount would otherwise fill the root file system.
    if (wanted.directory !== undefined && !isDirectory) return unfit(`It has no directory ${directory}.`);
    if (freeBytes === null) return unfit(`${directory} is not on a local disk there.`);
    return freeBytes >= bytes + RESERVE_BYTES
      ? { node, freeBytes }
      : unfit(`${directory} ${lackOfRoom(freeBytes, bytes)}.`);
  };
  const candidates = to === undefined ? nodes.filter((node) => node !== from.node) : [to];
  const judged = await Promise.all(candidates.map(judge));
  const [best] = judged
    .filter(({ objection }) => objection === undefined)
    .sort((a, b) => rank(a.node) - rank(b.node) || b.freeBytes - a.freeBytes);
  if (best === undefined) {
    const objections = judged.map(({ node, objection }) => `\n  node ${node}: ${objection}`).join("");
    throw new QuorateError(
      "UNSAFE",
      `No host can take a second copy of ${vm}. Nothing was changed.${objections}`,
      "Correct that, or choose another host with --to or another place with --directory.",
    );
  }
  const id = randomId();
  const paths = disks.map(({ target, path }) => {
    const extension = path.startsWith("/dev/") ? ".img" : posix.extname(path);
    return posix.join(directory, `${vm}-${target}-${id}${extension}`.replaceAll(/[^\w.+-]/g, "_"));
  });
  return { id, node: best.node, paths, hasOwnFiles: true, stage: "blank", isCurrent: false, stamp: null };
}

function asObjection(error: unknown): string {
  if (error instanceof QuorateError) return error.message;
  throw error;
}

/** Returns words that follow a directory or a host. */
export function lackOfRoom(freeBytes: number, neededBytes: number): string {
  return `has ${sizeText(freeBytes)} free, and needs ${sizeText(neededBytes)} plus a reserve of ${sizeText(RESERVE_BYTES)} (other copies count with their full size)`;
}

function sizeText(bytes: number): string {
  const mib = bytes / 1024 ** 2;
  return mib < 10 * 1024 ? `${Math.round(mib)} MiB` : `${(mib / 1024).toFixed(1)} GiB`;
}
