/** Describes problems of this host for the core, the journal and `quorate status`. It does no I/O. */
import {
  type Problem,
  type ProblemCode,
  QuorateError,
  type QuorumMessage,
  type Reason,
} from "@quorate/contracts";
import type { HostProblem } from "@quorate/core-quorum";
import type { DiskProbeResult } from "@quorate/runtime";

/** Converts the result of a disk check into a problem for the core. Null when the disk is healthy. */
export function diskProblem(answer: DiskProbeResult, directory: string): HostProblem | null {
  const remedy = `Look at the disk: findmnt -T ${directory}; df -h ${directory}; dmesg`;
  const problemOf = (code: ProblemCode, message: string, refusesWrites: boolean): HostProblem => ({
    code,
    message,
    refusesWrites,
    facts: { remedy },
  });
  switch (answer.kind) {
    case "well":
      return null;
    case "full":
      return problemOf("DISK_FULL", `The file system of ${directory} is full.`, false);
    case "slow": {
      const seconds = (answer.forMs / 1000).toFixed(1);
      return problemOf(
        "DISK_SLOW",
        `The disk of ${directory} has not completed a write for ${seconds} s.`,
        true,
      );
    }
    case "refused": {
      const { cause, message } = answer.error;
      const [why] = (cause instanceof Error ? cause.message : message).split(", ");
      const cost = "this node has no vote until that is repaired";
      return problemOf("DISK_REFUSED", `The disk of ${directory} refuses writes (${why}): ${cost}.`, true);
    }
    default:
      return answer satisfies never;
  }
}

/**
 * Memory is low below this amount, or below this fraction on a small host. The kernel then begins to kill processes.
 */
const LITTLE_MEMORY_KB = 64 * 1024;
const LITTLE_MEMORY_PART = 0.03;

/** Checks the content of /proc/meminfo. Null when there is enough memory or the figures are missing. */
export function memoryProblem(meminfo: string): HostProblem | null {
  const read = (name: string) => Number(new RegExp(`^${name}: +(\\d+) kB$`, "m").exec(meminfo)?.[1]);
  const leftKb = read("MemAvailable");
  if (!(leftKb < Math.min(LITTLE_MEMORY_KB, read("MemTotal") * LITTLE_MEMORY_PART))) return null;
  return {
    code: "MEMORY_LOW",
    message: `This host has ${Math.floor(leftKb / 1024)} MB of memory left.`,
    refusesWrites: false,
    facts: { remedy: "Find what takes it (ps aux --sort=-rss | head), or move VMs to other hosts." },
  };
}

export function diskReason(error: Error | null): Reason {
  if (error === null)
    return {
      code: "DISK_ACCEPTED",
      message: "The disk accepts writes again: this node votes again.",
    };
  return {
    code: "DISK_REFUSED",
    message: `The disk refuses to store this node's votes. Until it accepts them, this node does not vote. ${error.message}`,
  };
}

/**
 * The quorum status for `quorate status`. While the state cannot be stored, this is the last status that was published,
 * with the disk's problem added. If there is no status yet, it throws QuorateError DISK_FULL when the disk is the
 * cause, and REQUEST_TIMEOUT otherwise.
 */
export function statusReply(
  quorum: QuorumMessage | null,
  diskError: Error | null,
): { quorum: QuorumMessage } {
  const remedy = diskError instanceof QuorateError ? diskError.hint : "Free space, or repair the disk.";
  const { message } = diskReason(diskError);
  if (quorum === null) {
    if (diskError !== null) throw new QuorateError("DISK_FULL", message, remedy);
    throw new QuorateError(
      "REQUEST_TIMEOUT",
      "The quorum-evaluator has just started and cannot answer yet.",
      "Ask again in a moment.",
    );
  }
  if (diskError === null) return { quorum };
  const problem: Problem = { code: "DISK_FULL", message, facts: { remedy } };
  return { quorum: { ...quorum, problems: [problem, ...quorum.problems] } };
}
