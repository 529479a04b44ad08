import {
  suggestedToken,
  type Cluster,
  type Hosts,
  INSTALL_SCRIPT,
  evaluateSpec,
  linkFindings,
  ownKeyScript,
  portsOf,
  prepareScript,
  type Step,
  startScript,
  stepsLeft,
  type ClusterSpec,
  refusalError,
  executePlan,
  type Batch,
  type StepLabels,
  HostSet,
  choosePackages,
  sendPackage,
  type PackageFile,
  storeSshNames,
  waitForCluster,
} from "@quorate/provision";
import { newClusterKeys } from "@quorate/runtime";
import type { Output, CommandResult } from "../../output.ts";
import { connectToNewHosts } from "./new-host-keys.ts";
import { withSession } from "../../ssh-session.ts";
import { type HostProblem, problemsOn, problemsText, upPlanText } from "./up-text.ts";
import { type UpOptions, clusterSpecOf } from "./up-spec.ts";

const STEP_LABELS: StepLabels<Step["kind"]> = {
  install: { begin: "Installing Quorate", done: "Quorate is installed", failed: "install Quorate" },
  key: { begin: "Creating a key for each host", done: "has its own key", failed: "create its key" },
  prepare: {
    begin: "Writing configuration and keys",
    done: "is configured",
    failed: "write its configuration",
  },
  start: { begin: "Starting Quorate", done: "runs", failed: "start Quorate" },
};

/** Creates a cluster from the hosts, or continues an interrupted attempt. */
export async function bringUp(
  names: readonly string[],
  options: UpOptions,
  output: Output,
): Promise<CommandResult> {
  const spec = clusterSpecOf(names, options);
  return withSession(options, output, async ({ connections, print, progress, seconds, confirm }) => {
    print(`Checking ${spec.hosts.length} hosts…\n`);
    const shells = await connectToNewHosts(
      connections,
      spec.hosts.map(({ name }) => name),
      options,
      output,
    );
    const set = new HostSet(shells, { address: spec.address, service: spec.service });
    const hosts = await set.inspect();
    const plan = await planFor(spec, hosts, set, print);
    const { cluster, findings, steps } = plan;
    print(upPlanText({ ...plan, hosts }));
    if (cluster === null) throw refusalError(findings);
    const installSteps = steps.flat().filter(({ kind }) => kind === "install");
    const architectures = new Set(installSteps.map(({ host }) => hosts.get(host)?.architecture ?? ""));
    const packages = choosePackages(options.package ?? [], architectures);
    const planned = { cluster: clusterJson(cluster), findings, steps: steps.flat() };
    if (options.dryRun === true) return { json: planned, text: "Nothing was done (--dry-run).\n" };
    await confirm(steps.length > 0);
    const next = (seen: Hosts) => nextBatch(plan.spec, seen, set, packages);
    const done = await executePlan(hosts, {
      next,
      inspect: () => set.inspectQuickly(),
      labels: STEP_LABELS,
      progress,
    });
    await storeSshNames(set, done, cluster.members, progress);
    progress(`Waiting until ${spec.address} answers…`);
    const { master, hosts: running } = await waitForCluster(
      cluster.members.map(({ host }) => host),
      set,
    );
    const took = seconds();
    const degraded = problemsOn(running);
    return {
      json: { ...planned, master, seconds: took, degraded },
      text: ending(spec, cluster, { master, seconds: took, degraded }),
    };
  });
}

/**
 * Plans the steps. New hosts first probe each other, to find blocked ports and to measure the delays that determine the
 * token.
 */
async function planFor(spec: ClusterSpec, hosts: Hosts, set: HostSet, print: (text: string) => void) {
  const { cluster, findings } = evaluateSpec(spec, hosts);
  if (cluster === null || cluster.hasBegun || spec.hosts.length === 1) {
    return {
      spec,
      cluster,
      findings,
      steps: cluster === null ? [] : stepsLeft(cluster, hosts),
      worstMs: null,
    };
  }
  print("The hosts test their connections to each other; this takes some seconds…\n");
  const probed = await set.probe(cluster, hosts);
  const blocked = linkFindings(probed, portsOf(cluster.config));
  const { tokenMs, worstMs } = suggestedToken(probed);
  const measured = { ...spec, tokenMs: spec.tokenMs ?? tokenMs };
  const planned = blocked.length > 0 ? null : evaluateSpec(measured, hosts).cluster;
  return {
    spec: measured,
    cluster: planned,
    findings: [...findings, ...blocked],
    steps: planned === null ? [] : stepsLeft(planned, hosts),
    worstMs,
  };
}

function nextBatch(
  spec: ClusterSpec,
  hosts: Hosts,
  set: HostSet,
  packages: ReadonlyMap<string, PackageFile>,
): Batch<Step> | null {
  const { cluster, findings } = evaluateSpec(spec, hosts);
  if (cluster === null) throw refusalError(findings);
  const [steps] = stepsLeft(cluster, hosts);
  if (steps === undefined) return null;
  const keys = newClusterKeys(cluster.config);
  return {
    steps,
    async act(step) {
      const shell = set.shell(step.host);
      switch (step.kind) {
        case "install":
          return await sendPackage(shell, INSTALL_SCRIPT, hosts.get(step.host), packages);
        case "key":
          return await shell.run(ownKeyScript(step.node));
        case "prepare":
          return await shell.run(
            prepareScript({ node: step.node, document: cluster.document, keys, service: spec.service }),
          );
        case "start":
          return await shell.run(startScript(hosts.get(step.host)?.keys ?? ""));
      }
    },
  };
}

function clusterJson({ config, members, hasBegun }: Cluster) {
  return {
    name: config.clusterName,
    addresses: config.clusterIps.map(({ address }) => address),
    tokenMs: config.tokenMs,
    managesVms: config.machines !== undefined,
    nodes: members.map(({ host, node, address }) => ({ id: node, host, address })),
    existed: hasBegun,
  };
}

function ending(
  spec: ClusterSpec,
  { members, config }: Cluster,
  { master, seconds, degraded }: { master: string; seconds: number; degraded: readonly HostProblem[] },
): string {
  const discover = "  quorate vm discover            VMs that Quorate could manage\n";
  return `
${spec.address} answers after ${seconds} s. ${master} is master; ${members.length} of ${members.length} nodes joined.
${problemsText(degraded)}
Next, on any of the hosts:
  quorate status                 the state of the cluster, and what is degraded
  quorate check                  what would go wrong if a host failed
  quorate drill                  test a failover, and measure the interruption
${config.machines === undefined ? "" : discover}`;
}
