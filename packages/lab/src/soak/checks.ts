/** What must hold after every action of the soak test. Pure. */
import type { GuestReport } from "../watch/guest-tally.ts";
import {
  connectedHosts,
  guestOf,
  type HostView,
  type ListedVm,
  listedVms,
  type Model,
  type View,
} from "./world.ts";

export type Violation = {
  check:
    | "no-answer"
    | "untrue-state"
    | "lost-command"
    | "not-as-wanted"
    | "refused-but-changed"
    | "wrongly-refused"
    | "wrong-domain"
    | "lost-edit"
    | "wrong-plan"
    | "stays-degraded"
    | "bystander"
    | "hangs"
    | "double-start"
    | "two-writers"
    | "lost-write";
  message: string;
};

/** The part of `quorate plan --if … --json` that is a prediction. */
export type Prediction = { placed: { vm: string; to: number }[]; left: { vm: string }[] };

/** Longer than a live migration's pause on a busy machine, and than the restart of one of our processes. */
const STALL_MS = 3000;

/** These may be wrong for a moment, so the soak test polls until there are none. */
export function stateViolations(model: Model, view: View): Violation[] {
  const connected = connectedHosts(model);
  const silent = connected.filter((id) => !view.hosts.some((host) => host.id === id));
  if (silent.length > 0)
    return [{ check: "no-answer", message: `node ${silent.join(", ")} does not answer` }];
  const hosts = view.hosts.filter(({ id }) => connected.includes(id));
  const isHealthy = model.fault === null && model.holds.length === 0;
  const ofConnected = hosts.flatMap((host) => {
    const on = (check: Violation["check"], messages: string[]) =>
      messages.map((message) => ({ check, message: `node ${host.id}: ${message}` }));
    return [
      ...on("untrue-state", untrueStates(host, hosts, view)),
      ...on("lost-command", lostCommands(host, model)),
      ...on(
        "not-as-wanted",
        host.vms.flatMap((line) => notAsWanted(line, model)),
      ),
      ...on("stays-degraded", isHealthy ? host.degraded.map(({ message }) => message) : []),
    ];
  });
  return [...ofConnected, ...cutOffViolations(model, view)];
}

/** A host without a quorum has cut off its own VMs, and cannot know of the others. */
function cutOffViolations({ fault }: Model, { hosts }: View): Violation[] {
  const host = fault?.kind === "partition" ? hosts.find(({ id }) => id === fault.host) : undefined;
  return (host?.vms ?? [])
    .filter(({ state }) => state === "running")
    .map(({ vm }) => ({
      check: "untrue-state",
      message: `node ${host?.id} is cut off, and lists ${vm} as running`,
    }));
}

function untrueStates({ vms }: HostView, connected: readonly HostView[], view: View): string[] {
  const messages = vms.flatMap(({ vm, node, state }) => {
    const actual = connected.flatMap(({ id, domains }) =>
      vm in domains ? `${domains[vm]} on node ${id}` : [],
    );
    const listed = state === "running" || state === "paused" ? [`${state} on node ${node}`] : [];
    if (actual.join() === listed.join()) return [];
    return [
      `${vm} is listed as ${state} on node ${node}; libvirt has it ${actual.join(" and ") || "on no connected host"}`,
    ];
  });
  const running = vms.flatMap(({ vm, state }) => (state === "running" ? (guestOf(vm) ?? []) : []));
  return [
    ...messages,
    ...running
      .filter((guest) => !view.answering.includes(guest))
      .map((guest) => `${guest} is listed as running, and does not answer`),
    ...view.answering
      .filter((guest) => !running.includes(guest))
      .map((guest) => `${guest} answers, and is not listed as running`),
  ];
}

function lostCommands({ vms }: HostView, { wanted }: Model): string[] {
  const listed = new Map(vms.map((line) => [line.vm, line.wanted]));
  return [...new Set([...listed.keys(), ...Object.keys(wanted)])].flatMap((vm) => {
    const [commanded = "unmanaged", actual = "unmanaged"] = [wanted[vm], listed.get(vm)];
    return commanded === actual
      ? []
      : [`${vm} is to be ${actual}; the last successful command said ${commanded}`];
  });
}

function notAsWanted({ vm, node, state, wanted, blocked }: ListedVm, { holds, fault }: Model): string[] {
  // A VM that could not fail over is still on the lost host, which stops it when it returns.
  const isOff = state === "stopped" || (state === "down" && node === fault?.host);
  if (wanted === "stopped") return isOff ? [] : [`${vm} is ${state}, and should be stopped`];
  const isPaused = state === "paused" && holds.some((hold) => hold.vm === vm);
  // A VM on a lost host is unknown only until that host is fenced.
  const hasNoHost =
    state !== "unknown" && blocked !== null && holds.some(({ kind }) => kind === "limit" || kind === "disk");
  return state === "running" || isPaused || hasNoHost
    ? []
    : [`${vm} is ${state}, and should run: ${blocked}`];
}

/** No disk of the lab is shareable. One VM on two hosts is a live migration, and a fenced instance is paused. */
export function writerViolations(model: Model, { hosts }: View): Violation[] {
  const open = hosts
    .filter(({ id }) => id !== model.fault?.host)
    .flatMap(({ id, domains, disks }) =>
      disks.flatMap((disk) => (domains[disk.domain] === "running" ? { id, ...disk } : [])),
    );
  return [...Map.groupBy(open, ({ source }) => source)].flatMap(([source, users]): Violation[] => {
    if (new Set(users.map(({ domain }) => domain)).size < 2) return [];
    const who = users.map(({ domain, id }) => `${domain} on node ${id}`).join(" and ");
    return [{ check: "two-writers", message: `${who} have the disk ${source} open for writing` }];
  });
}

/** A remedy that was typed as printed ends its problem. */
export function remedyViolations(problem: string | undefined, { hosts }: View): Violation[] {
  return hosts.some(({ degraded }) => degraded.some(({ message }) => message === problem))
    ? [{ check: "stays-degraded", message: `the remedy did not help: ${problem}` }]
    : [];
}

/** A VM is shut down after `vm forget` has returned, and is in no list meanwhile. */
export function forgetViolations(before: Model, after: Model, { hosts }: View): Violation[] {
  const forgotten = Object.keys(before.wanted).filter((vm) => !(vm in after.wanted));
  return hosts
    .filter(({ id }) => id !== after.fault?.host)
    .flatMap(({ id, domains }) =>
      forgotten
        .filter((vm) => vm in domains)
        .map(
          (vm): Violation => ({
            check: "lost-command",
            message: `${vm} is forgotten, and node ${id} runs it`,
          }),
        ),
    );
}

/** Everything that a refused command must leave as it is, a line for each fact. */
export function factsOf(model: Model, view: View): string[] {
  const hosts = view.hosts.filter(({ id }) => id !== model.fault?.host);
  return hosts.flatMap(({ id, domains, persistent = {}, vms, configVersion }) => [
    `node ${id} has configuration ${configVersion}`,
    ...Object.entries(domains).map(([vm, state]) => `libvirt on node ${id} has ${vm} ${state}`),
    ...Object.entries(persistent).map(
      ([vm, { memoryMib }]) => `node ${id} defines ${vm} with ${memoryMib} MiB`,
    ),
    ...vms.map(({ blocked: _blocked, ...facts }) => `node ${id} lists ${JSON.stringify(facts)}`),
  ]);
}

export function refusalViolations(before: readonly string[], after: readonly string[]): Violation[] {
  const changes = [
    ...before.filter((fact) => !after.includes(fact)).map((fact) => `before: ${fact}`),
    ...after.filter((fact) => !before.includes(fact)).map((fact) => `after: ${fact}`),
  ];
  return changes.map((message) => ({ check: "refused-but-changed", message }));
}

export function planViolations({ placed, left }: Prediction, model: Model, view: View): Violation[] {
  const vms = listedVms(model, view);
  const runsOn = (name: string) =>
    vms.find(({ vm, state }) => vm === name && state === "running")?.node ?? null;
  return [...placed, ...left.map(({ vm }) => ({ vm, to: null }))]
    .filter(({ vm, to }) => runsOn(vm) !== to)
    .map(({ vm, to }) => ({
      check: "wrong-plan",
      message: `${vm} was planned for node ${to ?? "none"}, and runs on node ${runsOn(vm) ?? "none"}`,
    }));
}

export type Bystander = { guest: string; run: string; mayStall: boolean };

export function bystanderViolations(
  bystanders: readonly Bystander[],
  reports: readonly GuestReport[],
): Violation[] {
  return bystanders.flatMap(({ guest, run, mayStall }): Violation[] => {
    const report = reports.find((each) => each.guest === guest);
    if (report?.runs.some((each) => each.run !== run) === true)
      return [{ check: "bystander", message: `${guest} was restarted` }];
    const silenceMs = Math.round(report?.silence.longestMs ?? 0);
    return mayStall || silenceMs < STALL_MS
      ? []
      : [{ check: "bystander", message: `${guest} stalled for ${silenceMs} ms` }];
  });
}
