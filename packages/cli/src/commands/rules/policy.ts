/** `quorate vm policy`: the policies in a VM's record, and its rules in the configuration. */
import { isDeepStrictEqual } from "node:util";
import {
  type ClusterConfig,
  type HostNames,
  QuorateError,
  quotedForShell,
  rulesOf,
} from "@quorate/contracts";
import { type ConfDocument, setVmRules, vmsWithSection } from "@quorate/corosync-conf";
import { fetchVmKnowledge, type KnownVms, type NodeDirs, type VmLine, vmLines } from "@quorate/queries";
import type { CommandResult } from "../../output.ts";
import { formatTable } from "../../table.ts";
import { configurationInForce } from "../config/change.ts";
import { pendingJson, pendingText } from "../vm/pending.ts";
import { type Policies, policiesText, recordChange, vmNamed, withVms } from "../vm/vms.ts";
import { type ChangedRules, changeRules, editRules, warningLines } from "./change-rules.ts";
import { requireVmRules } from "./feature.ts";
import { dryRunResult, policyChanges, ruleChanges } from "./policy-changes.ts";
import { keyChangesOf, type RulesRequest } from "./rule-flags.ts";
import { ruleRows } from "./rule-rows.ts";

export interface PolicyRequest extends Pick<RulesRequest, "typed" | "clears"> {
  readonly policies: Policies;
  readonly dryRun: boolean;
}

export async function setPolicy(
  paths: NodeDirs,
  name: string,
  { policies, typed, clears, dryRun }: PolicyRequest,
  hosts: HostNames,
): Promise<CommandResult> {
  const hasPolicies = Object.keys(policies).length > 0;
  const hasRules = clears || Object.keys(typed).length > 0;
  return withVms(paths, async (bus, { nodeId }) => {
    const known = await fetchVmKnowledge(bus, nodeId);
    const lines = vmLines(known.own, known.master);
    const vms = lines.map((line) => line.vm);
    // A section of a VM that does not exist must be open to change too, or nothing but a new file could remove it.
    const declared = hasPolicies ? [] : vmsWithSection((await configurationInForce(bus, nodeId)).document);
    const vm = vmNamed([...vms, ...declared], name);
    const line = lines.find((each) => each.vm === vm);
    // The record's refusals come first, so that a refused command leaves the configuration as it is.
    const record =
      hasPolicies && line !== undefined ? recordChange(bus, nodeId, known, line, policies) : null;
    const reason = { code: "operator_rules", message: `The operator changed the rules of ${vm}.` } as const;
    const edit = (document: ConfDocument, config: ClusterConfig) =>
      withRules(document, config, { vm, typed, clears, vms }, line);
    const isRecordNew = record !== null && !isInRecord(known, vm, policies);
    if (dryRun) {
      const { document, config: before } = await configurationInForce(bus, nodeId);
      const edited = hasRules ? editRules(document.text, edit) : null;
      const after = edited?.config ?? before;
      if (known.master === null) throw noMaster(vm);
      await requireVmRules(bus, nodeId, { before, after });
      const [old, next] = [before, after].map(({ machines }) => rulesOf(machines?.rules, vm));
      const changes = [
        ...(isRecordNew && line !== undefined ? policyChanges(line, policies) : []),
        ...ruleChanges(old, next, hosts),
      ];
      const changed = isRecordNew || !isDeepStrictEqual(old, next);
      return dryRunResult(vm, changed, changes, warningLines(edited ?? { warnings: [] }));
    }
    const committed = hasRules ? await changeRules(paths, reason, edit) : null;
    // Without a master, what this node knows may be old, so the command is sent in any case.
    const isSent = record !== null && (isRecordNew || known.master === null);
    const waiting = line?.pending === true && hasPolicies ? { node: line.keeper, isDone: false } : undefined;
    const recorded = isSent
      ? await record().catch((error: unknown) => partly(error, vm, committed))
      : waiting;
    const node = recorded?.node ?? line?.keeper ?? null;
    const changed = isRecordNew || committed?.changed === true;
    const { vm: _vm, ...rules } = rulesOf(committed?.config.machines?.rules, vm) ?? { vm };
    const text = [
      hasPolicies ? `${vm} on node ${node} ${policiesText(policies)}.\n` : "",
      committed === null ? "" : rulesText(vm, ruleRows(rules, hosts)),
      ...[...warningLines(committed ?? { warnings: [] }), ...notesOn(vm, line, rules.hosts)].map(
        (each) => `${each}\n`,
      ),
      committed?.changed === true ? `Committed as version ${committed.version} of the configuration.\n` : "",
      changed ? "" : "That was so already: nothing was changed.\n",
      pendingText(recorded),
    ];
    const ofRules = committed === null ? {} : { rules, warnings: warningLines(committed) };
    return {
      json: { vm, node, ...policies, ...ofRules, changed, ...pendingJson(recorded) },
      text: text.join(""),
    };
  });
}

function noMaster(vm: string): QuorateError {
  return new QuorateError(
    "NOT_QUORATE",
    `This node has no master at present, so what it knows of ${vm} may be old.`,
    "See which nodes are missing: quorate status. Then try again.",
  );
}

function withRules(
  document: ConfDocument,
  config: ClusterConfig,
  request: RulesRequest,
  line: VmLine | undefined,
): ConfDocument {
  const changes = keyChangesOf(request, config);
  const edited = editRules(document.text, (now) => setVmRules(now, request.vm, changes));
  const [before, after] = [config, edited.config].map(({ machines }) => rulesOf(machines?.rules, request.vm));
  // The file may have names where the command has ids.
  if (isDeepStrictEqual(before, after)) return document;
  if (line !== undefined && after?.hosts !== undefined && !isDeepStrictEqual(before?.hosts, after.hosts))
    refuseHostsWithoutDisks(line, after.hosts);
  return edited.document;
}

function refuseHostsWithoutDisks(
  { vm, storage, keeper, replication }: VmLine,
  hosts: readonly number[],
): void {
  const holders = replication?.copies.map(({ node }) => node) ?? (storage === "local" ? [keeper] : []);
  if (holders.length === 0 || holders.some((node) => hosts.includes(node))) return;
  throw new QuorateError(
    "UNSAFE",
    `The disks of ${vm} are only on node ${holders.join(" and node ")}, so it could start on none of these hosts. Nothing was changed.`,
    "Add a host that has its disks to --hosts.",
  );
}

/** Either this node or the master may be the first to learn of a command, so both must have the values. */
function isInRecord(
  { own, master }: { own: KnownVms; master: KnownVms | null },
  vm: string,
  policies: Policies,
): boolean {
  return [own, master ?? own].every((known) => {
    const line = vmLines(known, null).find((each) => each.vm === vm);
    const { prio, move = "live", relocateAfterMs = null } = line ?? {};
    const now = { prio, move, relocateAfterMs };
    return line !== undefined && isDeepStrictEqual({ ...now, ...policies }, now);
  });
}

function partly(error: unknown, vm: string, committed: ChangedRules | null): never {
  if (!(error instanceof QuorateError) || committed?.changed !== true) throw error;
  throw new QuorateError(
    error.code,
    `The rules of ${vm} were changed, but --prio, --move and --relocate-after may not have been: ${error.message}`,
    "Repeat the command.",
  );
}

function rulesText(vm: string, rows: readonly [string, string][]): string {
  if (rows.length === 0) return `${vm} has no rules.\n`;
  return `The rules of ${vm}:\n${formatTable(rows.map((row) => ["", ...row]))}`;
}

function notesOn(vm: string, line: VmLine | undefined, hosts: readonly number[] | undefined): string[] {
  if (line === undefined) return [`Quorate manages no VM ${vm} at present.`];
  const { node, state } = line;
  if (hosts === undefined || node === null || state !== "running" || hosts.includes(node)) return [];
  return [
    `It runs on node ${node}, which is not one of its hosts. To move it: quorate vm move ${quotedForShell(vm)} ${hosts[0]}`,
  ];
}
