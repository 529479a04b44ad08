/** `quorate vm policy`: the policies in a VM's record, and its rules in the configuration. */
import { isDeepStrictEqual } from "node:util";
import { type HostNames, type NodeId, QuorateError, quotedForShell, rulesOf } from "@quorate/contracts";
import { type Policies, policiesText } from "@quorate/core-vm";
import { vmsWithSection } from "@quorate/corosync-conf";
import {
  fetchNamedVms,
  fetchVmKnowledge,
  type KnownVms,
  type NodeDirs,
  type VmLine,
  vmLines,
  editRules,
  type RulesEdit,
} from "@quorate/queries";
import type { Bus } from "@quorate/runtime";
import type { CommandResult } from "../../output.ts";
import { repeatIfUnanswered } from "../../retry.ts";
import { formatTable } from "../../table.ts";
import { configurationInForce } from "../config/change.ts";
import { pendingJson, pendingText, type Recorded } from "../vm/pending.ts";
import { sendCommand } from "../vm/send-command.ts";
import { vmNamed, withVms } from "../vm/vms.ts";
import { type ChangedRules, warningLines } from "./change-rules.ts";
import { requireVmRules } from "./feature.ts";
import { dryRunResult, policiesOf, policyChanges, ruleChanges } from "./policy-changes.ts";
import { commitPolicy } from "./policy-commit.ts";
import { rulesEdit } from "./policy-edit.ts";
import { namesOtherVms, type RulesRequest } from "./rule-flags.ts";
import { ruleRows } from "./rule-rows.ts";

export interface PolicyRequest extends Pick<RulesRequest, "typed" | "clears"> {
  readonly policies: Policies;
  readonly dryRun: boolean;
}

interface Knowledge {
  readonly own: KnownVms;
  readonly master: KnownVms | null;
}

/** What the command is to write. A part is null if none of its flags was given. */
interface Plan {
  readonly vm: string;
  /** Undefined if only the configuration names the VM. */
  readonly line: VmLine | undefined;
  readonly isMasterKnown: boolean;
  readonly record: RecordPlan | null;
  readonly edit: RulesEdit | null;
}

interface RecordPlan {
  readonly line: VmLine;
  readonly policies: Policies;
  /** The record has other values at present. */
  readonly differs: boolean;
  readonly commit: () => Promise<Recorded>;
}

export function setPolicy(
  paths: NodeDirs,
  name: string,
  request: PolicyRequest,
  hosts: HostNames,
): Promise<CommandResult> {
  return withVms(paths, async (bus, { nodeId }) => {
    const plan = await planPolicy(bus, nodeId, name, request);
    if (request.dryRun) return preview(bus, nodeId, plan, hosts);
    const { vm, record, edit } = plan;
    // Without a master, what this node knows may be old, so the policies are sent even if they seem to be in place.
    const commitRecord = record !== null && (record.differs || !plan.isMasterKnown) ? record.commit : null;
    const { rules, recorded } = await commitPolicy(paths, vm, edit, commitRecord);
    return result(plan, rules, commitRecord === null ? earlierCommand(record) : recorded, hosts);
  });
}

/** Finds the VM and validates the policies. The rules are validated when `edit` is applied. Writes nothing. */
async function planPolicy(
  bus: Bus,
  nodeId: NodeId,
  name: string,
  { policies, typed, clears }: PolicyRequest,
): Promise<Plan> {
  const setsPolicies = Object.keys(policies).length > 0;
  const setsRules = clears || Object.keys(typed).length > 0;
  const known = await (namesOtherVms(typed)
    ? fetchVmKnowledge(bus, nodeId)
    : fetchNamedVms(bus, nodeId, [name]));
  const lines = vmLines(known.own, known.master);
  const vms = lines.map((line) => line.vm);
  // The configuration may have rules for a VM that does not exist. They can be changed and removed too.
  const configured = setsPolicies ? [] : vmsWithSection((await configurationInForce(bus, nodeId)).document);
  const vm = vmNamed([...vms, ...configured], name);
  const line = lines.find((each) => each.vm === vm);
  const record =
    setsPolicies && line !== undefined
      ? {
          line,
          policies,
          differs: !isInRecord(known, vm, policies),
          commit: () =>
            repeatIfUnanswered(
              async () => (await sendCommand(bus, { kind: "policy", vm, ...policies })).machines[0],
            ),
        }
      : null;
  const edit = setsRules ? rulesEdit({ vm, typed, clears, vms }, line) : null;
  return { vm, line, isMasterKnown: known.master !== null, record, edit };
}

/** Either this node or the master may be the first to learn of a command, so both must have the values. */
function isInRecord({ own, master }: Knowledge, vm: string, policies: Policies): boolean {
  return [own, master ?? own].every((known) => {
    const line = vmLines(known, null).find((each) => each.vm === vm);
    return line !== undefined && isDeepStrictEqual({ ...policiesOf(line), ...policies }, policiesOf(line));
  });
}

/** The policies may come from an earlier command that the VM's host has not confirmed yet. */
function earlierCommand(record: RecordPlan | null): Recorded {
  return record?.line.pending === true ? { node: record.line.keeper, isDone: false } : undefined;
}

async function preview(bus: Bus, nodeId: NodeId, plan: Plan, hosts: HostNames): Promise<CommandResult> {
  const { vm, record, edit } = plan;
  const { document, config: before } = await configurationInForce(bus, nodeId);
  const edited = edit === null ? { config: before, warnings: [] } : editRules(document.text, edit);
  if (!plan.isMasterKnown) {
    throw new QuorateError(
      "NOT_QUORATE",
      `This node has no master at present, so what it knows of ${vm} may be old.`,
      "See which nodes are missing: quorate status. Then try again.",
    );
  }
  if (record !== null) await sendCommand(bus, { kind: "policy", vm, ...record.policies }, { isDryRun: true });
  await requireVmRules(bus, nodeId, { before, after: edited.config });
  const [oldRules, newRules] = [before, edited.config].map(({ machines }) => rulesOf(machines?.rules, vm));
  const changes = [
    ...(record?.differs === true ? policyChanges(record.line, record.policies) : []),
    ...ruleChanges(oldRules, newRules, hosts),
  ];
  const changed = record?.differs === true || !isDeepStrictEqual(oldRules, newRules);
  return dryRunResult(vm, changed, changes, warningLines(edited));
}

function result(
  { vm, line, record }: Plan,
  committed: ChangedRules | null,
  recorded: Recorded,
  hosts: HostNames,
): CommandResult {
  const node = recorded?.node ?? line?.keeper ?? null;
  const changed = record?.differs === true || committed?.changed === true;
  const ofRules = committed === null ? { json: {}, text: "" } : rulesResult(vm, line, committed, hosts);
  const text = [
    record === null ? "" : `${vm} on node ${node} ${policiesText(record.policies)}.\n`,
    ofRules.text,
    changed ? "" : `${vm} had these settings already, so nothing was changed.\n`,
    pendingText(recorded),
  ];
  return {
    json: { vm, node, ...record?.policies, ...ofRules.json, changed, ...pendingJson(recorded) },
    text: text.join(""),
  };
}

function rulesResult(vm: string, line: VmLine | undefined, committed: ChangedRules, hosts: HostNames) {
  const { vm: _vm, ...rules } = rulesOf(committed.config.machines?.rules, vm) ?? { vm };
  const rows = ruleRows(rules, hosts).map((row) => ["", ...row]);
  const table = rows.length === 0 ? `${vm} has no rules.\n` : `The rules of ${vm}:\n${formatTable(rows)}`;
  const warnings = warningLines(committed);
  const notes = [
    ...warnings,
    ...notesOn(vm, line, rules.hosts),
    ...(committed.changed ? [`Committed as version ${committed.version} of the configuration.`] : []),
  ];
  return { json: { rules, warnings }, text: table + notes.map((note) => `${note}\n`).join("") };
}

function notesOn(vm: string, line: VmLine | undefined, hosts: readonly number[] | undefined): string[] {
  if (line === undefined) return [`Quorate manages no VM ${vm} at present.`];
  const { node, state } = line;
  if (hosts === undefined || node === null || state !== "running" || hosts.includes(node)) return [];
  return [
    `It runs on node ${node}, which is not one of its hosts. To move it: quorate vm move ${quotedForShell(vm)} ${hosts[0]}`,
  ];
}
