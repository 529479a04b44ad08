/** What a step means in the present state: command lines and faults. Pure. */
import { DEFINITION_DIRECTORY } from "../guest/guests.ts";
import { byHandActions, diskActions, diskEdit, remedyActions } from "./by-hand.ts";
import { DATA_GUEST } from "./data-disk.ts";
import { hangCommand, ruleCommands } from "./rule-commands.ts";
import { pick, type Step, type StepKind } from "./steps.ts";
import { toolEditActions, toolPowerActions, toolStop } from "./tool-actions.ts";
import {
  type CommandAction,
  connectedHosts,
  type Fault,
  guestOf,
  type Hold,
  type ListedVm,
  listedVms,
  type Model,
  onHost,
  type View,
  type Wanted,
} from "./world.ts";

/** A live migration that is begun just before an action and not waited for, so that the action hits it. */
type Migration = { host: number; line: string; guest: string };

export type Action = { during?: Migration } & (
  | CommandAction
  | Fault
  | { kind: "blip"; host: number; ms: number }
  | { kind: "blackout"; hosts: readonly number[] }
  | { kind: "heal"; fault: Fault }
);

/** No command names it, so nothing but its own host's failure may restart or stall it. */
export const BYSTANDER = "vm1";
const GUESTS = ["vm2", "vm3"];
export const GUEST_COUNT = DATA_GUEST.number;
const GUEST_MIB = 96;
const PLAIN_MIB = 16;
/** Long enough for the host to be fenced. */
const BLIP_TOKENS = 1.5;

const LIMIT = "maximum_per_node: 1";
const applying = (edit: string) =>
  `quorate config show | sed '${edit}' > /tmp/new.conf && quorate config apply /tmp/new.conf`;

const NEED_A_VM: readonly StepKind[] = [
  "start",
  "stop",
  "forget",
  "rename",
  "move",
  "policy",
  "rules",
  "hang",
  "virsh",
  "by-hand",
  "tool-power",
  "tool-edit",
];

const MISTAKES = [
  "quorate vm start nosuch",
  "quorate vm forget nosuch",
  "quorate vm define /tmp/nosuch.xml",
  "quorate vm define --domain nosuch",
  "quorate node drain 99",
  "quorate vm stop vm2 nosuch",
  "quorate vm policy vm2 --prio 5 --after vm2",
  "quorate vm policy vm2 --hosts 2 --prefer 4",
  "quorate notify test",
  `head -c 400 ${DEFINITION_DIRECTORY}/vm2.xml > /tmp/cut.xml && quorate vm define /tmp/cut.xml`,
  applying("s/^machines {/&\\n\\tshutdown_grace: soon/"),
];

/** From before the migration's first byte to after its last. */
const MIGRATION_DELAYS_S = [0.5, 0.8, 1.1, 1.5, 2, 2.5, 3];

const CRASHES = [
  "kill -KILL $(cut -d' ' -f1 /run/quorate/pids/failover-actuator.pid)",
  "kill -KILL $(cut -d' ' -f1 /run/quorate/pids/config-distributor.pid)",
  "kill -KILL $(cat /run/libvirtd.pid)",
];

/** Each host begins with one VM; the bystander is on the last. */
export function firstActions({ hosts, libvirtTools }: Model): Action[] {
  const definitions = [...GUESTS, BYSTANDER].map((vm, index) => {
    const edit = vm === BYSTANDER ? "" : diskEdit(vm);
    const line = `sed '${edit}' ${DEFINITION_DIRECTORY}/${vm}.xml > /tmp/${vm}.xml && quorate vm define /tmp/${vm}.xml`;
    return onHost(pick(hosts, index), line, {
      sets: { [vm]: "running" },
      stores: { vm, memoryMib: GUEST_MIB },
    });
  });
  // As a command, the mode is part of what a failed round prints.
  const follow = onHost(pick(hosts, 0), "quorate config set libvirt_tools=follow", { mustSucceed: true });
  return libvirtTools === "follow" ? [follow, ...definitions] : definitions;
}

/** None where the step makes no sense now, such as a second host failure. */
export function actionsOf(step: Step, model: Model, view: View): Action[] {
  const host = pick(connectedHosts(model), step.host);
  const target = pick(model.hosts, step.target);
  const guest = pick(GUESTS, step.guest);
  const vms = listedVms(model, view);
  const listed = vms.find(({ vm }) => guestOf(vm) === guest);
  const vm = listed?.vm ?? guest;
  const otherName = vm === guest ? guest.replace("vm", "web") : guest;
  const otherGuest = pick(GUESTS, step.guest + 1);
  const other = vms.find((each) => guestOf(each.vm) === otherGuest)?.vm ?? otherGuest;
  const command = (line: string, rest: Partial<CommandAction> = {}): Action[] => [
    { kind: "command", host, line, ...rest },
  ];
  // A command for a VM that is not there is refused at once and shows little, so most of them define it instead.
  const isForNoVm = listed === undefined && NEED_A_VM.includes(step.kind) && step.target % 5 !== 0;
  if (isForNoVm) return [defining(step, host, guest, model)];
  // A leftover definition with the VM's former name or UUID would make its host refuse the VM.
  const hasLeftover = model.holds.some(({ kind }) => kind === "definition");
  if (hasLeftover && (step.kind === "forget" || step.kind === "rename")) return [];
  switch (step.kind) {
    case "define":
      return [defining(step, host, guest, model)];
    case "start":
      if (listed?.state === "running" && step.variant % 3 !== 0)
        return command(`quorate vm restart ${vm} --timeout 20s`, { affects: [guest] });
      return command(`quorate vm start ${vm}`, { sets: { [vm]: "running" } });
    case "stop":
      return command(`quorate vm stop ${vm}`, { affects: [guest], sets: { [vm]: "stopped" } });
    case "forget":
      return command(`quorate vm forget ${vm}`, { affects: [guest], sets: { [vm]: null } });
    case "rename":
      return command(`quorate vm rename ${vm} ${otherName}`, {
        sets: { [vm]: null, [otherName]: "stopped" },
        stores: { vm: otherName, memoryMib: model.memoryMib[vm] ?? GUEST_MIB },
      });
    case "move":
      return command(`quorate vm move ${vm} ${target}`, { affects: [guest] });
    case "interrupted-move":
      return listed === undefined ? [] : interruptedMove(step, model, listed);
    case "backup":
      return command("rm -f /tmp/backup && quorate backup /tmp/backup && quorate restore /tmp/backup");
    case "policy":
      return command(
        `quorate vm policy ${vm} ${pick(["--prio 0", "--prio 9", "--move restart", "--move live"], step.variant)}`,
      );
    case "rules":
      return command(pick(ruleCommands(vm, guest, other, target), step.variant));
    case "hang":
      // A hold may keep a VM that this one needs from being ready, and then it is not restarted.
      return listed?.state === "running" && model.holds.length === 0
        ? command(hangCommand(vm, guest), { affects: [guest] })
        : [];
    case "several": {
      const [verb, wanted] = pick(
        [
          ["start", "running"],
          ["stop", "stopped"],
        ] as const,
        step.variant,
      );
      const affects = wanted === "stopped" ? GUESTS : [];
      return command(`quorate vm ${verb} ${vm} ${other}`, {
        affects,
        sets: { [vm]: wanted, [other]: wanted },
      });
    }
    case "rebalance":
      return command(pick(["quorate rebalance --yes", "quorate rebalance --dry-run"], step.variant));
    case "mistake":
      return command(pick(MISTAKES, step.variant));
    case "unmanaged":
      return [unmanaged(step, pick(connectedHosts(model).slice(-2), step.host), model, view)];
    case "virsh": {
      const home = connectedHosts(model).find((id) => id === listed?.node);
      if (home === undefined || listed?.state !== "running") return [];
      const pause: Hold = { kind: "pause", undo: `virsh resume ${vm}`, vm };
      return pick(
        [
          [toolStop("destroy", vm, home, model)],
          [toolStop("shutdown", vm, home, model)],
          command(`virsh suspend ${vm}`, { host: home, affects: [guest], begins: pause }),
          model.libvirtTools === "follow"
            ? [toolStop("managedsave", vm, home, model)]
            : command(`virsh save ${vm} /tmp/saved; rm -f /tmp/saved`, { host: home, affects: [guest] }),
          command(`virsh create ${DEFINITION_DIRECTORY}/${guest}.xml`),
        ],
        step.variant,
      );
    }
    case "tool-power":
      return listed === undefined ? [] : toolPowerActions(step, model, view, listed);
    case "tool-edit":
      return listed === undefined ? [] : toolEditActions(step, model, view, listed);
    case "disk":
      return diskActions(step, model, view);
    case "by-hand":
      return listed === undefined ? [] : byHandActions(step, model, listed);
    case "blackout":
      return model.fault === null ? [{ kind: "blackout", hosts: model.hosts }] : [];
    case "power-command": {
      // A hold may keep a VM down, for which a rolling reboot would wait.
      if (model.holds.length > 0) return [];
      if (step.variant % 3 === 0)
        return command("quorate shutdown --yes --within 1m", {
          affects: [...GUESTS, BYSTANDER],
          cycles: connectedHosts(model),
          mustSucceed: true,
        });
      return command(`quorate node reboot ${target} --yes --no-wait`, { affects: GUESTS, cycles: [target] });
    }
    case "limit": {
      const begins: Hold = { kind: "limit", undo: applying(`/${LIMIT}/d`) };
      return model.holds.length > 0 ? [] : command(applying(`s/^machines {/&\\n\\t${LIMIT}/`), { begins });
    }
    case "drain": {
      // A drain waits for as long as a VM has nowhere to go.
      if (model.holds.length > 0 || model.fault !== null) return [];
      const begins: Hold = { kind: "drain", undo: `quorate node undrain ${target}` };
      return command(`quorate node drain ${target}`, { affects: GUESTS, begins });
    }
    case "master-move":
      return command(`quorate master move ${target}`);
    case "crash":
      return command(pick(CRASHES, step.variant));
    case "power-cut":
    case "partition":
      return model.fault === null ? [{ kind: step.kind, host: target }] : [];
    case "blip":
      return model.fault === null ? [blip(target, model)] : [];
    case "heal":
      return [
        ...(model.fault === null ? [] : [{ kind: "heal" as const, fault: model.fault }]),
        ...(model.holds.length === 0 ? [] : remedyActions(model, view)),
        ...model.holds.flatMap((hold) => {
          const home = hold.host ?? vms.find((each) => each.vm === hold.vm)?.node ?? host;
          return command(hold.undo, { host: home, ends: hold });
        }),
      ];
  }
}

function blip(host: number, { tokenMs }: Model): Action {
  return { kind: "blip", host, ms: BLIP_TOKENS * tokenMs };
}

/** The source or the target of a live migration fails, or the migration is cancelled. */
function interruptedMove(step: Step, model: Model, { vm, node, state }: ListedVm): Action[] {
  if (node === null || state !== "running" || model.fault !== null) return [];
  const target = pick(
    model.hosts.filter((id) => id !== node),
    step.target,
  );
  const delayS = pick(MIGRATION_DELAYS_S, step.guest >> 1);
  const line = `quorate vm move ${vm} ${target} > /dev/null 2>&1 & sleep ${delayS}`;
  const during = { host: pick(model.hosts, step.host), line, guest: guestOf(vm) ?? vm };
  const host = pick([node, target], step.target >> 1);
  const interruptions: Action[] = [
    { kind: "power-cut", host },
    { kind: "partition", host },
    blip(host, model),
    { kind: "command", host, line: `quorate vm cancel ${vm}` },
    ...CRASHES.map((crash): Action => ({ kind: "command", host, line: crash })),
  ];
  return [{ ...pick(interruptions, step.variant), during }];
}

/** The guest's own definition, or a copy under another name, with the same UUID or without any. */
function defining(step: Step, host: number, guest: string, model: Model): Action {
  const copy = guest.replace("vm", "web");
  const renamed = `s|<name>${guest}|<name>${copy}|`;
  const [vm, edit] = pick<[string, string]>(
    [
      [guest, ""],
      [copy, renamed],
      [copy, `${renamed};/<uuid>/d`],
    ],
    step.variant,
  );
  const isStopped = step.target % 4 === 0;
  const original = `${DEFINITION_DIRECTORY}/${guest}.xml`;
  const define = `quorate vm define ${isStopped ? "--stopped " : ""}`;
  const line = `sed '${diskEdit(guest)};${edit}' ${original} > /tmp/${vm}.xml && ${define}/tmp/${vm}.xml`;
  const sets = { [vm]: isStopped ? "stopped" : (model.wanted[vm] ?? "running") } as const;
  return onHost(host, line, {
    affects: isStopped ? [guest] : [],
    sets,
    stores: { vm, memoryMib: GUEST_MIB },
  });
}

/** A host may have a VM of libvirt's own, without disks, which the administrator starts, ends and hands over. */
function unmanaged(step: Step, host: number, model: Model, view: View): Action {
  const vm = `plain${host}`;
  const command = (line: string, sets = {}): Action => ({ kind: "command", host, line, sets });
  if (vm in model.wanted) return command(`quorate vm forget ${vm}`, { [vm]: null });
  const xml = `<domain type="qemu"><name>${vm}</name><memory unit="MiB">${PLAIN_MIB}</memory><os><type>hvm</type></os></domain>`;
  const start = `echo '${xml}' > /tmp/${vm}.xml; virsh define /tmp/${vm}.xml; virsh start ${vm}`;
  if (step.variant % 4 === 0)
    return onHost(host, `quorate vm define --domain ${vm}`, {
      sets: { [vm]: "running" },
      stores: { vm, memoryMib: PLAIN_MIB },
    });
  const isRunning = view.hosts.some(({ id, domains }) => id === host && vm in domains);
  return command(isRunning ? `virsh destroy ${vm}` : start);
}

export function hasSucceeded(action: Action, code: number, stderr: string): boolean {
  return code === 0 || (action.kind === "command" && action.doneDespite?.test(stderr) === true);
}

/** `isDone`: a command has succeeded. */
export function modelAfter(model: Model, action: Action, isDone: boolean): Model {
  if (action.kind === "blip" || action.kind === "blackout") return model;
  if (action.kind === "heal") return { ...model, fault: null };
  if (action.kind !== "command") return { ...model, fault: { kind: action.kind, host: action.host } };
  const holds = model.holds.filter((hold) => hold !== action.ends);
  if (!isDone) return { ...model, holds };
  const entries = Object.entries({ ...model.wanted, ...action.sets });
  const wanted = Object.fromEntries(entries.filter((entry): entry is [string, Wanted] => entry[1] !== null));
  const { stores } = action;
  const memoryMib = { ...model.memoryMib, ...(stores && { [stores.vm]: stores.memoryMib }) };
  return {
    ...model,
    wanted,
    memoryMib,
    holds: action.begins === undefined ? holds : [...holds, action.begins],
  };
}

/** As it is typed in the checkout, with a lab from `quorate-lab up`. */
export function commandLine({ during, ...action }: Action): string {
  if (during !== undefined) return `${commandLine({ kind: "command", ...during })}; ${commandLine(action)}`;
  const lab = "npx quorate-lab";
  switch (action.kind) {
    case "command": {
      const isPlain = /^[\w ./-]+$/.test(action.line);
      const line = isPlain ? action.line : `sh -c '${action.line.replaceAll("'", "'\\''")}'`;
      return `${lab} exec ${action.host} ${line}`;
    }
    case "power-cut":
      return `${lab} kill ${action.host}`;
    case "partition":
      return `${lab} partition ${action.host}`;
    case "blip":
      return `${lab} partition ${action.host}; sleep ${action.ms / 1000}; ${lab} heal`;
    case "blackout":
      return ["kill", "start"]
        .map((verb) => `for n in ${action.hosts.join(" ")}; do ${lab} ${verb} $n; done`)
        .join("; ");
    case "heal":
      return action.fault.kind === "partition" ? `${lab} heal` : `${lab} start ${action.fault.host}`;
  }
}
