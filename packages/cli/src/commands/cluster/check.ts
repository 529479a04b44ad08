import { randomUUID } from "node:crypto";
import { EXIT_CODES } from "@quorate/contracts";
import {
  answerOf,
  type ConnectProbe,
  connectProbeScript,
  checkCluster,
  type Finding,
  type VmPlan,
  type Member,
  readConnectProbe,
  readVmPlan,
  type Unanswered,
  findMembers,
  type Members,
  HostSet,
  readJson,
  selfTestOn,
} from "@quorate/provision";
import { LeaseLapsesSchema } from "@quorate/queries";
import type { Output, CommandResult } from "../../output.ts";
import { withSession } from "../../ssh-session.ts";
import { lapsesSummary } from "../node/lapses.ts";
import { checkText, hostLabels } from "./check-text.ts";

/** Inspects all hosts of a running cluster for anything that would break the next failover. */
export async function check(
  named: readonly string[],
  options: { json?: boolean },
  output: Output,
): Promise<CommandResult> {
  return withSession(options, output, async ({ connections, print }) => {
    print("Checking the hosts of the cluster; this takes some seconds…\n");
    // The nodes answer over the bus, so nobody is asked for the password of a host that was not named.
    const found = await findMembers(connections, named, {
      retestsHook: true,
      namesOwnHost: true,
      mayAsk: false,
    });
    const { cluster, members } = found;
    const unanswered: Unanswered[] = [];
    const plans = cluster.config.machines === undefined ? [] : await askForPlans(found, unanswered);
    const calls = await callEachOther(found, unanswered);
    const leases = await askForLapses(found);
    const findings = checkCluster({
      cluster,
      members,
      calls,
      plans,
      unanswered,
      tested: await testHosts(found),
    });
    // A cluster without an address may be on trial, where a quiet week is news too.
    const history = leases.flatMap((each) =>
      each.lapses.length > 0 || cluster.config.clusterIps.length === 0
        ? `Past   ${hostLabels(members)(each.host)} ${lapsesSummary(each)}\n`
        : [],
    );
    const isFaulty = findings.some(({ isFatal }) => isFatal);
    return {
      json: {
        cluster: cluster.config.clusterName,
        hosts: members.map(({ node, host, facts }) => {
          return { id: node.id, host, version: facts?.version ?? null, looked: facts !== null };
        }),
        findings,
        leases,
      },
      text: history.join("") + checkText(cluster.config.clusterName, members, findings),
      exit: isFaulty ? EXIT_CODES.error : EXIT_CODES.ok,
    };
  });
}

function running({ members }: Members): Member[] {
  return members.filter(({ facts }) => facts?.status !== null && facts !== null);
}

async function testHosts(found: Members): Promise<Finding[]> {
  const set = new HostSet([...found.shells.values()], found.inspectOptions);
  const endpoints = running(found).map(({ host, node }) => ({ host, address: node.addresses[0] ?? "" }));
  const closed = await set.probeVmPorts(endpoints, found.cluster.config, found.hosts);
  const tests = await Promise.all(endpoints.map(({ host }) => selfTestOn(set.shell(host))));
  return [...closed, ...tests.flatMap(({ findings }) => findings)];
}

async function askForLapses(found: Members) {
  const answers = running(found).map(async ({ host }) => {
    const reply = await found.shells.get(host)?.run("quorate node lapses --json");
    const history = readJson(LeaseLapsesSchema, reply?.stdout ?? "");
    return history === null ? [] : [{ host, ...history }];
  });
  return (await Promise.all(answers)).flat();
}

/** Asks where each host's VMs would go if that host failed. The master answers, so any host can ask for another. */
async function askForPlans(found: Members, unanswered: Unanswered[]): Promise<VmPlan[]> {
  const { members, shells } = found;
  const inspected = running(found);
  const withoutSsh = members.filter((each) => each.facts === null && answerOf(each, members) !== undefined);
  const proxy = shells.get(inspected.find(({ facts }) => facts?.status?.others !== undefined)?.host ?? "");
  const plans = await Promise.all(
    [...inspected, ...withoutSsh].map(async ({ node, host }) => {
      const reply = await (shells.get(host) ?? proxy)?.run(`quorate plan --json --if 'node ${node.id} down'`);
      const plan = readVmPlan(host, reply?.stdout ?? "");
      if (plan === null) unanswered.push({ host, node: node.id, question: "plan" });
      return plan;
    }),
  );
  return plans.filter((plan) => plan !== null);
}

async function callEachOther(found: Members, unanswered: Unanswered[]): Promise<Map<string, ConnectProbe>> {
  const mark = randomUUID();
  const runningMembers = running(found);
  const port = found.cluster.config.routePort;
  const addressOf = ({ node }: Member) => node.addresses[0] ?? "";
  const calls = await Promise.all(
    runningMembers.map(async (member): Promise<[string, ConnectProbe | null]> => {
      const peers = runningMembers.filter((other) => other !== member).map(addressOf);
      const script = connectProbeScript(mark, { address: addressOf(member), port }, peers);
      const reply = await found.shells.get(member.host)?.run(script);
      const result = readConnectProbe(reply?.stdout ?? "", mark);
      if (result === null) unanswered.push({ host: member.host, node: member.node.id, question: "calls" });
      return [member.host, result];
    }),
  );
  return new Map(calls.flatMap(([host, reply]) => (reply === null ? [] : [[host, reply]])));
}
