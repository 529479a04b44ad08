/** `quorate plan --unmanaged`: what a host's failure would do if all running VMs were adopted where they are. */
import { type NodeId, printable, type VmReport } from "@quorate/contracts";
import { OPEN_POLICY, plan, type PlanPolicy, type PlanVm } from "@quorate/core-vm";
import {
  ASK_LIMIT_MS,
  discoverDomains,
  downNode,
  fetchVmKnowledge,
  findNode,
  type NodeDirs,
  planWithout,
  type VmPlan,
} from "@quorate/queries";
import type { NamingOutput } from "../../naming-output.ts";
import type { CommandResult } from "../../output.ts";
import { configurationInForce } from "../config/change.ts";
import { type ForecastDomain, withForecasts } from "./failover-forecast.ts";
import { withVms } from "./vms.ts";

export interface PlannedHost extends Pick<VmReport, "node" | "memoryMib" | "hostUseMib" | "vcpus"> {
  managed: readonly { vm: string; memoryMib: number; vcpus: number }[];
  unmanaged: readonly Pick<ForecastDomain, "name" | "meaning" | "failover">[];
}

export async function planUnmanaged(
  paths: NodeDirs,
  conditions: readonly string[],
  output: NamingOutput,
): Promise<CommandResult> {
  return withVms(paths, async (bus, { nodeId }) => {
    const { config } = await configurationInForce(bus, nodeId);
    const named = conditions.map((text) => findNode(config, downNode(text)).id);
    const { own, master } = await fetchVmKnowledge(bus, nodeId);
    const { reports, offers } = master ?? own;
    const { quorum } = await bus.request("quorum-evaluator", "status", nodeId, {}, ASK_LIMIT_MS);
    const present = reports.filter(
      ({ node, memoryMib }) => memoryMib > 0 && quorum.view.members.some((member) => member.node === node),
    );
    const hosts = await Promise.all(
      present
        .toSorted((left, right) => left.node - right.node)
        .map(async (report): Promise<PlannedHost> => {
          const { domains } = await discoverDomains(bus, report.node);
          const unmanaged = await withForecasts(
            bus,
            report.node,
            domains.filter(({ state }) => state !== "off"),
          );
          return {
            ...report,
            unmanaged,
            managed: report.records.filter(
              ({ wanted, released }) => wanted === "running" && released === null,
            ),
          };
        }),
    );
    const blocked = hosts.flatMap(({ node }) => (offers?.hosts.includes(node) === false ? node : []));
    const policy = { ...(config.machines ?? OPEN_POLICY), blocked };
    const failures = [];
    for (const down of named.length > 0 ? [named] : hosts.map(({ node }) => [node]))
      failures.push(planFailure(hosts, await planWithout(bus, nodeId, down), policy));
    output.keep(failures.flatMap(({ vms }) => vms.map(({ vm }) => vm)));
    const hasRoom = failures.every((failure) => failure.hasRoom);
    const verdict = hasRoom
      ? "The other hosts have room for the VMs of any one host.\n"
      : "The other hosts do not have room for the VMs of every host.\n";
    return {
      json: { hasRoom, failures },
      text: printable(failures.map(failureText).join("") + (named.length > 0 ? "" : verdict)),
    };
  });
}

/** `forecast` is the master's plan for the managed VMs, which leaves the others where they are. */
export function planFailure(
  hosts: readonly PlannedHost[],
  forecast: Pick<VmPlan, "down" | "placed" | "left">,
  policy: PlanPolicy,
) {
  const { down } = forecast;
  const refusals = new Map(forecast.left.map(({ vm, reason }) => [vm, reason.message]));
  const targets = new Map(forecast.placed.map(({ vm, to }) => [vm, [to]]));
  const all = hosts.flatMap(({ node, managed, unmanaged }) =>
    [
      ...managed.map(({ vm, memoryMib, vcpus }) => ({
        vm,
        name: vm,
        memoryMib,
        vcpus,
        prio: 1,
        only: targets.get(vm) ?? [],
        why: refusals.get(vm),
      })),
      // Two hosts may have different domains of the same name.
      ...unmanaged.map(({ name, meaning, failover }) => ({
        ...{
          vm: `${name} of node ${node}`,
          name,
          memoryMib: meaning?.memoryMib ?? 0,
          vcpus: meaning?.vcpus ?? 0,
          prio: 0,
        },
        only: failover.hosts,
        why: failover.verdict === "yes" ? undefined : failover.reasons.join("; "),
      })),
    ].map((vm) => ({ ...vm, from: node, at: down.includes(node) ? null : node, avoid: [] })),
  );
  const place = (vms: readonly PlanVm[]) =>
    plan(
      hosts.filter(({ node }) => !down.includes(node)),
      vms,
      policy,
    );
  const { placed, left } = place(all);
  const vms = all
    .filter(({ at }) => at === null)
    .map(({ vm, name, from, why }) => ({
      vm: name,
      from,
      to: placed.get(vm) ?? null,
      why: why ?? left.get(vm)?.message ?? null,
    }));
  return { down, vms, hasRoom: place(all.map((vm) => ({ ...vm, only: null }))).left.size === 0 };
}

function failureText({ down, vms, hasRoom }: ReturnType<typeof planFailure>): string {
  const without = `Without ${down.map((node: NodeId) => `node ${node}`).join(" and ")}`;
  if (vms.length === 0) return `${without} no VM would have to move.\n`;
  const lines = vms.map(
    ({ vm, to, why }) => `  ${vm}: ${to === null ? `would not fail over: ${why}` : `to node ${to}`}\n`,
  );
  return `${without} the others have ${hasRoom ? "" : "too little "}room:\n${lines.join("")}`;
}
