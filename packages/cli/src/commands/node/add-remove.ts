/** `quorate node add`, `remove` and `replace`: these change one node of a running cluster at a time. */
import { randomUUID } from "node:crypto";
import { findNode } from "@quorate/queries";
import { type ClusterConfig, HostNames, QuorateError } from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import {
  acceptKeyScript,
  addressesFor,
  applyScript,
  type ChangeStep,
  CLEAR_SCRIPT,
  type Finding,
  type Hosts,
  reportLate,
  linkFindings,
  otherSecrets,
  ownKeyScript,
  type NodeChange,
  planChange,
  portsOf,
  prepareScript,
  readKeys,
  readKeysScript,
  rekeyScript,
  reviveScript,
  type RunningCluster,
  runningOn,
  type SecretFile,
  startScript,
  STOP_SCRIPT,
  refusalError,
  executePlan,
  type Batch,
  scriptError,
  HostSet,
  inspectHost,
  choosePackages,
  type PackageFile,
  findMembers,
  storeSshNames,
  type HostShell,
  type ShellResult,
} from "@quorate/provision";
import type { NamingOutput } from "../../naming-output.ts";
import type { CommandResult } from "../../output.ts";
import { withSession } from "../../ssh-session.ts";
import type { CertificateState } from "../cluster/certificate-state.ts";
import { connectToNewHosts } from "../cluster/new-host-keys.ts";
import { offerPorts, openingText, openPorts, type PortOptions } from "../cluster/open-ports.ts";
import { installAndTest, testInstalled } from "../cluster/test-new-hosts.ts";
import { CHANGE_STEP_LABELS, changePlanText } from "./add-remove-text.ts";
import { revokeKeys, untilReplaced } from "./revoke-keys.ts";

export interface ChangeOptions extends PortOptions {
  /** Hosts through which the cluster is reached. Defaults to this host. */
  via?: string[];
  voter?: boolean;
  package?: string[];
}

/** A node that has not joined by then will not join without intervention. */
const JOIN_LIMIT_MS = 60_000;
const POLL_MS = 300;

/** `invitee` is the joining host if it connected by invitation. In that case ssh is not used. */
export async function changeNodes(
  wanted: { join: string | null; leave: string | null },
  options: ChangeOptions,
  output: NamingOutput,
  invitee: HostShell | null = null,
): Promise<CommandResult> {
  return withSession(options, output, async ({ connections, print, progress, seconds, confirm }) => {
    print("Checking the hosts…\n");
    if (invitee !== null) connections.adopt(invitee);
    const found = await findMembers(connections, options.via ?? [], { isAlone: invitee !== null });
    // The node list changes on the way, and so do the names.
    const nameHostsOf = (running: RunningCluster | null) => {
      if (options.json !== true && running !== null) output.useNames(new HostNames(running.config.nodes));
    };
    nameHostsOf(found.cluster);
    const joining = wanted.join === null ? [] : [wanted.join];
    const newcomers = await connectToNewHosts(connections, joining, options, output);
    const shells = new Map([...found.shells, ...newcomers.map((shell) => [shell.name, shell] as const)]);
    const set = new HostSet([...shells.values()], found.inspectOptions);
    const hosts = await set.reinspect(joining, found.hosts);
    const change = resolveChange(wanted, options, found.cluster, hosts);
    const { steps, findings, cluster, actor } = planChange(change, hosts);
    if (steps === null || cluster === null || actor === null) throw refusalError(findings);
    const { opening, findings: closed } = offerPorts(
      await tryPorts(change, cluster, hosts, set, print),
      hosts,
      options,
    );
    findings.push(...closed, ...(await testInstalled(joining, set, hosts, print)));
    if (findings.some(({ isFatal }) => isFatal)) throw refusalError(findings);
    print(
      changePlanText({ change, members: found.members, hosts, findings, steps }) +
        openingText(opening, hosts),
    );
    const installSteps = steps.filter(({ kind }) => kind === "install");
    const packages = choosePackages(
      options.package ?? [],
      installSteps.map(({ host }) => hosts.get(host)),
    );
    const planned = {
      cluster: cluster.config.clusterName,
      ...change,
      findings,
      steps: steps.map(stepJson),
      opening,
    };
    if (options.dryRun === true) return { json: planned, text: "Nothing was done (--dry-run).\n" };
    await confirm(steps.length > 0);
    await openPorts(opening, set, hosts, cluster.config);
    if (opening.length > 0) reportLate(await tryPorts(change, cluster, hosts, set, print), progress);
    let last = hosts;
    let done: ChangeStep | null = null;
    const next = (seen: Hosts) => {
      nameHostsOf(planChange(change, seen).cluster);
      const batch = nextBatch(change, seen, {
        set,
        packages,
        progress,
        service: found.inspectOptions.service,
      });
      done = batch?.steps[0] ?? null;
      return batch;
    };
    let certificate: CertificateState = "pending";
    const inspect = async () => {
      if (done?.kind === "unlist") {
        // A host that joins afterwards must get the new certificate.
        progress("Waiting for the cluster's new certificate…");
        const members = last.get(done.host)?.status?.members ?? [];
        certificate = await untilReplaced(set.shell(done.host), done.node, members);
      }
      return (last = await inspectAfter(done, set, last));
    };
    const after = await executePlan(hosts, { next, inspect, labels: CHANGE_STEP_LABELS, progress });
    const ended = planChange(change, after);
    if (wanted.join !== null && invitee === null && ended.cluster !== null)
      await storeNameOf(wanted.join, ended.cluster, after, set, progress);
    const members = ended.actor?.view ?? [];
    const revoked =
      change.leave === null
        ? null
        : await revokeKeys(change.leave, ended, { set, progress, known: certificate });
    const secrets = revoked === null ? [] : otherSecrets(cluster.config, [...found.hosts.values()]);
    const took = seconds();
    const lines = [
      `Done after ${took} s. These nodes are joined: ${members.map((id) => output.hosts.short(id)).join(", ")}.`,
      ...(revoked === null ? [] : [revoked.text]),
      ...(secrets.length === 0 ? [] : ["These stay valid. Change them unless that host's disks are wiped:"]),
      ...secrets.map((secret) => `  - ${secret}`),
    ];
    const left = revoked === null ? {} : { certificate: revoked.certificate, otherSecrets: secrets };
    return { json: { ...planned, members, seconds: took, ...left }, text: `\n${lines.join("\n")}\n` };
  });
}

/** Stores the ssh name that was typed for the new node, so that later commands reach it by that name. */
async function storeNameOf(
  host: string,
  { config, mark }: RunningCluster,
  hosts: Hosts,
  set: HostSet,
  progress: (text: string) => void,
): Promise<void> {
  const address = config.nodes.find(({ id }) => id === hosts.get(host)?.nodeEnv)?.addresses[0];
  const members = new Map([...hosts].filter(([, { clusterMark }]) => clusterMark === mark));
  if (address !== undefined) await storeSshNames(set, members, [{ host, address }], progress);
}

/** Inspects only the hosts that the step affected, because an inspection takes longer than most steps. */
async function inspectAfter(step: ChangeStep | null, set: HostSet, before: Hosts): Promise<Hosts> {
  if (step === null) return before;
  switch (step.kind) {
    case "list":
    case "vote":
    case "await":
    case "accept":
      return await set.reinspect([step.host], before);
    case "unlist": {
      // The hosts that run have new key files.
      const running = [...before].flatMap(([host, { status }]) => (status === null ? [] : [host]));
      return await set.reinspect(running, before);
    }
    case "stop": {
      // All other nodes see this one leave, and may have a new master.
      const others = [...before.keys()].filter((host) => host !== step.host);
      return await set.reinspect(others, await set.reinspect([step.host], before, { isQuick: true }));
    }
    default:
      return await set.reinspect([step.host], before, { isQuick: true });
  }
}

/**
 * Probes the cluster's ports between a host that has not started yet and the running nodes, to find what a firewall
 * blocks.
 */
async function tryPorts(
  { join }: NodeChange,
  cluster: RunningCluster,
  hosts: Hosts,
  set: HostSet,
  print: (text: string) => void,
): Promise<Finding[]> {
  const facts = join === null ? undefined : hosts.get(join.name);
  if (join === null || facts === undefined || facts.units["quorate"]?.isActive === true) return [];
  const { config } = cluster;
  print(`${join.name} and the nodes test their connections; this takes some seconds…\n`);
  const findings: Finding[] = [];
  // The rings take turns, because a node counts the datagrams of all rings together.
  for (const [ring, address] of addressesFor(cluster, facts).entries()) {
    const nodes = runningOn(ring, cluster, hosts).filter(({ host }) => host !== join.name);
    if (ring > 0 && nodes.length === 0) continue;
    const probed = await set.probeJoin({ host: join.name, address }, nodes, portsOf(config, ring), hosts);
    const closed = linkFindings(probed, portsOf(config, ring), ring);
    if (ring === 0) findings.push(...closed, ...(await set.probeVmPorts(probed, config, hosts)));
    // The host can join by ring 0, and `quorate status` reports another ring until it works.
    else findings.push(...closed.map((finding) => ({ ...finding, isFatal: false })));
  }
  return findings;
}

/** The step as `--json` shows it. The configuration text is left out; `quorate config show` prints that. */
function stepJson(step: ChangeStep): object {
  const { kind, host } = step;
  return "node" in step ? { kind, host, node: step.node } : { kind, host };
}

/**
 * Throws QuorateError NODE_UNKNOWN, unless the new host already has the cluster's keys: then an earlier attempt may
 * have removed the old node.
 */
function resolveChange(
  { join, leave }: { join: string | null; leave: string | null },
  { voter }: ChangeOptions,
  { config, mark }: RunningCluster,
  hosts: Hosts,
): NodeChange {
  const hasBegun = join !== null && hosts.get(join)?.clusterMark === mark;
  const leaving = leave === null || (hasBegun && !isListed(config, leave)) ? null : findNode(config, leave);
  const prio = voter === true ? 0 : (leaving?.prio ?? null);
  return { join: join === null ? null : { name: join, prio }, leave: leaving?.id ?? null };
}

function isListed(config: ClusterConfig, wanted: string): boolean {
  try {
    return findNode(config, wanted).id > 0;
  } catch {
    return false;
  }
}

interface StepContext {
  set: HostSet;
  packages: ReadonlyMap<string, PackageFile>;
  progress(text: string): void;
  service: string | null;
}

function nextBatch(change: NodeChange, hosts: Hosts, context: StepContext): Batch<ChangeStep> | null {
  const { steps, findings, cluster } = planChange(change, hosts);
  if (steps === null) throw refusalError(findings);
  const [step] = steps;
  if (step === undefined) return null;
  const keysOf = [...hosts].find(([, { keys }]) => keys !== null && keys === cluster?.keys)?.[0] ?? "";
  return { steps: [step], act: () => act(step, hosts, { ...context, keysOf }) };
}

async function act(
  step: ChangeStep,
  hosts: Hosts,
  { set, packages, progress, service, keysOf }: StepContext & { keysOf: string },
): Promise<ShellResult> {
  const shell = set.shell(step.host);
  switch (step.kind) {
    case "install":
      return await installAndTest(shell, hosts.get(step.host), packages, progress);
    case "key":
      return await shell.run(ownKeyScript(step.node));
    case "accept":
      return await shell.run(acceptKeyScript(step));
    case "equip":
    case "revive": {
      const script = step.kind === "equip" ? prepareScript : reviveScript;
      const { node, document } = step;
      return await shell.run(script({ node, document, keys: await keysFrom(set.shell(keysOf)), service }));
    }
    case "rekey":
      return await shell.run(rekeyScript(await keysFrom(set.shell(keysOf))));
    case "list":
    case "unlist":
    case "vote":
      return await shell.run(applyScript(step));
    case "start":
      return await shell.run(startScript(hosts.get(step.host)?.keys ?? ""));
    case "await":
      return await untilJoined(shell, step.node);
    case "stop":
      return await shell.run(STOP_SCRIPT);
    case "clear":
      return await shell.run(CLEAR_SCRIPT);
  }
}

async function keysFrom(shell: HostShell): Promise<SecretFile[]> {
  const mark = randomUUID();
  const reply = await shell.run(readKeysScript(mark));
  const keys = readKeys(reply.stdout, mark);
  if (keys === null) throw scriptError(shell.name, "read the cluster's keys there", reply);
  return keys;
}

async function untilJoined(shell: HostShell, node: number): Promise<ShellResult> {
  let why = "";
  const hasJoined = async () => {
    const { status } = await inspectHost(shell, { address: null, service: null });
    why = status?.degraded.map(({ message }) => message).join(" ") ?? "it gives no reason";
    return status?.members.includes(node) === true;
  };
  if (await poll(hasJoined, { everyMs: POLL_MS, limitMs: JOIN_LIMIT_MS }))
    return { code: 0, stdout: "", stderr: "" };
  throw new QuorateError(
    "REQUEST_TIMEOUT",
    `Node ${node} runs but has not joined after ${JOIN_LIMIT_MS / 1000} s. ${shell.name} reports: ${why}`,
    `On that host: quorate status; journalctl -u quorate -n 50. Run this command again to go on waiting, or undo it: quorate node remove ${node}`,
  );
}
