/** Says whether busy CPUs or a shortage of memory can delay the renewal of this host's leases (ADR 73). */
import { readFileSync } from "node:fs";
import { quotedForShell, REAL_TIME_VARIABLE, type ReportMessage } from "@quorate/contracts";
import { pidFilePath, readPidFile, readRealTimeState, type RealTimeState } from "@quorate/runtime";

type Guarantee = ReportMessage["guarantees"][number];
/** Returns the content of a file of the kernel, or "" if there is none. */
type ReadFile = (path: string) => string;

interface Gap {
  why: string;
  remedy: string;
}

export interface RenewalFacts {
  state: RealTimeState;
  supervisorPid: number;
  isInContainer: boolean;
}

const CGROUPS = "/sys/fs/cgroup";
/** The MemoryLow of the packaged unit and of its slice. */
const PROTECTED_MIB = 512;

/** The list is empty while no supervisor runs, because nothing is known then. */
export function readRenewalGuarantees(runDir: string): Guarantee[] {
  const supervisor = readPidFile(pidFilePath(runDir, "supervisor"));
  const state = readRealTimeState(runDir);
  if (supervisor === null || state === null) return [];
  const isInContainer = process.env["QUORATE_IN_CONTAINER"] !== undefined;
  return renewalGuarantees({ state, supervisorPid: supervisor.pid, isInContainer }, readOrEmpty);
}

export function renewalGuarantees(facts: RenewalFacts, read: ReadFile): Guarantee[] {
  const scheduling = schedulingGap(facts);
  const memory = lockGap(facts) ?? unitGap(facts, read);
  return [
    {
      name: "real-time scheduling",
      inForce: scheduling === null,
      detail:
        scheduling === null
          ? "The processes that renew leases run before any guest."
          : `Busy guests can delay the renewal of leases, because ${scheduling.why}. ${scheduling.remedy}`,
    },
    {
      name: "protected memory",
      inForce: memory === null,
      detail:
        memory === null
          ? "The processes that renew leases are not swapped out, and their programs stay in memory."
          : `A shortage of memory can delay the renewal of leases, because ${memory.why}. ${memory.remedy}`,
    },
  ];
}

function switchedOff({ isInContainer }: RenewalFacts): Gap {
  const setting = `${REAL_TIME_VARIABLE}=yes`;
  return {
    why: `the node runs without ${setting}`,
    remedy: isInContainer
      ? `Use this version's compose.yaml, and remove ${REAL_TIME_VARIABLE} from .env.`
      : `Run there: echo ${setting} >> /etc/quorate/node.env && systemctl restart quorate`,
  };
}

function schedulingGap(facts: RenewalFacts): Gap | null {
  const { state } = facts;
  if (!state.isOn) return switchedOff(facts);
  if (state.refusal !== null) {
    return {
      why: `chrt could not set the priority (${state.refusal})`,
      remedy:
        "The node needs the capability SYS_NICE. A kernel with CONFIG_RT_GROUP_SCHED must also be booted with rt_group_sched=0; Debian's needs nothing.",
    };
  }
  const [first] = state.overLimit;
  if (first === undefined) return null;
  return {
    why: `${state.overLimit.join(" and ")} used too much CPU time`,
    remedy: `The priority returns when that ends. To see what it does: quorate log ${first}`,
  };
}

function lockGap(facts: RenewalFacts): Gap | null {
  const { state } = facts;
  if (!state.isOn) return switchedOff(facts);
  if (state.lockFailure === null) return null;
  return {
    why: `the programs are not locked in memory (${state.lockFailure})`,
    remedy: "The node needs the capability IPC_LOCK. To try again: systemctl restart quorate",
  };
}

/** Reads the kernel's settings instead of systemd's, because only those say what is in force. */
function unitGap({ supervisorPid }: RenewalFacts, read: ReadFile): Gap | null {
  const units = /^0::\/(.*\.service)$/m.exec(read(`/proc/${supervisorPid}/cgroup`))?.[1]?.split("/");
  if (units === undefined) {
    return {
      why: "the node does not run as a service of systemd under cgroup v2",
      remedy:
        "Only the package's quorate.service has this protection. Without it, a host that has no swap is the least at risk.",
    };
  }
  if (!/\bmemory\b/.test(read(`${CGROUPS}/cgroup.controllers`))) {
    return {
      why: "the memory controller of cgroup v2 is not available",
      remedy: "Boot without systemd.unified_cgroup_hierarchy=0 and without cgroup_disable=memory.",
    };
  }
  const setting = (depth: number, file: string) =>
    read([CGROUPS, ...units.slice(0, depth + 1), file].join("/")).trim();
  // A unit is protected only as far as each slice above it is.
  const missing = units.flatMap((unit, depth) => {
    const minimum = setting(depth, "memory.low");
    const isEnough = minimum === "max" || Number(minimum) >= PROTECTED_MIB * 2 ** 20;
    return isEnough ? [] : [{ unit, property: `MemoryLow=${PROTECTED_MIB}M` }];
  });
  const hasSwap = read("/proc/swaps").trim().includes("\n");
  if (hasSwap && units.every((_, depth) => setting(depth, "memory.swap.max") !== "0"))
    missing.push({ unit: units.at(-1) ?? "", property: "MemorySwapMax=0" });
  if (missing.length === 0) return null;
  const commands = missing.map(
    ({ unit, property }) => `systemctl set-property ${quotedForShell(unit)} ${property}`,
  );
  return {
    why: missing.map(({ unit, property }) => `${unit} lacks ${property}`).join(" and "),
    remedy: `Run there: ${commands.join(" && ")}`,
  };
}

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
