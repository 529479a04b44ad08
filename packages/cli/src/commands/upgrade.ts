/** `quorate upgrade`: installs another version on all hosts of a running cluster, one host at a time. */
import { findNode } from "@quorate/answers";
import { type NodeId, QuorateError } from "@quorate/contracts";
import {
  BRING_SCRIPT,
  chooseActor,
  featuresBefore,
  type HostFacts,
  type Hosts,
  installKeptScript,
  KEEP_SCRIPT,
  lackingFeatures,
  type Member,
  planUpgrade,
  rotateKeysScript,
  toDirectoryScript,
  UNTIL_RENEWED_SCRIPT,
  type Upgrade,
  type UpgradeStep,
  versionBefore,
  type WellBefore,
  wellBefore,
  worseThan,
} from "@quorate/setup";
import { refusal } from "../finding-text.ts";
import type { Output, Shown } from "../output.ts";
import { carryOut, type Part, type StepWords } from "../remote/carry-out.ts";
import { failedOn, HostSet } from "../remote/host-set.ts";
import { choosePackages, sendPackage } from "../remote/install.ts";
import { findMembers } from "../remote/members.ts";
import { type PackageFile, readPackage } from "../remote/package-file.ts";
import { inSession, type SessionOptions } from "../remote/session.ts";
import type { HostShell, ShellResult } from "../remote/ssh.ts";
import { tabular } from "../table.ts";

export interface UpgradeOptions extends SessionOptions {
  /** Whether to go back to the previous version. */
  back?: boolean;
  /** Hosts through which the cluster is reached. Defaults to this host. */
  via?: string[];
  /** Nodes that are down and will be upgraded later. */
  without?: string[];
}

const WORDS: StepWords<UpgradeStep["kind"]> = {
  keep: {
    begin: "Saving the current version, so that you can go back",
    done: "has saved it",
    failed: "save the current version",
  },
  bring: { begin: "Copying the package", done: "has the package", failed: "receive the package" },
  install: {
    begin: "Installing it on the next host",
    done: "has installed it",
    failed: "install the package",
  },
  prove: {
    begin: "Waiting until that host is healthy",
    done: "is healthy",
    failed: "check whether it is healthy",
  },
};

/** A host restarts its processes one at a time, and waits half a minute for each to become healthy. */
const WELL_LIMIT_MS = 120_000;
const LOOK_EVERY_MS = 500;

export async function upgrade(
  files: readonly string[],
  options: UpgradeOptions,
  output: Output,
): Promise<Shown> {
  const named = namedVersion(files, options.back === true);
  return inSession(options, output, async ({ connections, say, tell, seconds, consent }) => {
    say("Checking the hosts…\n");
    const found = await findMembers(connections, options.via ?? []);
    const without = (options.without ?? []).map((wanted) => findNode(found.cluster.config, wanted).id);
    const members = found.members.filter(({ node }) => !without.includes(node.id));
    const wish = wishFor(members, named);
    const { steps, findings } = planUpgrade(members, wish);
    if (findings.length > 0) throw refusal(findings);
    const late = members.filter(({ facts }) => facts?.version !== wish.version);
    const architectures = new Set(late.map(({ facts }) => facts?.architecture ?? ""));
    const packages = named === null ? new Map<string, PackageFile>() : choosePackages(files, architectures);
    const features =
      named === null
        ? featuresBefore(late.map(({ facts }) => facts))
        : [...packages.values()].flatMap((file) => file.features);
    const allFacts = members.map(({ facts }) => facts);
    const lacking = late.length === 0 ? [] : lackingFeatures(allFacts, wish.version, features);
    if (lacking.length > 0) throw refusal(lacking);
    say(upgradePage(found.members, wish, steps.flat()));
    const { clusterName: cluster } = found.cluster.config;
    const planned = { cluster, version: wish.version, without, steps: steps.flat() };
    if (options.dryRun === true) return { json: planned, text: "Nothing was done (--dry-run).\n" };
    await consent(late.length > 0);
    const set = new HostSet([...found.shells.values()], found.look);
    const knowsKeys =
      named === null
        ? members.every(({ facts }) => facts?.couldGoBackWithKeys === true)
        : [...packages.values()].every(({ knowsHostKeys }) => knowsHostKeys);
    if (!knowsKeys && late.length > 0) await giveUpOwnKeys({ members, without }, found.hosts, set, tell);
    const before = wellBefore(members);
    const work: Work = {
      wish,
      members,
      set,
      packages,
      before,
      hosts: found.hosts,
      touched: new Set(),
      proved: new Set(),
    };
    const next = (hosts: Hosts) => nextPart(work, hosts);
    const partsMax = 4 + 4 * members.length;
    await carryOut(found.hosts, { next, look: () => lookAtTouched(work), words: WORDS, tell, partsMax });
    const took = seconds();
    const wayBack = named === null ? "" : " To go back: quorate upgrade --back";
    const text = `\nAll hosts have ${wish.version} after ${took} s.${wayBack}\n`;
    return { json: { ...planned, seconds: took }, text };
  });
}

/**
 * Switches back to the common key, because a version without per-host keys could not talk to the other nodes. Throws
 * QuorateError TOOL_FAILED.
 */
async function giveUpOwnKeys(
  { members, without }: { members: readonly Member[]; without: readonly NodeId[] },
  hosts: Hosts,
  set: HostSet,
  tell: (text: string) => void,
): Promise<void> {
  const actor = chooseActor(hosts, null);
  if (actor === null || members.every(({ node }) => node.keys === undefined)) return;
  tell("That version supports only one common key for all hosts: going back to it…");
  const said = await set.shell(actor.host).run(rotateKeysScript({ common: true, without }));
  if (said.code !== 0) throw failedOn(actor.host, "go back to the common key", said);
}

/**
 * Returns the packages' version, or null for `--back`. Throws QuorateError USAGE unless exactly one version was
 * requested.
 */
function namedVersion(files: readonly string[], isBack: boolean): string | null {
  if (isBack && files.length === 0) return null;
  const [version, ...others] = new Set(files.map((file) => readPackage(file).version));
  if (!isBack && version !== undefined && others.length === 0) return version;
  const [what, remedy] =
    version === undefined
      ? ["No package was named.", "quorate upgrade FILE.deb, or quorate upgrade --back"]
      : isBack
        ? [
            "A package and --back cannot be used together.",
            "Use one of them: --back installs the version that each host has saved.",
          ]
        : [
            `These packages are of different versions: ${[version, ...others].join(", ")}.`,
            "Name one for each architecture.",
          ];
  throw new QuorateError("USAGE", what, remedy);
}

function wishFor(members: readonly Member[], named: string | null): Upgrade {
  if (named !== null) return { version: named, from: "next" };
  const before = versionBefore(members);
  if ("isFatal" in before) throw refusal([before]);
  return before;
}

interface Work {
  wish: Upgrade;
  members: readonly Member[];
  set: HostSet;
  packages: ReadonlyMap<string, PackageFile>;
  before: WellBefore;
  /** The hosts' facts from the latest inspection. */
  hosts: Hosts;
  /** The hosts that were changed since that inspection. */
  touched: Set<string>;
  /** The hosts that were seen healthy with the new version. */
  proved: Set<string>;
}

/**
 * Inspects only the hosts that were changed, and does not query their nodes, because that takes longer than most steps.
 * The nodes' status is refreshed when a host has to prove healthy.
 */
async function lookAtTouched(work: Work): Promise<Hosts> {
  const names = [...work.touched];
  work.touched.clear();
  if (names.length === 0) return work.hosts;
  const seen = await work.set.lookAgain(names, work.hosts, { isQuick: true });
  const told = [...seen].map(([name, facts]) => {
    const status = facts.status ?? work.hosts.get(name)?.status ?? null;
    return [name, { ...facts, status }] as const;
  });
  work.hosts = new Map(told);
  return work.hosts;
}

function membersIn({ members }: Work, hosts: Hosts): Member[] {
  return members.map((member) => ({ ...member, facts: hosts.get(member.host) ?? null }));
}

function nextPart(work: Work, hosts: Hosts): Part<UpgradeStep> | null {
  const [steps] = planUpgrade(membersIn(work, hosts), work.wish, work.proved).steps;
  if (steps === undefined) return null;
  return { steps, act: (step) => act(step, hosts.get(step.host), work) };
}

async function act(step: UpgradeStep, facts: HostFacts | undefined, work: Work): Promise<ShellResult> {
  const shell = work.set.shell(step.host);
  if (step.kind !== "prove") work.touched.add(step.host);
  switch (step.kind) {
    case "keep":
      return await shell.run(KEEP_SCRIPT);
    case "bring":
      return await sendPackage(shell, BRING_SCRIPT, facts, work.packages);
    case "install":
      return await shell.run(
        step.from === "folder" ? toDirectoryScript(step.version) : installKeptScript(step.from, step.version),
      );
    case "prove":
      return await untilWell(work, shell);
  }
}

async function untilWell(work: Work, shell: HostShell): Promise<ShellResult> {
  const { wish, members, set, before, proved } = work;
  const endsAt = Date.now() + WELL_LIMIT_MS;
  for (;;) {
    const waited = await shell.run(UNTIL_RENEWED_SCRIPT);
    if (waited.code !== 0) return waited;
    work.hosts = await set.look();
    const lack = worseThan(before, membersIn(work, work.hosts), wish.version);
    if (lack === null) {
      for (const { host } of members) if (work.hosts.get(host)?.version === wish.version) proved.add(host);
      return { code: 0, stdout: "", stderr: "" };
    }
    if (Date.now() > endsAt) {
      const goBack =
        wish.from === "next" ? " Or go back to the previous version: quorate upgrade --back" : "";
      throw new QuorateError(
        "REQUEST_TIMEOUT",
        `The upgrade was stopped, because ${lack.host} ${lack.what}. The other hosts were not changed.`,
        `On ${lack.host}: quorate status; journalctl -u quorate -n 50. When it is healthy, run the same command again.${goBack}`,
      );
    }
    await new Promise((resolve) => setTimeout(resolve, LOOK_EVERY_MS));
  }
}

function upgradePage(
  members: readonly Member[],
  { version, from }: Upgrade,
  steps: readonly UpgradeStep[],
): string {
  const order = steps.flatMap((step) => (step.kind === "install" ? [step.host] : []));
  const rows = members.map(({ node, host, facts, problem }) => [
    host,
    String(node.id),
    facts?.version ?? problem ?? "not there",
    facts?.status?.leader === node.id ? "master" : "",
  ]);
  const head = tabular([["host", "node", "has", ""], ...rows]);
  const list =
    order.length === 0
      ? `All hosts have version ${version} already.`
      : `These hosts get version ${version}, one after the other: ${order.join(", ")}.\n` +
        (from === "folder"
          ? "Each host is stopped for that: it hands over the master role, and its VMs are moved away. "
          : "Cluster address, service and VMs stay where they are. ") +
        "The next host follows only when the one before is healthy.";
  return `\n${head}\n${list}\n\n`;
}
