/** `quorate vm policy`: the policies in a VM's record, and its rules in the configuration. */
import type { HostNames, PolicyChange } from "@quorate/contracts";
import type { Policies } from "@quorate/core-vm";
import { vmsWithSection } from "@quorate/corosync-conf";
import { fetchNamedVms, linesOf, type NodeDirs, vmNamed } from "@quorate/queries";
import { repeatIfUnanswered } from "@quorate/runtime";
import type { CommandResult } from "../../output.ts";
import { formatTable } from "../../table.ts";
import { configurationInForce } from "../config/change.ts";
import { linesText } from "../replication/dialogue.ts";
import { pendingJson, pendingText } from "../vm/pending.ts";
import { sendCommand } from "../vm/send-command.ts";
import { withVms } from "../vm/vms.ts";
import { dryRunResult } from "./policy-changes.ts";
import { ruleRows } from "./rule-rows.ts";

export interface PolicyRequest {
  readonly policies: Policies;
  /** The text of each rule's flag that was given, by the rule's key. */
  readonly typed: Readonly<Record<string, string>>;
  /** The rules that were not given are removed. */
  readonly clears: boolean;
  readonly dryRun: boolean;
}

export function setPolicy(
  paths: NodeDirs,
  name: string,
  { policies, typed, clears, dryRun }: PolicyRequest,
  hosts: HostNames,
): Promise<CommandResult> {
  return withVms(paths, async (bus, { nodeId }) => {
    const managed = linesOf(await fetchNamedVms(bus, nodeId, [name])).map((line) => line.vm);
    // The configuration may have rules for a VM that does not exist. They can be changed and removed too.
    const configured =
      Object.keys(policies).length > 0
        ? []
        : vmsWithSection((await configurationInForce(bus, nodeId)).document);
    const vm = vmNamed([...managed, ...configured], name);
    const command = { kind: "policy", vm, ...policies, rules: typed, clearsRules: clears } as const;
    const send = async (isRepeated: boolean) => ({
      ...(await sendCommand(bus, command, { isDryRun: dryRun })),
      isRepeated,
    });
    // A repetition could not take back the rules that the first request has changed, so those are sent only once.
    const setsRules = clears || Object.keys(typed).length > 0;
    const {
      outcome,
      notes,
      machines,
      policy = UNCHANGED,
      isRepeated,
    } = await (setsRules ? send(false) : repeatIfUnanswered(send));
    if (dryRun) return dryRunResult(vm, policies, policy, hosts);
    const [recorded] = machines;
    // A repeated request finds nothing to change if the first one was committed.
    const changed = policy.isChanged || isRepeated;
    const ofRules =
      policy.rules === undefined ? { json: {}, text: "" } : rulesResult(vm, policy.rules, notes, hosts);
    const unchanged = changed ? "" : `${vm} had these settings already, so nothing was changed.\n`;
    return {
      json: {
        vm,
        node: recorded?.node ?? policy.node,
        ...policies,
        ...ofRules.json,
        changed,
        ...pendingJson(recorded),
      },
      text: linesText(outcome) + ofRules.text + unchanged + pendingText(recorded),
    };
  });
}

const UNCHANGED: PolicyChange = { isChanged: false, node: null };

function rulesResult(
  vm: string,
  { after, warnings, version }: NonNullable<PolicyChange["rules"]>,
  notes: readonly string[],
  hosts: HostNames,
) {
  const { vm: _vm, ...rules } = after ?? { vm };
  const rows = ruleRows(rules, hosts).map((row) => ["", ...row]);
  const table = rows.length === 0 ? `${vm} has no rules.\n` : `The rules of ${vm}:\n${formatTable(rows)}`;
  const committed = version === undefined ? [] : [`Committed as version ${version} of the configuration.`];
  return { json: { rules, warnings }, text: table + linesText([...notes, ...committed]) };
}
