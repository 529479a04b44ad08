import type { ClusterConfig } from "@quorate/contracts";
import { QuorateError } from "@quorate/contracts";
import type { Diagnostic } from "../diagnostic.ts";
import { formatDiagnostic, sortedByPosition } from "../diagnostic.ts";
import type { ConfDocument, ConfSection } from "../syntax/document.ts";
import { sectionsNamed } from "../syntax/document.ts";
import { Findings } from "./findings.ts";
import { readConsole } from "./console.ts";
import { readPowerDevices, readWatchdog, warnOfIdleDevices } from "./fencing.ts";
import { isNodelistRead, readNodes } from "./nodes.ts";
import { quorumSection, readVotes, reportNotHonoured, votingNodes, warnOfSingleFailures } from "./quorum.ts";
import { readVms } from "./vms.ts";
import { ownDestinations } from "./routes.ts";
import { readClusterIps, readManagedService, readMiscSettings, readPorts } from "./services.ts";
import { readRings, readTotem } from "./totem.ts";
import { readTwoNode } from "./two-node.ts";
import { lineEndingDiagnostic, parseDocument } from "../syntax/parser.ts";
import { readWitness } from "./witness.ts";
import { TypedSection } from "./typed-section.ts";
import { reportWithoutEffect } from "./unknown.ts";

export interface ReadOptions {
  /** Resolves host names in `ring0_addr`; see `hostsResolver`. DNS is never used. */
  readonly resolveName?: ((name: string) => string | undefined) | undefined;
}

export interface ReadConfig {
  readonly ok: true;
  readonly config: ClusterConfig;
  readonly document: ConfDocument;
  /** Warnings and notes, including one for each entry of `config.notHonoured`. */
  readonly warnings: readonly Diagnostic[];
}

export interface RefusedConfig {
  readonly ok: false;
  /** The stage that failed. "meaning" is validation, which only runs if the syntax is correct. */
  readonly stage: "syntax" | "meaning";
  /** The errors, in reading order. After validation the warnings and notes are included too. */
  readonly diagnostics: readonly Diagnostic[];
}

export type ReadResult = ReadConfig | RefusedConfig;

/**
 * Parses and validates a whole file, and reports all problems at once, each with its position and a remedy. Never
 * throws. A returned config may still have dangerous entries in `notHonoured`, in which case a node must refuse to
 * start.
 */
export function readClusterConfig(text: string, fileName: string, options: ReadOptions = {}): ReadResult {
  const parsed = parseDocument(text, fileName);
  if (!parsed.ok) return { ok: false, stage: "syntax", diagnostics: parsed.diagnostics };
  const { document } = parsed;
  const oneLine = document.root.entries.length === 0 ? lineEndingDiagnostic(text, fileName) : null;
  if (oneLine !== null) return { ok: false, stage: "syntax", diagnostics: [oneLine] };
  const findings = new Findings(fileName);
  const config = validateConfig(document.root, options, findings);
  const diagnostics = sortedByPosition([...parsed.warnings, ...findings.all()]);
  if (findings.hasErrors) {
    return { ok: false, stage: "meaning", diagnostics };
  }
  return { ok: true, config, document, warnings: diagnostics };
}

/** Converts an invalid result into the error that a program exits with. Each diagnostic gets its own line. */
export function refusalError(refused: RefusedConfig): QuorateError {
  const errors = refused.diagnostics.filter((diagnostic) => diagnostic.severity === "error");
  const code = refused.stage === "syntax" ? "CONFIG_SYNTAX" : "CONFIG_INVALID";
  const message = errors.map(formatDiagnostic).join("\n");
  return new QuorateError(
    code,
    message,
    "correct the file; `quorate config check FILE` checks it without changing anything",
  );
}

function validateConfig(root: ConfSection, options: ReadOptions, findings: Findings): ClusterConfig {
  const totem = readTotem(root, findings);
  const quorum = quorumSection(root, findings);
  const defaults = { votes: quorum.integerOrDefault("votes").value, resolveName: options.resolveName };
  const nodes = readNodes(root, defaults, findings);
  const rings = readRings(root, totem, nodes, findings);
  const counted = isNodelistRead(root, nodes) ? nodes : [];
  const witness = readWitness(root, nodes, findings);
  const votes = readVotes(quorum, counted, witness, findings);
  const voting = votingNodes(counted, votes);
  const ids = nodes.map(({ config }) => config.id);
  const powerDevices = readPowerDevices(root, ids, findings);
  const pair = { nodes: counted, witness, powerDevices, tieBreaker: votes.tieBreaker };
  const twoNode = readTwoNode(root, quorum, pair, findings);
  const isTwoNode = twoNode !== undefined;
  if (!isTwoNode) warnOfSingleFailures(votes, voting, findings);
  if (counted.length > 0)
    reportNotHonoured(root, quorum, votes, { nodes: voting, powerDevices, isTwoNode }, findings);
  reportOtherNotHonoured(root, findings);
  const ihttpdPorts = readPorts(root, findings);
  const managedService = readManagedService(root, findings);
  const console = readConsole(root, { managedService, ihttpdPorts }, findings);
  const machines = readVms(root, counted.length === 0 ? null : counted.map(({ config }) => config), findings);
  const clusterIps = readClusterIps(root, nodes, ownDestinations({ witness, machines }), findings);
  if (powerDevices !== undefined && !isTwoNode) warnOfIdleDevices(root, findings);
  const watchdog = readWatchdog(root, totem.tokenMs, findings);
  const miscSettings = readMiscSettings(root, ihttpdPorts, findings);
  reportWithoutEffect(root, findings);
  return {
    clusterName: totem.clusterName,
    configVersion: totem.configVersion,
    tokenMs: totem.tokenMs,
    transport: totem.transport,
    rings,
    totalVotes: votes.totalVotes,
    quorumVotes: isTwoNode ? (counted[0]?.config.votes ?? 1) : votes.quorumVotes,
    ihttpdPorts,
    nodes: (voting.length > 0 ? voting : nodes).map((node) => node.config),
    ...(votes.tieBreaker === null ? {} : { tieBreaker: votes.tieBreaker.config.id }),
    ...(witness === undefined ? {} : { witness }),
    clusterIps,
    managedService,
    console,
    ...(machines === undefined ? {} : { machines }),
    ...(powerDevices === undefined ? {} : { powerDevices }),
    ...(twoNode === undefined ? {} : { twoNode }),
    ...(watchdog === undefined ? {} : { watchdog }),
    ...miscSettings,
    notHonoured: findings.allNotHonoured(),
  };
}

function reportOtherNotHonoured(root: ConfSection, findings: Findings): void {
  const resources = new TypedSection("resources", sectionsNamed(root, "resources"), findings, root);
  const watchdog = resources.string("watchdog_device");
  if (watchdog?.position !== undefined && watchdog.value !== "off") {
    const message = "watchdog_device is not honoured";
    findings.notHonoured(
      watchdog.position,
      "resources.watchdog_device",
      false,
      message,
      "delete it; use the section fencing.watchdog instead",
    );
  }
  for (const nozzle of sectionsNamed(root, "nozzle")) {
    findings.notHonoured(
      nozzle,
      "nozzle",
      false,
      "the nozzle device is not honoured: that network interface is not created",
      "delete the section",
    );
  }
}
