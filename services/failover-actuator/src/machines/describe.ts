import type { Reason } from "@quorate/contracts";
import { forgottenVms, silentHosts, vmsDownWithHost, vmsWithoutOtherHost } from "@quorate/core-failover";
import { monotonicUs } from "@quorate/runtime";
import { blanksInUse, tableForAllHosts } from "./blank-names.ts";
import { recordedVms, recordsInUse } from "./describe-records.ts";
import { firmwareInUse } from "./firmware/commands.ts";
import type { VmParts } from "./machine-parts.ts";
import { NEWEST_STATE } from "./offer-watch.ts";
import { gatedPortsInUse } from "./port-marks.ts";
import { webServersInUse } from "./web-servers.ts";

/** Answers the `machines` request: the VMs, their owners, and their problems as this host sees them. */
export function describe(room: VmParts) {
  const { host, relocator } = room.machines;
  const own = relocator.reports[host.config.node] ?? null;
  const notes = definitionNotes(room);
  const nowUs = monotonicUs();
  const hasLease = (host.grant?.nodeLeaseEndUs ?? 0) > nowUs;
  return {
    silent: silentHosts(relocator, hasLease, nowUs),
    down: vmsDownWithHost(relocator, nowUs),
    // A VM whose newest firmware state is on a host of an older version is still started, and is shown as unknown.
    noOtherHost: vmsWithoutOtherHost(relocator, nowUs, ({ what }) => what !== NEWEST_STATE),
    forgotten: forgottenVms(room.records.desired, room.inventory.ofHosts("saved"), relocator.config.nodes),
    report: host.instancesSeenAtUs === null ? null : own,
    reports: room.inventory.reports,
    offers: room.offers.summary(),
    recorded: recordedVms(room),
    table: tableForAllHosts(Object.values(relocator.masterState?.table ?? {}), room.inventory).map(
      ({ vm, owner, placement, moving, leavingFor, moveFailure, ends }) => ({
        vm,
        owner,
        placement,
        ...(ends === undefined ? {} : { ends }),
        // A VM that is shut down with its host has no target yet, because it goes to any host with capacity.
        movingTo: moving?.to ?? (leavingFor === owner ? null : leavingFor),
        ...(moveFailure === null ? {} : { moveFailure: { ...moveFailure, agoMs: agoMs(moveFailure.atUs) } }),
      }),
    ),
    blocked: Object.entries(relocator.blocked).map(([vm, reason]) => ({ vm, reason })),
    refusedMoves: Object.entries(relocator.masterState?.refusals ?? {}).map(([vm, { to, why }]) => ({
      vm,
      to,
      why,
    })),
    obstacles: notes.flatMap(({ vm, obstacles }) =>
      obstacles.length === 0 ? [] : { vm, obstacles: [...obstacles] },
    ),
    elsewhere: notes.flatMap(({ vm, elsewhere }) =>
      elsewhere.length === 0 ? [] : { vm, notes: [...elsewhere] },
    ),
    groups: { together: relocator.config.policy.together, apart: relocator.config.policy.apart },
    powerDevices: room.devices.configured.map((device) => device.node),
    offProofs: Object.entries(relocator.masterState?.proofs ?? {}).map(([node, { witness, atUs }]) => ({
      node: Number(node),
      witness,
      agoMs: agoMs(atUs),
    })),
    offAttempts: Object.entries(relocator.masterState?.attempts ?? {})
      .filter(([, { isStatusOnly }]) => isStatusOnly !== true)
      .map(([node, { failures, why }]) => ({ node: Number(node), failures, why })),
    watchdog: watchdogOf(room),
    fencingNotes: room.portals.notes,
    featuresInUse: [
      ...blanksInUse(room.inventory),
      ...recordsInUse(room),
      ...gatedPortsInUse(room),
      ...webServersInUse(room),
      ...firmwareInUse(room.firmware, room.inventory),
    ],
    problems: [
      ...problemsOf(room),
      ...watchdogProblems(room),
      ...room.storages.problems,
      ...room.firmware.problems,
      ...room.portals.problems(),
      ...runningProblems(room),
      ...room.running.portProblems,
      ...deviceProblems(room),
    ],
  };
}

/** The failover obstacles and notes of each VM's newest definition, for the VMs of all hosts. */
function definitionNotes({ inventory, definitions, offers }: VmParts) {
  return inventory.all().flatMap(({ record: { vm, definition, wanted, gated, storage } }) => {
    const notes = definitions.peek(definition)?.meaning ?? offers.notesOf(definition);
    if (notes === undefined || wanted === "undefined") return [];
    // The master acts on the record, which a host of an older version may have written, so the record takes precedence.
    return { vm, obstacles: gated && storage !== "local" ? [] : notes.obstacles, elsewhere: notes.elsewhere };
  });
}

function agoMs(atUs: number): number {
  return Math.max(0, Math.round((monotonicUs() - atUs) / 1000));
}

function watchdogOf({ machines: { host }, watchdog }: VmParts) {
  const { timeoutMs } = watchdog;
  if (host.watchdog === null && timeoutMs !== null && watchdog.problem() !== null)
    return { timeoutMs, state: "missing" as const };
  const timeoutUs = host.watchdog?.timeoutUs ?? host.config.watchdogUs;
  if (timeoutUs === null) return null;
  const state = host.starving ? ("starving" as const) : ("armed" as const);
  return { timeoutMs: timeoutUs / 1000, state: host.watchdog === null ? ("idle" as const) : state };
}

function watchdogProblems({ watchdog, machines: { host } }: VmParts): Reason[] {
  const problem = watchdog.problem();
  // If arming was attempted, the failed operation already reports the problem.
  const isTried = Object.keys(host.troubles).some((name) => name.startsWith("watchdog/"));
  if (problem === null || isTried) return [];
  return [
    { code: problem.code, message: `${problem.message} ${problem.hint}`, facts: { subject: "watchdog" } },
  ];
}

/** While this problem lasts, a new snapshot goes unnoticed, and a restart could roll the VM's disk back. */
function runningProblems({ running: { problem } }: VmParts): Reason[] {
  if (problem === null || problem.code === "HYPERVISOR_DOWN") return [];
  const message = `It is not known which VMs run here: ${problem.message} ${problem.hint}`;
  return [{ code: problem.code, message, facts: { subject: "running" } }];
}

/** The operations that are currently failing, sorted by key. */
function problemsOf(room: VmParts): Reason[] {
  return Object.entries(room.machines.host.troubles)
    .sort(([left], [right]) => (left < right ? -1 : 1))
    .map(([subject, { error, failures }]) => ({
      code: error.code,
      message: `${vmOf(subject)}${error.message} ${error.hint}`,
      facts: { subject, failures },
    }));
}

/** Returns the name of the VM in an operation's key as a message prefix, or an empty string. */
function vmOf(subject: string): string {
  const vm = /^(?:copy|storage|cancel):([^/]+)\//.exec(subject)?.[1];
  return vm === undefined ? "" : `${vm}: `;
}

/** The power devices that this host could not use as master. They are reported before a host has to be fenced. */
function deviceProblems(room: VmParts): Reason[] {
  return room.devices.configured.flatMap((device) => {
    const error = room.devices.problemOf(device);
    if (error === null) return [];
    const message = `The power device of node ${device.node} cannot be used from here: ${error.message} ${error.hint}`;
    return [{ code: error.code, message, facts: { subject: `power-device/${device.node}` } }];
  });
}
