/** `quorate upgrade`: installs another version on all hosts of a running cluster, one host at a time. */
import { findNode } from "@quorate/queries";
import { printable, QuorateError } from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import {
  UPLOAD_PACKAGE_SCRIPT,
  featuresBefore,
  type HostFacts,
  type Hosts,
  installStoredScript,
  SAVE_PACKAGE_SCRIPT,
  lackingFeatures,
  type Member,
  planUpgrade,
  AWAIT_ROLLING_RESTART_SCRIPT,
  type Upgrade,
  type UpgradeStep,
  versionBefore,
  type HealthBaseline,
  healthBaseline,
  findRegression,
  refusalError,
  executePlan,
  type Batch,
  type StepLabels,
  HostSet,
  choosePackages,
  sendPackage,
  findMembers,
  type PackageFile,
  readPackage,
  type HostShell,
  type ShellResult,
} from "@quorate/provision";
import type { Output, CommandResult } from "../../output.ts";
import { withSession, type SessionOptions } from "../../ssh-session.ts";
import { formatTable } from "../../table.ts";
import { type ClearReplication, endEncryption } from "./end-encryption.ts";

export interface UpgradeOptions extends SessionOptions {
  /** Whether to go back to the previous version. */
  back?: boolean;
  /** Hosts through which the cluster is reached. Defaults to this host. */
  via?: string[];
  /** Nodes that are down and will be upgraded later. */
  without?: string[];
}

const STEP_LABELS: StepLabels<UpgradeStep["kind"]> = {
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
const HEALTHY_LIMIT_MS = 120_000;
const POLL_MS = 500;

export async function upgrade(
  files: readonly string[],
  options: UpgradeOptions,
  output: Output,
): Promise<CommandResult> {
  const named = namedVersion(files, options.back === true);
  return withSession(options, output, async ({ connections, print, progress, seconds, confirm }) => {
    print("Checking the hosts…\n");
    const found = await findMembers(connections, options.via ?? []);
    const without = (options.without ?? []).map((wanted) => findNode(found.cluster.config, wanted).id);
    const members = found.members.filter(({ node }) => !without.includes(node.id));
    const target = upgradeTarget(members, named);
    const { steps, findings } = planUpgrade(members, target);
    if (findings.length > 0) throw refusalError(findings);
    const outdated = members.filter(({ facts }) => facts?.version !== target.version);
    const packages =
      named === null
        ? new Map<string, PackageFile>()
        : choosePackages(
            files,
            outdated.map(({ facts }) => facts),
          );
    const features =
      named === null
        ? featuresBefore(outdated.map(({ facts }) => facts))
        : [...packages.values()].flatMap((file) => file.features);
    const allFacts = members.map(({ facts }) => facts);
    const lacking = outdated.length === 0 ? [] : lackingFeatures(allFacts, target.version, features);
    if (lacking.length > 0) throw refusalError(lacking);
    print(upgradePlanText(found.members, target, steps.flat()));
    const { clusterName: cluster } = found.cluster.config;
    const planned = { cluster, version: target.version, without, steps: steps.flat() };
    if (options.dryRun === true) return { json: planned, text: "Nothing was done (--dry-run).\n" };
    await confirm(outdated.length > 0);
    const set = new HostSet([...found.shells.values()], found.inspectOptions);
    const endsEncryption = outdated.length > 0 && !features.includes("safe-defaults");
    await using inClear = endsEncryption ? await endEncryption(members, set, progress) : null;
    // The hosts report that their disks are no longer encrypted, which this command has asked for.
    const before = healthBaseline(members, endsEncryption ? ["DISK_ENCRYPTION_FAILED"] : []);
    const context: UpgradeContext = {
      target,
      members,
      set,
      packages,
      before,
      inClear,
      hosts: found.hosts,
      touched: new Set(),
      proved: new Set(),
    };
    const next = (hosts: Hosts) => nextBatch(context, hosts);
    const maxBatches = 4 + 4 * members.length;
    await executePlan(found.hosts, {
      next,
      inspect: async () => {
        await inClear?.repeat();
        return inspectTouched(context);
      },
      labels: STEP_LABELS,
      progress,
      maxBatches,
    }).catch((error: unknown) => {
      throw withUpgradedHosts(error, context);
    });
    const took = seconds();
    const wayBack = named === null ? "" : " To go back: quorate upgrade --back";
    const text = `\nAll hosts have ${target.version} after ${took} s.${wayBack}\n`;
    return { json: { ...planned, seconds: took }, text };
  });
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
      ? ["No package was named.", "quorate upgrade FILE, or quorate upgrade --back"]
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

function upgradeTarget(members: readonly Member[], named: string | null): Upgrade {
  if (named !== null) return { version: named, from: "next" };
  const before = versionBefore(members);
  if ("isFatal" in before) throw refusalError([before]);
  return before;
}

interface UpgradeContext {
  target: Upgrade;
  members: readonly Member[];
  set: HostSet;
  packages: ReadonlyMap<string, PackageFile>;
  before: HealthBaseline;
  /** Null unless the version cannot encrypt replicated disks. */
  inClear: ClearReplication | null;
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
async function inspectTouched(context: UpgradeContext): Promise<Hosts> {
  const names = [...context.touched];
  context.touched.clear();
  if (names.length === 0) return context.hosts;
  const seen = await context.set.reinspect(names, context.hosts, { isQuick: true });
  const merged = [...seen].map(([name, facts]) => {
    const status = facts.status ?? context.hosts.get(name)?.status ?? null;
    return [name, { ...facts, status }] as const;
  });
  context.hosts = new Map(merged);
  return context.hosts;
}

function membersIn({ members }: UpgradeContext, hosts: Hosts): Member[] {
  return members.map((member) => ({ ...member, facts: hosts.get(member.host) ?? null }));
}

function nextBatch(context: UpgradeContext, hosts: Hosts): Batch<UpgradeStep> | null {
  const [steps] = planUpgrade(membersIn(context, hosts), context.target, context.proved).steps;
  if (steps === undefined) return null;
  return { steps, act: (step) => act(step, hosts.get(step.host), context) };
}

async function act(
  step: UpgradeStep,
  facts: HostFacts | undefined,
  context: UpgradeContext,
): Promise<ShellResult> {
  const shell = context.set.shell(step.host);
  if (step.kind !== "prove") context.touched.add(step.host);
  switch (step.kind) {
    case "keep":
      return await shell.run(SAVE_PACKAGE_SCRIPT);
    case "bring":
      return await sendPackage(shell, UPLOAD_PACKAGE_SCRIPT, facts, context.packages);
    case "install":
      return await shell.run(
        installStoredScript(step.from, step.version, { isInClear: context.inClear !== null }),
      );
    case "prove":
      return await waitUntilHealthy(context, shell);
  }
}

async function waitUntilHealthy(context: UpgradeContext, shell: HostShell): Promise<ShellResult> {
  const { target, members, set, before, proved } = context;
  let last = { host: "", what: "" };
  const check = async () => {
    const waited = await shell.run(AWAIT_ROLLING_RESTART_SCRIPT);
    if (waited.code !== 0) return waited;
    context.hosts = await set.inspect();
    const regression = findRegression(before, membersIn(context, context.hosts), target.version);
    if (regression === null) {
      for (const { host } of members)
        if (context.hosts.get(host)?.version === target.version) proved.add(host);
      for (const host of proved) context.inClear?.release(host);
      return { code: 0, stdout: "", stderr: "" };
    }
    last = regression;
    return null;
  };
  const result = await poll(check, { everyMs: POLL_MS, limitMs: HEALTHY_LIMIT_MS });
  if (result !== null) return result;
  const goBack = target.from === "next" ? " Or go back to the previous version: quorate upgrade --back" : "";
  throw new QuorateError(
    "REQUEST_TIMEOUT",
    `The upgrade was stopped, because ${last.host} ${last.what}.`,
    `On ${last.host}: quorate status; journalctl -u quorate -n 50. When it is healthy, run the same command again.${goBack}`,
  );
}

/** Adds to an error which hosts have the new version, because they keep it when the upgrade stops. */
function withUpgradedHosts(error: unknown, { target, members, hosts }: UpgradeContext): unknown {
  const upgraded = members.flatMap(({ host }) => (hosts.get(host)?.version === target.version ? host : []));
  if (!(error instanceof QuorateError) || upgraded.length === 0) return error;
  const message = `${error.message}\nThese hosts have version ${target.version} already: ${upgraded.join(", ")}.`;
  return new QuorateError(error.code, message, error.hint, { cause: error });
}

function upgradePlanText(
  members: readonly Member[],
  { version }: Upgrade,
  steps: readonly UpgradeStep[],
): string {
  const order = steps.flatMap((step) => (step.kind === "install" ? [step.host] : []));
  const rows = members.map(({ node, host, facts, problem }) => [
    node.name === undefined || node.name === host ? host : `${host} (${printable(node.name)})`,
    String(node.id),
    facts?.version ?? problem ?? "not installed",
    facts?.status?.leader === node.id ? "master" : "",
  ]);
  const head = formatTable([["host", "node", "has", ""], ...rows]);
  const list =
    order.length === 0
      ? `All hosts have version ${version} already.`
      : `These hosts get version ${version}, one after the other: ${order.join(", ")}.\n` +
        "Cluster address, service and VMs stay where they are. " +
        "The next host follows only when the one before is healthy.";
  return `\n${head}\n${list}\n\n`;
}
