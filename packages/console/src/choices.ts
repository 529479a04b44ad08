/** The actions on offer for a host, a VM, a group or the cluster, and the input that each one needs. */
import type { HostNames } from "@quorate/contracts/host-names";
import type { GroupLine, VmLine, Status } from "@quorate/queries";
import type { Field } from "./field.ts";
import { ruleFields } from "./vm/rule-fields.ts";

export interface Choice {
  title: string;
  /** The fixed parameters that are sent along with the fields. */
  action: Record<string, string>;
  fields: readonly Field[];
}

const options = (...values: string[]) => values.map((value) => ({ value, text: value }));
export const MOVES = [
  { value: "live", text: "live" },
  { value: "restart", text: "by a restart" },
  { value: "live-or-restart", text: "live, or by a restart if that fails" },
];

const prioOf = (prio: number): Field => ({
  name: "prio",
  label: "Priority",
  form: "number",
  first: String(prio),
});

const DEFINE: readonly Choice[] = [
  {
    title: "Paste its XML",
    action: { action: "vm.define" },
    fields: [{ name: "xml", label: "As virsh dumpxml prints it", form: "text", first: "" }],
  },
  {
    title: "Use a VM of libvirt",
    action: { action: "vm.define" },
    fields: [{ name: "vm", label: "Its name there", form: "line", first: "" }],
  },
];

const REBALANCE: Choice = {
  title: "Rebalance",
  action: { action: "rebalance" },
  // Each change runs a command for the plan, so this is not a field to type into.
  fields: [
    { name: "limit", label: "Live migrations at most", form: options("1", "5", "20", "100"), first: "5" },
  ],
};

export const PLACEMENTS = { apart: "on different hosts", together: "on one host" } as const;

/** A field with these values and their texts. It begins with the first. */
function selection(name: string, label: string, texts: Readonly<Record<string, string>>): Field {
  const form = Object.entries(texts).map(([value, text]) => ({ value, text }));
  return { name, label, form, first: form[0]?.value ?? "" };
}

const REBOOT_FIELDS = [
  selection("update", "Update first", { no: "no", yes: "yes, by the host's own script" }),
  selection("if_needed", "Reboot", { no: "in any case", yes: "only if needed" }),
];
const REBOOT_ALL: Choice = {
  title: "Reboot all hosts",
  action: { action: "node.reboot", node: "all" },
  fields: REBOOT_FIELDS,
};
const CANCEL_REBOOT: Choice = {
  title: "Cancel the rolling reboot",
  action: { action: "node.reboot-cancel" },
  fields: [],
};

/**
 * `subject` is `node:4`, `vm:web`, `adopt:4:web`, `version:DIGEST`, a `groupSubject`, `group` for a new one, `cluster`,
 * `define`, `rebalance`, `reboot` or `cancel-reboot`. Returns null if it does not exist.
 */
export function choicesFor(
  subject: string,
  status: Status,
  lines: readonly VmLine[],
  hosts: HostNames,
): { title: string; choices: readonly Choice[] } | null {
  const [kind = "", name = ""] = subject.split(/:(.*)/s);
  if (kind === "cluster") return { title: "Automatic failover", choices: forCluster(status) };
  if (kind === "define") return { title: "Add a VM", choices: DEFINE };
  if (kind === "rebalance") return { title: "Rebalance the hosts", choices: [REBALANCE] };
  if (kind === "reboot") return { title: "Rolling reboot", choices: [REBOOT_ALL] };
  if (kind === "cancel-reboot") return { title: "Rolling reboot", choices: [CANCEL_REBOOT] };
  if (kind === "group")
    return { title: name === "" ? "Add a group" : "Edit a group", choices: forGroup(name) };
  if (kind === "adopt") {
    const [node = "", vm = ""] = name.split(/:(.*)/s);
    const fields = [
      selection("replicate", "Its local disks", { no: "stay on one host", yes: "are replicated" }),
    ];
    return { title: vm, choices: [{ title: "Adopt it", action: { action: "vm.adopt", vm, node }, fields }] };
  }
  if (kind === "version") {
    const choice = {
      title: "Restore this version",
      action: { action: "config.restore", digest: name },
      fields: [selection("force", "If it would undo later commands", { no: "refuse", yes: "undo them too" })],
    };
    return { title: `Configuration ${name.slice(0, 12)}`, choices: [choice] };
  }
  if (kind === "node") {
    const choices = forNode(name, status);
    return choices === null ? null : { title: hosts.inText(`Node ${name}`), choices };
  }
  const line = lines.find(({ vm }) => vm === name);
  return kind !== "vm" || line === undefined
    ? null
    : { title: line.vm, choices: choicesForVm(line, status, hosts) };
}

export function groupSubject({ placement, strict, members }: GroupLine): string {
  return `group:${placement}:${strict ? "strict" : "soft"}:${members.join(", ")}`;
}

function forGroup(name: string): Choice[] {
  const [, placement, strictness, members = ""] = /^(\w+):(\w+):(.*)$/s.exec(name) ?? [];
  const vms: Field = { name: "vms", label: "VMs", form: "line", first: members, example: "db1, db2" };
  const soft = {
    ...selection("soft", "If the rule cannot be met", { no: "a VM stays down", yes: "they run anyway" }),
    first: strictness === "soft" ? "yes" : "no",
  };
  if (placement === undefined) {
    const fields = [vms, selection("placement", "They run", PLACEMENTS), soft];
    return [{ title: "Add it", action: { action: "group.add" }, fields }];
  }
  return [
    { title: "Change it", action: { action: "group.change", placement, from: members }, fields: [vms, soft] },
    { title: "Remove it", action: { action: "group.remove", vms: members }, fields: [] },
  ];
}

function forCluster(status: Status): Choice[] {
  const time: Field = {
    name: "for",
    label: "For",
    form: options("10m", "30m", "1h", "2h", "8h", "1d"),
    first: "30m",
  };
  const disarm = { title: "Switch it off for a limited time", action: { action: "disarm" }, fields: [time] };
  const arm = { title: "Switch it on again", action: { action: "arm" }, fields: [] };
  return status.disarmedUntil === null ? [disarm] : [arm, disarm];
}

function forNode(id: string, status: Status): Choice[] | null {
  const node = status.nodes.find((each) => String(each.id) === id);
  if (node === undefined) return null;
  const time: Field = {
    name: "for",
    label: "For",
    form: options("30m", "2h", "8h", "1d", "7d"),
    first: "2h",
  };
  const drain = {
    title: "Empty it for maintenance",
    action: { action: "node.drain", node: id },
    fields: [time],
  };
  const back = { title: "End its maintenance", action: { action: "node.undrain", node: id }, fields: [] };
  return [
    ...(node.drainedUntil === null ? [] : [back]),
    ...(node.letter === "M"
      ? []
      : [{ title: "Make it master", action: { action: "master.move", node: id }, fields: [] }]),
    ...(node.isMember
      ? [drain, { title: "Reboot it", action: { action: "node.reboot", node: id }, fields: REBOOT_FIELDS }]
      : [{ title: "Confirm that it is off", action: { action: "node.confirm-off", node: id }, fields: [] }]),
    { title: "Change its priority", action: { action: "node.prio", node: id }, fields: [prioOf(node.prio)] },
  ];
}

export function choicesForVm(line: VmLine, status: Status, hosts: HostNames): Choice[] {
  const { vm, node, prio, wanted } = line;
  const targets = status.nodes
    .filter((each) => each.isMember && each.id !== node && each.prio > 0)
    .map(({ id }) => ({ value: String(id), text: hosts.of(id) }));
  const target: Field = { name: "node", label: "To", form: targets, first: targets[0]?.value ?? "" };
  const how: Field = { name: "move", label: "Moved", form: MOVES, first: line.move ?? "live" };
  const runs = wanted === "running";
  return [
    ...(runs && targets.length > 0
      ? [{ title: "Move it", action: { action: "vm.move", vm }, fields: [target] }]
      : []),
    ...(line.replicable === true && line.replication === undefined && targets.length > 0
      ? [{ title: "Replicate its disks", action: { action: "vm.replicate", vm }, fields: [target] }]
      : []),
    // A start clears the count of restarts.
    ...(runs && line.isCrashLoop === true
      ? [{ title: "Try it again", action: { action: "vm.start", vm }, fields: [] }]
      : []),
    ...(runs ? [{ title: "Restart it", action: { action: "vm.restart", vm }, fields: [] }] : []),
    runs
      ? { title: "Shut it down", action: { action: "vm.stop", vm }, fields: [] }
      : { title: "Start it", action: { action: "vm.start", vm }, fields: [] },
    ...(runs && line.stopping !== undefined
      ? [{ title: "Keep it running", action: { action: "vm.start", vm }, fields: [] }]
      : []),
    ...(node === null
      ? []
      : [{ title: "Force it off", action: { action: "vm.stop", vm, force: "yes" }, fields: [] }]),
    ...(runs
      ? [{ title: "Force a restart", action: { action: "vm.restart", vm, force: "yes" }, fields: [] }]
      : []),
    { title: "Change its policy", action: { action: "vm.policy", vm }, fields: [prioOf(prio), how] },
    { title: "Change its rules", action: { action: "vm.policy", vm }, fields: ruleFields(line, hosts) },
    { title: "Stop managing it", action: { action: "vm.forget", vm }, fields: [] },
  ];
}
