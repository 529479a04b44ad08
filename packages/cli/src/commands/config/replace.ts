/** `quorate config apply`, and what it shares with `config restore`: both replace the whole configuration. */
import { existsSync, readFileSync, realpathSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { type ClusterConfig, QuorateError, type Reason } from "@quorate/contracts";
import { revisionBytes } from "@quorate/contracts/revision-text";
import {
  loadConfiguration,
  locateNode,
  type NodeDirs,
  parseConfiguration,
  refuseDangerous,
  revisionHistory,
} from "@quorate/queries";
import { issuer, readNodeFile } from "@quorate/runtime";
import type { NamingOutput } from "../../naming-output.ts";
import type { CommandResult } from "../../output.ts";
import { configurationInForce, propose, withBus } from "./change.ts";
import { prioritiesText } from "./cluster-state.ts";
import { changeText, type Plan, planReplacement, refuseConflicts } from "./replacement-plan.ts";
import { isTypedApply } from "./revision-steps.ts";
import { applicable, type Configuration, type Replacement } from "./revocations.ts";

export interface ReplaceOptions extends NodeDirs {
  readonly dryRun?: boolean;
  readonly force?: boolean;
}

interface Source {
  readonly kind: "apply" | "restore";
  /** What a refusal calls it. */
  readonly name: string;
  /** The host and path of an applied file. */
  readonly place?: string;
  readonly reason: Reason;
  /** Returns it with the tokens and keys that it may have. */
  readonly replace: (running: Configuration) => Replacement;
}

export async function applyFile(
  options: ReplaceOptions,
  file: string,
  output: NamingOutput,
): Promise<CommandResult> {
  const { config, document, warnings } = loadConfiguration(file);
  // Warnings cite the user's file.
  output.keep(warnings);
  refuseDangerous(config, file);
  // These let the next apply of the same file tell what it has seen.
  const place = `${issuer().host}:${resolve(file)}`;
  const facts = {
    fileVersion: config.configVersion,
    filePlace: place,
    filePriorities: prioritiesText(config),
  };
  const message = `The operator applied ${file}.`;
  const reason: Reason = {
    code: "operator_apply",
    message,
    ...(isTypedApply(issuer().command) && { facts }),
  };
  const replace = ({ config: running }: Configuration) => {
    refuseDeadInterface(running, config);
    const applied = applicable({ config, document }, running);
    return { document: applied.document, warnings: [...warnings, ...applied.warnings] };
  };
  const result = await replaceConfiguration(
    options,
    { kind: "apply", name: file, place, reason, replace },
    output,
  );
  if (options.dryRun !== true && result.json.warnings.length > warnings.length)
    await refreshOperatorFile(options, file, document.text);
  return result;
}

/**
 * The history is read before the running version, so it may lack the newest ones. They count as made by a command then.
 * A version that is stored later still makes the master refuse the proposal.
 */
export async function replaceConfiguration(options: ReplaceOptions, source: Source, output: NamingOutput) {
  const { kind, name, place, reason, replace } = source;
  const history = await withBus(options, (bus, where) => revisionHistory(bus, where));
  let plan!: Plan;
  const { json, text } = await propose(
    options,
    reason,
    (current) => {
      const running = parseConfiguration(current.text, "running.conf");
      const { document, warnings } = replace(running);
      const file = parseConfiguration(document.text, "the changed configuration");
      const planned = planReplacement({ kind, file, place, running, history, wallMs: Date.now() });
      plan = { ...planned, warnings: [...warnings, ...planned.warnings] };
      output.keep(plan.changes.map(({ path, from, to }) => changeText({ path, from, to })));
      if (options.force !== true) refuseConflicts(plan, name);
      return plan.document;
    },
    { replacesFile: true, dryRun: options.dryRun === true },
  );
  const { changes, warnings } = plan;
  const listed =
    changes.length === 0 && (json.changed || options.dryRun === true)
      ? ["No setting changes."]
      : changes.map(changeText);
  return {
    json: { ...json, warnings, changes: changes.map((change) => ({ ...change, text: changeText(change) })) },
    text: `${[...warnings, ...listed].map((line) => `${line}\n`).join("")}${text}`,
  };
}

/** If something of /etc/quorate/cluster.conf was left out, `status` would report that file as not applied for ever. */
async function refreshOperatorFile(paths: NodeDirs, file: string, applied: string): Promise<void> {
  try {
    if (realpathSync(file) !== realpathSync(readNodeFile(locateNode(paths).runDir).configFile)) return;
    const { document } = await withBus(paths, (bus, { nodeId }) => configurationInForce(bus, nodeId));
    if (readFileSync(file).equals(revisionBytes(applied))) writeFileSync(file, revisionBytes(document.text));
  } catch {
    // The change is committed all the same, and `status` says how to replace the file.
  }
}

/**
 * Throws QuorateError UNSAFE if the cluster address would move to an interface that is unusable on this host. If no
 * host has that interface, the address is unreachable until the file is corrected. Other hosts are not checked, because
 * a mistyped name is wrong here too.
 */
function refuseDeadInterface(before: ClusterConfig, after: ClusterConfig): void {
  for (const { device } of after.clusterIps) {
    if (before.clusterIps.some((known) => known.device === device)) continue;
    const problem = interfaceProblem(device);
    if (problem === null) continue;
    throw new QuorateError(
      "UNSAFE",
      `The cluster address would be on ${device}, which ${problem} on this host, so nobody could reach it.`,
      `Correct CloudIpDev, or set ${device} up on every host first. If only this host lacks it, apply the file on another.`,
    );
  }
}

function interfaceProblem(device: string): string | null {
  const directory = join("/sys/class/net", device);
  if (!existsSync(directory)) return "does not exist";
  try {
    return readFileSync(join(directory, "carrier"), "utf8").trim() === "1" ? null : "has no link";
  } catch {
    // The kernel lets `carrier` be read only while the interface is up.
    return "is down";
  }
}
