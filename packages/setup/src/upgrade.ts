/**
 * How all hosts of a running cluster get another version, one after the other and the master last. What is left to do is
 * reckoned anew from what was seen, after each step and each interruption; nothing is remembered between two looks.
 *
 * No host is touched while another one that has the new version is not well. Before the first is, each keeps the package that
 * it has: to go back needs nothing from outside.
 */
import type { NodeId } from "@quorate/contracts";
import { chooseActor } from "./actor.ts";
import type { HostFacts } from "./facts.ts";
import type { Member } from "./members.ts";
import { unprotectedFindings } from "./unprotected.ts";
import type { Finding, Hosts } from "./wish.ts";

export type UpgradeStep =
  /** Lays what is installed aside, as a package. */
  | { kind: "keep"; host: string }
  | { kind: "bring"; host: string }
  | { kind: "install"; host: string; version: string; from: Upgrade["from"] }
  /** Waits until the host is well, and all others as before. */
  | { kind: "prove"; host: string };

export interface UpgradePlan {
  /** Those of one part at the same time, each part after the one before. */
  steps: UpgradeStep[][];
  /** What stands against beginning. */
  findings: Finding[];
}

export interface Upgrade {
  /** What all hosts are to have. */
  version: string;
  /** Which of the packages that lie on each host it is; or the folder that it ran from before it had any. */
  from: "next" | "before" | "folder";
}

interface Holder {
  host: string;
  node: NodeId;
  facts: HostFacts;
}

/**
 * `members`: who is to have it. `proved`: those that were seen well with it; a host that just looks so may still be about to
 * fail.
 */
export function planUpgrade(
  members: readonly Member[],
  { version, from }: Upgrade,
  proved: ReadonlySet<string> = new Set(),
): UpgradePlan {
  const holders = holdersOf(members);
  const isLed = chooseActor(hostsOf(holders), null)?.isLed === true;
  const findings = [...members.flatMap(findAway), ...(isLed ? [] : [NOBODY_LEADS])];
  const danger = "A version that does not know that would start them a second time.";
  findings.push(
    ...unprotectedFindings(
      members.map(({ facts }) => facts),
      null,
      danger,
    ),
  );
  const late = holders.filter(({ facts }) => facts.version !== version);
  const unproved = holders.filter((holder) => !late.includes(holder) && !proved.has(holder.host));
  const [doubtful = isLed ? undefined : holders[0]] = unproved;
  const steps: UpgradeStep[][] = [
    doubtful === undefined ? [] : [{ kind: "prove", host: doubtful.host }],
    ...(from === "next" ? [toKeep(late, fallback(holders, version)), toBring(late, version)] : []),
    ...inOrder(late, holders).flatMap(({ host }): UpgradeStep[][] => [
      [{ kind: "install", host, version, from }],
      [{ kind: "prove", host }],
    ]),
  ];
  return { steps: steps.filter((part) => part.length > 0), findings };
}

function toKeep(late: readonly Holder[], before: string | undefined): UpgradeStep[] {
  return late
    .filter(
      ({ facts: { isPackaged, packages, version } }) => isPackaged && packages.before !== (before ?? version),
    )
    .map(({ host }) => ({ kind: "keep", host }));
}

function toBring(late: readonly Holder[], version: string): UpgradeStep[] {
  return late
    .filter(({ facts }) => facts.packages.next !== version)
    .map(({ host }) => ({ kind: "bring", host }));
}

/** Who is ill already first, for it has least to lose; the master last. */
function inOrder(late: readonly Holder[], all: readonly Holder[]): Holder[] {
  const rank = (holder: Holder) => {
    const { status } = holder.facts;
    return ailmentOf(holder, all) !== null ? 0 : status?.leader === status?.node ? 2 : 1;
  };
  return late.toSorted((left, right) => rank(left) - rank(right));
}

/** The folder counts until an upgrade has kept a package. */
function keptOn({ packages }: HostFacts): string | null {
  return packages.before ?? packages.folder;
}

/** What each host has installed, or has kept. */
function commonVersions(holders: readonly Holder[]): string[] {
  const has = ({ facts }: Holder) => [facts.version, keptOn(facts)];
  const [first] = holders;
  return (first === undefined ? [] : has(first)).flatMap((version) =>
    version !== null && holders.every((holder) => has(holder).includes(version)) ? [version] : [],
  );
}

function isEverywhere(version: string, holders: readonly Holder[]): boolean {
  return holders.every(({ facts }) => facts.version === version);
}

/** From which version this upgrade has begun, or begins now. */
function fallback(holders: readonly Holder[], next: string): string | undefined {
  const common = commonVersions(holders).filter((version) => version !== next);
  return common.find((version) => isEverywhere(version, holders)) ?? common[0];
}

/**
 * To which version all hosts can go back, and from where. While an upgrade, or the way back, is half done it is the one from which that began;
 * when all have what all have kept they are there. A finding: there is none.
 */
export function versionBefore(members: readonly Member[]): Upgrade | Finding {
  const holders = holdersOf(members);
  const common = commonVersions(holders);
  const version =
    common.find((each) => !isEverywhere(each, holders)) ??
    common.find((each) => holders.every(({ facts }) => keptOn(facts) === each));
  if (version !== undefined) {
    const isPackage = holders.some(({ facts }) => facts.packages.before === version);
    return { version, from: isPackage ? "before" : "folder" };
  }
  const without = holders.find(({ facts }) => keptOn(facts) === null);
  return {
    code: "USAGE",
    host: without?.host ?? null,
    what: `${without === undefined ? "The hosts have" : "has"} saved no common previous version`,
    remedy: "Name a package instead, which may be an older one: quorate upgrade FILE.deb",
    isFatal: true,
  };
}

/** What keeps a host from counting as upgraded, as the end of a sentence; null: nothing. */
function ailmentOf({ node, facts }: Holder, all: readonly Holder[]): string | null {
  const { version, status, oldPrograms, isPackaged } = facts;
  if (version === null) return "has a half-installed package";
  if (facts.units["quorate"]?.isActive !== true) return "does not run Quorate";
  if (status === null) return "runs Quorate, which does not answer";
  const renewal = status.degraded.find(({ code }) => code === "renewal_ended");
  if (renewal !== undefined) return saying(renewal);
  if (isPackaged && oldPrograms.length > 0)
    return `still runs processes of the old version: ${oldPrograms.join(", ")}`;
  if (status.leader === null) return "has no master";
  const view = chooseActor(hostsOf(all), null)?.view ?? [];
  return view.includes(node) ? null : "is not joined";
}

function saying({ message }: { message: string }): string {
  return `says: ${message.replace(/\.$/, "")}`;
}

/** How the cluster was when the command began; an upgrade must not make it worse. */
export interface WellBefore {
  /** Where each virtual machine ran, by name. */
  machines: ReadonlyMap<string, string>;
  /** Codes, by host. */
  degraded: ReadonlyMap<string, ReadonlySet<string>>;
  ill: ReadonlySet<string>;
  holdsAddress: boolean;
}

export function wellBefore(members: readonly Member[]): WellBefore {
  const holders = holdersOf(members);
  return {
    machines: new Map(
      holders.flatMap(({ host, facts }) => facts.machines.map((name) => [name, host] as const)),
    ),
    degraded: new Map(
      holders.map(({ host, facts }) => [host, new Set(facts.status?.degraded.map(({ code }) => code))]),
    ),
    ill: new Set(holders.filter((holder) => ailmentOf(holder, holders) !== null).map(({ host }) => host)),
    holdsAddress: holdsAddress(holders),
  };
}

/** The first thing that is worse than before, or wrong with a host that has the new version. */
export function worseThan(
  before: WellBefore,
  members: readonly Member[],
  version: string,
): { host: string; what: string } | null {
  const away = members.find(({ facts }) => facts === null);
  if (away !== undefined) return { host: away.host, what: `cannot be reached: ${away.problem}` };
  const holders = holdersOf(members);
  for (const holder of holders) {
    const { host, facts } = holder;
    const what = ailmentOf(holder, holders);
    if (what !== null && (facts.version === version || !before.ill.has(host))) return { host, what };
    const fresh = facts.status?.degraded.find(({ code }) => before.degraded.get(host)?.has(code) !== true);
    if (fresh !== undefined) return { host, what: saying(fresh) };
  }
  if (before.holdsAddress && !holdsAddress(holders)) {
    const leader = holders.find(({ facts: { status } }) => status?.leader === status?.node);
    return { host: leader?.host ?? holders[0]?.host ?? "", what: "does not hold the cluster address" };
  }
  const running = new Set(holders.flatMap(({ facts }) => facts.machines));
  const lost = [...before.machines].find(([name]) => !running.has(name));
  return lost === undefined ? null : { host: lost[1], what: `ran ${lost[0]}, which runs on no host now` };
}

function holdsAddress(holders: readonly Holder[]): boolean {
  return holders.some(({ facts }) => facts.status?.holdsAddress === true);
}

function holdersOf(members: readonly Member[]): Holder[] {
  return members.flatMap(({ node, host, facts }) => (facts === null ? [] : [{ host, node: node.id, facts }]));
}

function hostsOf(holders: readonly Holder[]): Hosts {
  return new Map(holders.map(({ host, facts }) => [host, facts]));
}

function findAway({ node, host, facts, problem }: Member): Finding[] {
  if (facts !== null) return [];
  const what = `(node ${node.id}) cannot be reached: ${problem}`;
  const remedy = `Bring it back, or go on without it: --without ${node.id}. Run this command again later to upgrade that host.`;
  return [{ code: "HOST_UNREACHABLE", host, what, remedy, isFatal: true }];
}

const NOBODY_LEADS: Finding = {
  code: "NOT_QUORATE",
  host: null,
  what: "This cluster has no master, so it could not be checked whether a host is healthy after its upgrade.",
  remedy: "`quorate check` says why. Then run this command again.",
  isFatal: true,
};
