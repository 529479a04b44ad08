/** Registers the commands that show what was decided, and why. */
import { type DecisionWeight, EVENT_DOMAINS, QuorateError, SERVICES } from "@quorate/contracts";
import { type Command, Option } from "commander";
import { choiceOption, choicesOption, moment, collectList, wholeNumber } from "../argument-types.ts";
import { followEvents } from "../commands/history/events.ts";
import { LEVELS, showJournal } from "../commands/history/journal-log.ts";
import { showLog } from "../commands/history/process-log.ts";
import { record, replay } from "../commands/history/recording.ts";
import { bundleIncident, listIncidents, showIncident } from "../commands/history/incident.ts";
import { showWhy, showWhyOfBundle } from "../commands/history/why.ts";
import { PAGE_FORMATS, type PageFormat } from "../incident/page.ts";
import type { Output } from "../output.ts";
import { type CommonOptions, withNodeOptions, type SetAction } from "./registration.ts";

export function addEvents(program: Command, output: Output): void {
  const events = withNodeOptions(program.command("events"), "act")
    .description("print the events of all nodes as they happen")
    .addOption(choicesOption("--domain <name...>", "only these", EVENT_DOMAINS));
  events.action(async () => {
    const options = events.opts<CommonOptions & { domain?: Array<(typeof EVENT_DOMAINS)[number]> }>();
    await followEvents(output, options, { json: options.json, domains: options.domain ?? [] });
  });
}

export function addHistory(program: Command, output: Output, setAction: SetAction): void {
  const why = withNodeOptions(program.command("why"), "act")
    .summary("explain what happened, and why")
    .description(
      "explain what happened and why, from the journals of all hosts; works while this node is down",
    )
    .argument(
      "[about]",
      "a node (4, node:4, name, address), a term (term:7; 7 when no node has that id), a time (10:15, '5m ago', ISO), or a VM (web, vm:web); default: the last incident",
    )
    .option("-v, --verbose", "also show the evidence: the decision, its rule, and the journal around it")
    .option(
      "--bundle <file>",
      "read a file that `quorate incident --bundle` wrote, instead of asking this cluster",
    )
    .option("--node <node>", "with --bundle: as seen by this host (default: the one that wrote the file)");
  setAction(why, (options) => {
    const {
      bundle,
      node,
      verbose = false,
    } = why.opts<{ bundle?: string; node?: string; verbose?: boolean }>();
    const [about] = why.args;
    if (bundle !== undefined) return showWhyOfBundle(bundle, { about, verbose, node }, output);
    if (node === undefined) return showWhy(options, { about, verbose }, output);
    throw new QuorateError(
      "USAGE",
      "--node goes with --bundle only.",
      `On that host: quorate why. About it: quorate why node:${node}`,
    );
  });
  const incident = withNodeOptions(program.command("incident"), "act")
    .summary("list recent incidents, or show one of them")
    .description("list recent incidents; with an argument, show one of them with what all hosts saw")
    .argument("[about]", "as for `why`: 10:15, '5m ago', node:4, term:7")
    .option("-n, --limit <number>", "how many lines", wholeNumber(1, 10_000), 20)
    .addOption(choiceOption("--format <format>", "format of the page", PAGE_FORMATS).default("text"))
    .option(
      "--bundle <file>",
      "write a file about it for support, with the journals of all hosts (default: the last incident)",
    );
  setAction(incident, (options) => {
    const { limit, format, bundle } = incident.opts<{ limit: number; format: PageFormat; bundle?: string }>();
    const [about] = incident.args;
    if (bundle !== undefined) return bundleIncident(options, about, bundle);
    return about === undefined ? listIncidents(options, limit) : showIncident(options, about, format);
  });
  const log = withNodeOptions(program.command("log"), "act")
    .summary("show what this node decided")
    .description("show what this node decided, from its journal; with names or --raw, its processes' logs")
    .argument("[name...]", "show the raw log of this process: nats-server, membership, quorum-evaluator …")
    .option("--raw", "show the raw logs of all processes")
    .option("-n, --limit <number>", "how many lines", wholeNumber(1, 1_000_000), 50)
    .option("--since <time>", "10:15, '5m ago', 2026-11-22T10:15:03Z", moment)
    .option("--node <node>", "only entries about this node: id, name or address")
    .addOption(choicesOption("--service <name...>", "only these", [...SERVICES, "supervisor"]))
    .addOption(choiceOption("--level <level>", "this level and above", LEVELS).default("notable"))
    .addOption(
      new Option("--audit", "only the audit trail: commands, logins and refusals").conflicts([
        "raw",
        "level",
        "service",
      ]),
    )
    .option("-f, --follow", "keep printing new entries");
  log.action(async () => {
    const options = log.opts<
      CommonOptions & {
        limit: number;
        follow?: boolean;
        raw?: boolean;
        audit?: boolean;
        since?: number;
        node?: string;
        service?: string[];
        level: DecisionWeight;
      }
    >();
    if (options.audit === true && log.args.length > 0)
      throw new QuorateError(
        "USAGE",
        "--audit was given together with a process.",
        "Run: quorate log --audit",
      );
    if (options.raw === true || log.args.length > 0) {
      await showLog(output, options, { ...options, names: log.args });
      return;
    }
    const { since, service, ...rest } = options;
    await showJournal(output, options, { ...rest, sinceMs: since, services: service ?? [] });
  });
}

export function addRecording(program: Command, setAction: SetAction): void {
  const recording = withNodeOptions(program.command("record"), "act")
    .summary("record the last minute, for a bug report")
    .description(
      "save what this node's services received and decided in about the last minute, for a bug report",
    )
    .option("--out <file>", "file to write (default: named after cluster and time, in this directory)")
    .option("--node <node...>", "record these nodes instead: id, name or address", collectList);
  setAction(recording, (options) => record(options, recording.opts<{ out?: string; node?: string[] }>()));
  const replaying = program
    .command("replay")
    .summary("replay a recording")
    .description("replay a recording; exit code 1 if this version decides differently")
    .argument("<file>")
    .option("--force", "also replay a recording of another version")
    .option("--json", "print JSON");
  setAction(replaying, async () =>
    replay(replaying.args[0] ?? "", replaying.opts<{ force?: boolean }>().force === true),
  );
}
