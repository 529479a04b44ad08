/**
 * Plans a rolling upgrade: all hosts of a running cluster change version one at a time, the master last. The remaining
 * steps are recomputed from the hosts' facts after each step and each interruption, and no state is carried between
 * inspections.
 *
 * No host is touched while an already upgraded host is unhealthy. Before the first one is touched, every host saves its
 * installed package, so that a rollback needs nothing from outside.
 */
import { HostNames, type NodeId } from "@quorate/contracts";
import { chooseActor } from "./actor.ts";
import type { HostFacts } from "./inspect/facts.ts";
import type { Member } from "./members.ts";
import type { Finding, Hosts } from "./spec.ts";

export type UpgradeStep =
  /** Saves the installed version as a package. */
  | { kind: "keep"; host: string }
  | { kind: "bring"; host: string }
  | { kind: "install"; host: string; version: string; from: Upgrade["from"] }
  /** Waits until the host is healthy and the others are no worse than before. */
  | { kind: "prove"; host: string };

export interface UpgradePlan {
  /** The steps in batches. The steps of a batch run in parallel, and the batches run in order. */
  steps: UpgradeStep[][];
  /** The obstacles to starting the upgrade. */
  findings: Finding[];
}

export interface Upgrade {
  /** The target version. */
  version: string;
  /** Which of the packages stored on each host to install. */
  from: "next" | "before";
}

interface UpgradeHost {
  host: string;
  node: NodeId;
  facts: HostFacts;
}

/**
 * `members` are the nodes to upgrade. `verified` are the hosts that were confirmed healthy with the target version; a
 * host that merely appears healthy may still be about to fail.
 */
export function planUpgrade(
  members: readonly Member[],
  { version, from }: Upgrade,
  verified: ReadonlySet<string> = new Set(),
): UpgradePlan {
  const upgradeHosts = upgradeHostsOf(members);
  const hasMaster = chooseActor(hostsOf(upgradeHosts), null)?.hasMaster === true;
  const findings = [
    ...members.flatMap(findUnreachable),
    ...findTooOld(upgradeHosts, version),
    ...(hasMaster ? [] : [NO_MASTER]),
  ];
  const outdated = upgradeHosts.filter(({ facts }) => facts.version !== version);
  const unverified = upgradeHosts.filter(
    (upgradeHost) => !outdated.includes(upgradeHost) && !verified.has(upgradeHost.host),
  );
  const [doubtful = hasMaster ? undefined : upgradeHosts[0]] = unverified;
  const steps: UpgradeStep[][] = [
    doubtful === undefined ? [] : [{ kind: "prove", host: doubtful.host }],
    ...(from === "next"
      ? [saveSteps(outdated, fallback(upgradeHosts, version)), uploadSteps(outdated, version)]
      : []),
    ...inOrder(outdated, upgradeHosts).flatMap(({ host }): UpgradeStep[][] => [
      [{ kind: "install", host, version, from }],
      [{ kind: "prove", host }],
    ]),
  ];
  return { steps: steps.filter((part) => part.length > 0), findings };
}

function saveSteps(outdated: readonly UpgradeHost[], before: string | undefined): UpgradeStep[] {
  return outdated
    .filter(({ facts: { packages, version } }) => version !== null && packages.before !== (before ?? version))
    .map(({ host }) => ({ kind: "keep", host }));
}

function uploadSteps(outdated: readonly UpgradeHost[], version: string): UpgradeStep[] {
  return outdated
    .filter(({ facts }) => facts.packages.next !== version)
    .map(({ host }) => ({ kind: "bring", host }));
}

/** Hosts that already have a problem go first, because they have the least to lose. The master goes last. */
function inOrder(outdated: readonly UpgradeHost[], all: readonly UpgradeHost[]): UpgradeHost[] {
  const rank = (upgradeHost: UpgradeHost) => {
    const { status } = upgradeHost.facts;
    return healthProblemOf(upgradeHost, all) !== null ? 0 : status?.leader === status?.node ? 2 : 1;
  };
  return outdated.toSorted((left, right) => rank(left) - rank(right));
}

/** Returns the versions that every host has, either installed or saved. */
function commonVersions(upgradeHosts: readonly UpgradeHost[]): string[] {
  const has = ({ facts }: UpgradeHost) => [facts.version, facts.packages.before];
  const [first] = upgradeHosts;
  return (first === undefined ? [] : has(first)).flatMap((version) =>
    version !== null && upgradeHosts.every((upgradeHost) => has(upgradeHost).includes(version))
      ? [version]
      : [],
  );
}

function isEverywhere(version: string, upgradeHosts: readonly UpgradeHost[]): boolean {
  return upgradeHosts.every(({ facts }) => facts.version === version);
}

/** Returns the version from which this upgrade started, or is about to start. */
function fallback(upgradeHosts: readonly UpgradeHost[], next: string): string | undefined {
  const common = commonVersions(upgradeHosts).filter((version) => version !== next);
  return common.find((version) => isEverywhere(version, upgradeHosts)) ?? common[0];
}

/**
 * Returns the version that all hosts can roll back to, and its source, or a finding if there is none. During a
 * half-finished upgrade or rollback, it is the version from which that started. If all hosts already run their saved
 * version, the rollback is complete and that version is returned.
 */
export function versionBefore(members: readonly Member[]): Upgrade | Finding {
  const upgradeHosts = upgradeHostsOf(members);
  const common = commonVersions(upgradeHosts);
  const version =
    common.find((each) => !isEverywhere(each, upgradeHosts)) ??
    common.find((each) => upgradeHosts.every(({ facts }) => facts.packages.before === each));
  if (version !== undefined) return { version, from: "before" };
  const without = upgradeHosts.find(({ facts }) => facts.packages.before === null);
  return {
    code: "USAGE",
    host: without?.host ?? null,
    what: `${without === undefined ? "The hosts have" : "has"} saved no common previous version`,
    remedy: "Name a package instead, which may be an older one: quorate upgrade FILE",
    isFatal: true,
  };
}

/**
 * Returns why the host does not count as upgraded, as a phrase that follows its name. Returns null if it is healthy.
 */
function healthProblemOf({ node, facts }: UpgradeHost, all: readonly UpgradeHost[]): string | null {
  const { version, status, oldPrograms } = facts;
  if (version === null) return "has a half-installed package";
  if (facts.units["quorate"]?.isActive !== true) return "does not run Quorate";
  if (status === null) return "runs Quorate, which does not answer";
  const failedRestart = status.degraded.find(({ code }) => code === "renewal_ended");
  if (failedRestart !== undefined) return reportedText(failedRestart);
  if (oldPrograms.length > 0) return `still runs processes of the old version: ${oldPrograms.join(", ")}`;
  if (status.leader === null) return "has no master";
  const view = chooseActor(hostsOf(all), null)?.view ?? [];
  return view.includes(node) ? null : "is not joined";
}

function reportedText({ message }: { message: string }): string {
  return `says: ${message.replace(/\.$/, "")}`;
}

/** The cluster's state when the command started. An upgrade must not make it worse. */
export interface HealthBaseline {
  /** The host of each running VM, by VM name. */
  machines: ReadonlyMap<string, string>;
  /** The codes of the existing problems, by host. */
  degraded: ReadonlyMap<string, ReadonlySet<string>>;
  ill: ReadonlySet<string>;
  holdsAddress: boolean;
}

/** `expected` has the codes of problems that the upgrade itself causes. */
export function healthBaseline(members: readonly Member[], expected: readonly string[] = []): HealthBaseline {
  const upgradeHosts = upgradeHostsOf(members);
  return {
    machines: new Map(
      upgradeHosts.flatMap(({ host, facts }) => facts.machines.map((name) => [name, host] as const)),
    ),
    degraded: new Map(
      upgradeHosts.map(({ host, facts }) => [
        host,
        new Set([...expected, ...(facts.status?.degraded ?? []).map(({ code }) => code)]),
      ]),
    ),
    ill: new Set(
      upgradeHosts
        .filter((upgradeHost) => healthProblemOf(upgradeHost, upgradeHosts) !== null)
        .map(({ host }) => host),
    ),
    holdsAddress: holdsAddress(upgradeHosts),
  };
}

/** Returns the first thing that is worse than in the baseline, or wrong with a host that has the new version. */
export function findRegression(
  before: HealthBaseline,
  members: readonly Member[],
  version: string,
): { host: string; what: string } | null {
  const away = members.find(({ facts }) => facts === null);
  if (away !== undefined) return { host: away.host, what: `cannot be reached: ${away.problem}` };
  const upgradeHosts = upgradeHostsOf(members);
  for (const upgradeHost of upgradeHosts) {
    const { host, facts } = upgradeHost;
    const what = healthProblemOf(upgradeHost, upgradeHosts);
    if (what !== null && (facts.version === version || !before.ill.has(host))) return { host, what };
    // A comparison of replicated disks may end during the upgrade, but did not cause the difference that it finds.
    const fresh = facts.status?.degraded.find(
      ({ code }) => code !== "copies_differ" && before.degraded.get(host)?.has(code) !== true,
    );
    if (fresh !== undefined) return { host, what: reportedText(fresh) };
  }
  if (before.holdsAddress && !holdsAddress(upgradeHosts)) {
    const leader = upgradeHosts.find(({ facts: { status } }) => status?.leader === status?.node);
    return { host: leader?.host ?? upgradeHosts[0]?.host ?? "", what: "does not hold the cluster address" };
  }
  const running = new Set(upgradeHosts.flatMap(({ facts }) => facts.machines));
  const lost = [...before.machines].find(([name]) => !running.has(name));
  return lost === undefined ? null : { host: lost[1], what: `ran ${lost[0]}, which runs on no host now` };
}

function holdsAddress(upgradeHosts: readonly UpgradeHost[]): boolean {
  return upgradeHosts.some(({ facts }) => facts.status?.holdsAddress === true);
}

function upgradeHostsOf(members: readonly Member[]): UpgradeHost[] {
  return members.flatMap(({ node, host, facts }) => (facts === null ? [] : [{ host, node: node.id, facts }]));
}

function hostsOf(upgradeHosts: readonly UpgradeHost[]): Hosts {
  return new Map(upgradeHosts.map(({ host, facts }) => [host, facts]));
}

function findUnreachable({ node, host, facts, problem }: Member): Finding[] {
  if (facts !== null) return [];
  const hosts = new HostNames([node]);
  const what = `${node.name === host ? "" : `(${hosts.of(node.id)}) `}cannot be reached: ${problem}`;
  const remedy = `Bring it back, or go on without it: --without ${node.id}. Run this command again later to upgrade that host.`;
  return [{ code: "HOST_UNREACHABLE", host, what, remedy, isFatal: true }];
}

/** This version forms a cluster only with 1.1.0 and later. The package's preinst checks the same for an older command. */
function findTooOld(upgradeHosts: readonly UpgradeHost[], target: string): Finding[] {
  const isTooOld = (version: string | null) => /^(0|1\.0)\./.test(version ?? "");
  const refusal = { code: "UNSAFE", isFatal: true } as const;
  if (isTooOld(target)) {
    const what = `Version ${target} is older than 1.1.0, the oldest to which this version can go back.`;
    return [{ ...refusal, host: null, what, remedy: "Name the package of 1.1.0: quorate upgrade FILE" }];
  }
  const remedy = "Upgrade all hosts to 1.1.0 first, with the `quorate upgrade` of 1.1.0 or of that host.";
  return upgradeHosts
    .filter(({ facts }) => isTooOld(facts.version))
    .map(({ host, facts }) => ({ ...refusal, host, what: `has version ${facts.version}`, remedy }));
}

const NO_MASTER: Finding = {
  code: "NOT_QUORATE",
  host: null,
  what: "This cluster has no master, so it could not be checked whether a host is healthy after its upgrade.",
  remedy: "`quorate check` says why. Then run this command again.",
  isFatal: true,
};
