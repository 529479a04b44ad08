import { isUnsupportedRelease, lackText, type Problem, type ReceivedReason } from "@quorate/contracts";
import { isOff } from "../vm/broken-groups.ts";
import { copyProblemOf, lacksCopyElsewhere } from "../vm/copy-problems.ts";
import { verificationProblemOf } from "../vm/verification-texts.ts";
import { notListedAsDegraded } from "../vm/copy-texts.ts";
import { healthProblems } from "../vm/health.ts";
import { leftoverProblems } from "../vm/leftovers.ts";
import { replicateCommand } from "../vm/replicate-hint.ts";
import type { VmLine } from "../vm/schema.ts";
import { forgottenNote, hostNetworkNotes, noOtherHostText, proofNeeded } from "../vm/notes.ts";
import { type KnownVms, linesOf, unprotectedOf, type VmKnowledge } from "../vm/lines.ts";
import type { ServiceReply } from "./snapshot.ts";
import { lostStorages } from "./storages.ts";
import { lackedEverywhere, lackProblems } from "../vm/offers.ts";
import { stateText, VmStates } from "../vm/state.ts";
import type { VmsStatus, Status } from "./schema.ts";

type Guarantee = Status["guarantees"][number];

export function vmsStatus(reply: ServiceReply<VmKnowledge> | null): VmsStatus | null {
  const knowledge = reply?.value ?? null;
  if (knowledge === null) return null;
  const lines = linesOf(knowledge);
  const wanted = lines.filter((line) => line.wanted === "running");
  const running = wanted.filter((line) => line.state === "running" || line.state === "migrating");
  const unprotected = unprotectedOf(knowledge.master ?? knowledge.own);
  const { featuresInUse = [], fencingNotes = [] } = knowledge.own;
  const unstopped = unstoppedVms(knowledge, lines);
  const stopping = [
    ...unstopped,
    ...wanted.flatMap(({ vm, node, stopping: asked }) =>
      asked === undefined
        ? []
        : { vm, why: `${vm} is being shut down on node ${node}, and will be started again.` },
    ),
    ...((knowledge.master ?? knowledge.own).forgotten ?? []).map((each) => ({
      vm: each.vm,
      why: `${forgottenNote(each)}.`,
    })),
  ];
  return {
    ...(stopping.length === 0 ? {} : { stopping }),
    ...(unprotected.length === 0 ? {} : { unprotected }),
    ...(fencingNotes.length === 0 ? {} : { fencingNotes }),
    ...(featuresInUse.length === 0 ? {} : { featuresInUse }),
    running: running.length,
    waiting: wanted
      .filter((line) => !running.includes(line))
      .map((line) => ({ vm: line.vm, why: whyNotRunning(line) })),
    stopped: lines.length - wanted.length - unstopped.length,
    notRelocatable: lines.flatMap((line) => relocationObstacleOf(line)),
    lostStorages: lostStorages(knowledge.master ?? knowledge.own),
    masterKnown: knowledge.master !== null,
    powerDevices: knowledge.own.powerDevices ?? [],
    power: powerOf(knowledge.master),
    watchdog: knowledge.own.watchdog ?? null,
  };
}

/** Returns the VMs that should be stopped but may still run, either on their owner or started outside Quorate. */
function unstoppedVms({ own, master }: VmKnowledge, lines: readonly VmLine[]) {
  const states = new VmStates(own, master);
  const foreign = new Map(
    (master ?? own).reports
      .filter((report) => states.isCurrent(report))
      .flatMap(({ node, copies }) =>
        copies
          .filter(({ placement }) => placement === null)
          .map(({ vm, state }) => [vm, { node, state }] as const),
      ),
  );
  return lines.flatMap((line) => {
    const { node, state } = foreign.get(line.vm) ?? line;
    if (line.wanted === "running" || node === null || isOff(state)) return [];
    return { vm: line.vm, why: `${line.vm} should be stopped, but is ${stateText(state)} on node ${node}.` };
  });
}

function powerOf(master: KnownVms | null): VmsStatus["power"] {
  const proved = (master?.offProofs ?? []).map(({ node, witness: confirmedBy, agoMs, isInherited }) => {
    const whose = confirmedBy === "operator" ? "as an operator confirmed" : "as its power device reported";
    const when = isInherited === true ? "to an earlier master" : `${Math.round(agoMs / 1000)} s ago`;
    return { node, text: `node ${node} is off, ${whose} ${when}` };
  });
  const asked = (master?.offAttempts ?? []).map(({ node, failures, why }) => {
    const so = why === null ? "" : `; it failed ${failures} times, the last time: ${why}`;
    return { node, text: `node ${node} is being switched off by its power device${so}` };
  });
  return [...proved, ...asked];
}

function whyNotRunning({ vm, state, blocked, node, troubles: problems }: VmLine): string {
  if (blocked !== null) return blocked;
  if (node === null)
    return state === "unknown"
      ? `${vm} may be down: no host that has it is heard.`
      : `${vm} has no host yet.`;
  if (state === "unknown" && problems.length === 0)
    return `${vm} may be down: node ${node} does not report its VMs.`;
  const is = state === "unknown" ? "may be down" : `is ${stateText(state)}`;
  // A note that ends in a command goes last, because any text after it, even a full stop, would be copied with it.
  const ordered = problems.toSorted(
    (left, right) => Number(endsInCommand(left)) - Number(endsInCommand(right)),
  );
  const text = `${vm} ${is} on node ${node}${ordered.length === 0 ? "" : `: ${ordered.join("; ")}`}`;
  return endsInCommand(text) ? text : `${text}.`;
}

function endsInCommand(text: string): boolean {
  return /: (virsh|quorate) [^:]*$/.test(text);
}

const NO_COPY_ELSEWHERE = "it stays down: no other host has a copy of its disks that is known to be current";

function relocationObstacleOf(line: VmLine): VmsStatus["notRelocatable"] {
  const { vm, storage, obstacles } = line;
  if (storage === "local") {
    const why = obstacles.length === 0 ? "its disk is on that host" : obstacles.join("; ");
    const command = replicateCommand(line);
    const hint = command === null ? "" : `. To keep a copy on a second host: ${command}`;
    return [{ vm, why: `it stays down: ${why}${hint}` }];
  }
  const [ofNetwork] = hostNetworkNotes(line);
  if (ofNetwork !== undefined) return [{ vm, why: `it stays down: ${ofNetwork}` }];
  if (line.diskInUse === true && line.wanted === "running" && line.blocked === null)
    return [{ vm, why: "it stays down for as long as another VM has one of its disks open" }];
  if (lacksCopyElsewhere(line) && line.wanted === "running" && line.blocked === null)
    return [{ vm, why: NO_COPY_ELSEWHERE, lacksCopy: true }];
  const lacks = lackedEverywhere(line);
  if (lacks.length > 0) return [{ vm, why: `it stays down: ${lacks.map(lackText).join("; ")}` }];
  // A blocked VM is left out here, because it is listed as waiting.
  if (typeof line.noOtherHost === "string" && line.wanted === "running" && line.blocked === null)
    return [{ vm, why: `it stays down: ${noOtherHostText(line)}` }];
  const proof = proofNeeded(line);
  return proof === null
    ? []
    : [{ vm, why: `it is not started elsewhere at once: ${obstacles.join("; ")}; ${proof}` }];
}

/** Reports the VMs that should run and do not. `why` is the master's reason, and `node` the host that they depend on. */
export function waitingVms(reply: ServiceReply<VmKnowledge> | null, vms: VmsStatus | null): Problem[] {
  const knowledge = reply?.value ?? null;
  if (knowledge === null || vms === null || vms.waiting.length === 0) return [];
  const reasons = new Map(knowledge.master?.blocked.map(({ vm, reason }) => [vm, reason]));
  const lines = new Map(linesOf(knowledge).map((line) => [line.vm, line]));
  const conflicts = new Map(knowledge.master?.diskConflicts?.map((each) => [each.vm, each]));
  const full = new Set(
    (knowledge.master ?? knowledge.own).reports.flatMap(({ copies }) =>
      copies.flatMap(({ vm, fullDisk }) => (fullDisk === undefined ? [] : vm)),
    ),
  );
  return vms.waiting.map(({ vm, why }) => {
    const reason = reasons.get(vm);
    const line = lines.get(vm);
    const node = reason === undefined ? line?.node : reason.facts?.["node"];
    const conflict = reason?.code === "VM_DISK_IN_USE" ? conflicts.get(vm) : undefined;
    const remedy = conflict?.remedy ?? (line === undefined ? undefined : diskRemedy(line, reason));
    const facts = {
      vm,
      ...(line?.state === "paused" && full.has(vm) && { why: "VM_STORAGE_FULL" }),
      ...(reason === undefined ? {} : { why: reason.code }),
      ...(node == null ? {} : { node }),
      ...(remedy === undefined ? {} : { remedy }),
      ...(line !== undefined && isStarting(line, reason) && { isStarting: true }),
    };
    const message = conflict === undefined ? why : why.replace(` ${conflict.remedy}`, "");
    return { code: "machine_waits", message, facts };
  });
}

function isStarting({ state, troubles }: VmLine, reason: ReceivedReason | undefined): boolean {
  if (troubles.length > 0) return false;
  if (reason === undefined) return state === "starting";
  return reason.code === "VM_WAITS_FOR_ORDER" || reason.code === "VM_START_QUEUED";
}

/** The remedy for a VM that waits for its disks depends on the VM, so the one for the code is not exact enough. */
function diskRemedy(line: VmLine, reason: ReceivedReason | undefined): string | undefined {
  if (reason?.code === "VM_NO_CURRENT_COPY") return copyProblemOf(line)?.remedy;
  const command = reason?.code === "VM_LOCAL_STORAGE" ? replicateCommand(line) : null;
  return command === null
    ? undefined
    : `Bring that host back. After that, to keep a copy on a second host: ${command}`;
}

/** Reports the replicated VMs that lack two current copies, except those that are listed as waiting for one, and those whose copies differ. */
export function degradedReplications(reply: ServiceReply<VmKnowledge> | null): Problem[] {
  const knowledge = reply?.value ?? null;
  if (knowledge === null) return [];
  const { own, master } = knowledge;
  if ((master?.replicated ?? own.replicated ?? []).length === 0) return [];
  const waiting = new Set(
    master?.blocked.flatMap(({ vm, reason }) => (reason.code === "VM_NO_CURRENT_COPY" ? vm : [])),
  );
  return linesOf(knowledge).flatMap((line) => {
    const lack = waiting.has(line.vm) ? null : copyProblemOf(line);
    const problems = [
      lack && { code: "replication_degraded" as const, ...lack },
      verificationProblemOf(line),
    ];
    return problems
      .filter((problem) => problem !== null)
      .map(({ code, message, ...facts }) => ({ code, message, facts: { vm: line.vm, ...facts } }));
  });
}

/** Reports the VMs of which another VM has a disk open, except those that are listed as waiting for it. */
export function diskConflicts(reply: ServiceReply<VmKnowledge> | null): Problem[] {
  const master = reply?.value?.master;
  const waiting = new Set(
    master?.blocked.flatMap(({ vm, reason }) => (reason.code === "VM_DISK_IN_USE" ? vm : [])),
  );
  return (master?.diskConflicts ?? []).flatMap(({ message, ...facts }) =>
    waiting.has(facts.vm) ? [] : { code: "disk_conflict", message, facts },
  );
}

/** Reports VMs in a crash loop, and guests that have failed their probe. */
export function unhealthyVms(reply: ServiceReply<VmKnowledge> | null): Problem[] {
  const knowledge = reply?.value ?? null;
  if (knowledge === null) return [];
  const { own, master } = knowledge;
  const isAny =
    master?.table.some(({ ends, restarts }) => ends !== undefined || restarts !== undefined) === true ||
    (master ?? own).reports.some(({ copies }) =>
      copies.some(({ health, resets }) => health?.state === "failed" || resets !== undefined),
    );
  return isAny ? healthProblems(linesOf(knowledge)) : [];
}

export function hostsThatLack(reply: ServiceReply<VmKnowledge> | null): Problem[] {
  const knowledge = reply?.value ?? null;
  if (knowledge === null) return [];
  const { offers } = knowledge.master ?? knowledge.own;
  if (offers === undefined || offers.lacking.length === 0) return [];
  return lackProblems(linesOf(knowledge));
}

export function unsupportedHosts(reply: ServiceReply<VmKnowledge> | null): Problem[] {
  if (reply?.value == null) return [];
  const { own } = reply.value;
  // The master may be that host, and then passes on only the fields that it knows.
  const states = new VmStates(own, null);
  return own.reports
    .filter((report) => isUnsupportedRelease(report) && states.isCurrent(report))
    .map(({ node }) => ({
      code: "release_unsupported",
      message: `Node ${node} runs a release before 1.1.0, which must not share a cluster with this version.`,
      facts: { node },
    }));
}

export function leftoverDefinitions(reply: ServiceReply<VmKnowledge> | null): Problem[] {
  if (reply?.value == null) return [];
  const { own, master } = reply.value;
  const states = new VmStates(own, master);
  return leftoverProblems((master ?? own).reports.filter((report) => states.isCurrent(report)));
}

/** Returns the problems with the hypervisor and the gates that this host's failover-actuator reports. */
export function vmProblems(reply: ServiceReply<VmKnowledge> | null): readonly ReceivedReason[] {
  return reply?.value?.own.problems ?? [];
}

/** Returns which kinds of VM fencing are in force on this host, and which are not. */
export function vmGuarantees(reply: ServiceReply<VmKnowledge> | null): Guarantee[] {
  if (reply === null) return [];
  const own = reply.value?.own ?? null;
  const gateProblem = vmProblems(reply).find(({ facts }) => String(facts?.["subject"]).endsWith("-gates"));
  const isExcepted = own?.report?.copies.some(({ unprotected }) => unprotected === true) === true;
  const which = isExcepted ? "Protected VMs" : "VMs";
  const held = `${which} reach their bridges and their network storage only while this host belongs to a quorum.`;
  const why = own === null ? reply.problem : gateProblem?.message;
  return [
    { name: "machines' gates", inForce: why === undefined, detail: why ?? held },
    ungatedFencingGuarantee(own),
    ...startGuardGuarantee(own?.startGuardGap),
    ...snapshotGuarantee(own?.wrapperGap),
    ...socketGuarantee(own?.socketGap),
  ];
}

function startGuardGuarantee(gap: KnownVms["startGuardGap"]): Guarantee[] {
  if (gap === undefined) return [];
  const detail =
    gap === null
      ? "libvirt refuses to start a managed VM, or another one on its disks, unless Quorate orders it."
      : `libvirt may start a managed VM a second time here, because ${gap.why}. ${gap.remedy}`;
  return [{ name: "start guard", inForce: gap === null, detail }];
}

function snapshotGuarantee(gap: KnownVms["wrapperGap"]): Guarantee[] {
  if (gap === undefined) return [];
  const detail = `libvirt cannot make or revert snapshots of stopped VMs on NFS, a SAN or replicated disks, because ${gap.why}. ${gap.remedy}`;
  return [{ name: "snapshots", inForce: false, detail }];
}

function socketGuarantee(gap: KnownVms["socketGap"]): Guarantee[] {
  if (gap === undefined) return [];
  const detail = `Live migrations from this host fail, and libvirt's tools cannot start managed VMs, because ${gap.why}. ${gap.remedy}`;
  return [{ name: "live migration", inForce: false, detail }];
}

const NOT_GATED = "Local disks, macvtap, host devices and the kernel's own storage clients are not covered";

/**
 * Describes the fencing of what gates cannot cut off. It is in force if every host has a power device that this node
 * can use. A watchdog does not count, because it only covers the VMs that were started under it.
 */
function ungatedFencingGuarantee(own: KnownVms | null): Guarantee {
  const devices = own?.powerDevices ?? [];
  const without = (own?.reports ?? []).map(({ node }) => node).filter((node) => !devices.includes(node));
  const name = "machines beside the gates";
  if (devices.length === 0 && own?.watchdog != null) {
    const seconds = own.watchdog.timeoutMs / 1000;
    const detail = `${NOT_GATED}: where VMs were started under a watchdog, it resets their silent host, and they start elsewhere ${3 * (seconds + 1)} s and a token after that host is fenced. The others wait until you confirm that it is off.`;
    return { name, inForce: false, detail };
  }
  if (devices.length === 0) {
    const detail = `${NOT_GATED}, and no host has a power device. Such VMs wait until you confirm that their host is off (quorate node confirm-off).`;
    return { name, inForce: false, detail };
  }
  const broken = own?.problems.some(({ facts }) => String(facts?.["subject"]).startsWith("power-device/"));
  const which = `node ${devices.join(", node ")}`;
  const rest = without.length === 0 ? "" : `, and not node ${without.join(", node ")}`;
  const doubt = broken === true ? "; from here not all of them can be used" : "";
  return {
    name,
    inForce: without.length === 0 && broken !== true,
    detail: `${NOT_GATED}; power devices switch off ${which}${rest}${doubt}. VMs on a local disk wait for their host.`,
  };
}

const WATCHDOG_TEXTS = {
  armed: (ms: number) => `the watchdog of this host is armed, with ${ms / 1000} s`,
  missing: () => "the watchdog of this host CANNOT BE USED",
  starving: (ms: number) => `the watchdog of this host IS NOT FED and resets it within ${ms / 1000} s`,
};

/** Returns the VM section of the status text, which is empty if the VMs are unmanaged or unknown. */
export function vmStatusRows(machines: VmsStatus | null, degraded: readonly ReceivedReason[] = []): string[] {
  if (machines === null) return [];
  const { running, waiting, stopped, notRelocatable, masterKnown, powerDevices, power, watchdog } = machines;
  const unknown = masterKnown ? "" : "; no master is known, so this is what the nodes last reported";
  const verb = running === 1 ? "runs" : "run";
  const waits = waiting.length === 1 ? "waits" : "wait";
  return [
    `${running} ${verb}, ${waiting.length} ${waits}, ${stopped} stopped${unknown}`,
    ...waiting.map(({ why }) => why),
    ...(machines.stopping ?? []).map(({ why }) => why),
    ...notListedAsDegraded(notRelocatable, degraded).map(({ vm, why }) => `${vm}: if its host fails, ${why}`),
    ...(powerDevices.length === 0 ? [] : [`power devices: node ${powerDevices.join(", node ")}`]),
    ...power.map(({ text }) => text),
    ...(watchdog == null || watchdog.state === "idle"
      ? []
      : [WATCHDOG_TEXTS[watchdog.state](watchdog.timeoutMs)]),
  ];
}
