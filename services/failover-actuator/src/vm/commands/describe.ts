import type { Reason, ReceivedReason } from "@quorate/contracts";
import { forgottenVms } from "@quorate/core-vm";
import { namesWithSpacesInUse, tableForAllHosts } from "../compat/blank-names.ts";
import { recordedVms, recordsInUse } from "./describe-records.ts";
import { firmwareInUse } from "../firmware/commands.ts";
import type { VmComponents } from "../components.ts";
import { NEWEST_FIRMWARE_STATE } from "../offers/offer-watch.ts";
import { replicatedVms } from "../replication/describe-replications.ts";
import { reservedLunsInUse } from "../storage/reserved-luns.ts";
import { storageKindsInUse } from "../storage/vm-storage.ts";
import { gatedPortsInUse } from "../gates/port-marks.ts";
import { vmRulesInUse } from "../compat/vm-rules.ts";
import { webServersInUse } from "../compat/web-servers.ts";

/** Answers the `machines` request: the VMs, their owners, and their problems as this host sees them. */
export function describe(components: VmComponents) {
  const { host, cluster, master } = components.vmLoop;
  const own = cluster.reports[host.config.node] ?? null;
  const notes = definitionNotes(components);
  const { together, apart, softTogether, softApart, rules } = cluster.policy;
  // A VM whose newest firmware state is on a host of an older version is still started, and is shown as unknown.
  const ofMaster = master.describe(({ what }) => what !== NEWEST_FIRMWARE_STATE);
  return {
    ...ofMaster,
    silent: cluster.silentHosts(),
    forgotten: forgottenVms(components.records.desired, components.inventory.ofHosts("saved"), cluster.nodes),
    report: host.instancesSeenAtUs === null ? null : own,
    reports: components.inventory.reports,
    offers: components.offers.summary(),
    recorded: recordedVms(components),
    table: tableForAllHosts(ofMaster.table, components.inventory),
    obstacles: notes.flatMap(({ vm, obstacles }) =>
      obstacles.length === 0 ? [] : { vm, obstacles: [...obstacles] },
    ),
    elsewhere: notes.flatMap(({ vm, elsewhere }) =>
      elsewhere.length === 0 ? [] : { vm, notes: [...elsewhere] },
    ),
    groups: { together, apart, softTogether, softApart },
    rules,
    powerDevices: components.devices.configured.map((device) => device.node),
    watchdog: watchdogOf(components),
    replicated: replicatedVms(components),
    fencingNotes: components.portals.notes,
    startGuardGap: components.guard.gap,
    featuresInUse: [
      ...namesWithSpacesInUse(components.inventory),
      ...recordsInUse(components),
      ...gatedPortsInUse(components),
      ...webServersInUse(components),
      ...reservedLunsInUse(components.definitions.storageConfig),
      ...storageKindsInUse(components.inventory, components.definitions),
      ...vmRulesInUse(components.config().machines),
      ...firmwareInUse(components.firmware, components.inventory),
    ],
    problems: [
      ...problemsOf(components),
      ...watchdogProblems(components),
      ...components.storages.problems,
      ...components.firmware.problems,
      ...components.portals.problems(),
      ...runningProblems(components),
      ...components.running.portProblems,
      ...components.storage.problems,
      ...components.replicated.drbdWatch.problems,
      ...deviceProblems(components),
    ],
  };
}

/** The failover obstacles and notes of each VM's newest definition, for the VMs of all hosts. */
function definitionNotes({ inventory, definitions, offers }: VmComponents) {
  return inventory.all().flatMap(({ record: { vm, definition, wanted, gated, storage } }) => {
    const notes = definitions.peek(definition)?.parsed ?? offers.notesOf(definition);
    if (notes === undefined || wanted === "undefined") return [];
    // The master acts on the record, which a host of an older version may have written, so the record takes precedence.
    return { vm, obstacles: gated && storage !== "local" ? [] : notes.obstacles, elsewhere: notes.elsewhere };
  });
}

function watchdogOf({ vmLoop: { host }, watchdog }: VmComponents) {
  const { timeoutMs } = watchdog;
  if (host.watchdog === null && timeoutMs !== null && watchdog.problem() !== null)
    return { timeoutMs, state: "missing" as const };
  const timeoutUs = host.watchdog?.timeoutUs ?? host.config.watchdogUs;
  if (timeoutUs === null) return null;
  const state = host.starving ? ("starving" as const) : ("armed" as const);
  return { timeoutMs: timeoutUs / 1000, state: host.watchdog === null ? ("idle" as const) : state };
}

function watchdogProblems({ watchdog, vmLoop: { host } }: VmComponents): Reason[] {
  const problem = watchdog.problem();
  // If arming was attempted, the failed operation already reports the problem.
  const isTried = Object.keys(host.failedSteps).some((name) => name.startsWith("watchdog/"));
  if (problem === null || isTried) return [];
  return [
    { code: problem.code, message: `${problem.message} ${problem.hint}`, facts: { subject: "watchdog" } },
  ];
}

/** While this problem lasts, a new snapshot goes unnoticed, and a restart could roll the VM's disk back. */
function runningProblems({ running: { problem } }: VmComponents): Reason[] {
  if (problem === null || problem.code === "HYPERVISOR_DOWN") return [];
  const message = `It is not known which VMs run here: ${problem.message} ${problem.hint}`;
  return [{ code: problem.code, message, facts: { subject: "running" } }];
}

/** The operations that are currently failing, sorted by key. */
function problemsOf(components: VmComponents): ReceivedReason[] {
  return Object.entries(components.vmLoop.host.failedSteps)
    .sort(([left], [right]) => (left < right ? -1 : 1))
    .map(([subject, { error, failures }]) => ({
      code: error.code,
      message: `${vmOf(subject)}${error.message} ${error.hint}`,
      facts: { subject, failures },
    }));
}

/** Returns the name of the VM in an operation's key as a message prefix, or an empty string. */
function vmOf(subject: string): string {
  const vm = /^(?:copy|storage|cancel|probe|reboot|clock):([^/]+)\//.exec(subject)?.[1];
  return vm === undefined ? "" : `${vm}: `;
}

/** The power devices that this host could not use as master. They are reported before a host has to be fenced. */
function deviceProblems(components: VmComponents): Reason[] {
  return components.devices.configured.flatMap((device) => {
    const error = components.devices.problemOf(device);
    if (error === null) return [];
    const message = `The power device of node ${device.node} cannot be used from here: ${error.message} ${error.hint}`;
    return [{ code: error.code, message, facts: { subject: `power-device/${device.node}` } }];
  });
}
