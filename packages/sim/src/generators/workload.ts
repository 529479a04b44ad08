/** What every default seed adds to its generator's faults: VMs, and what administrators and other programs do to them. */
import type { FaultAction, FaultKind, Schedule, StorageKind, ToolAction, VmCommand } from "../schedule.ts";
import { LOCAL_DISK } from "../vm/initial-records.ts";
import { otherNameOf } from "../vm/storage.ts";
import { drawLengthUs, ids, sorted } from "./draw.ts";
import type { Generator, GeneratorInput } from "./generator.ts";
import { SETTLE_TOKENS, VMS } from "./rounds.ts";

/** A start may hang for 60 s, and a quarantine lasts up to 64 tokens. */
const OVERTIME_US = 70_000_000;
const PLAIN = ["plain1", "plain2"];
const STORAGES: readonly StorageKind[][] = [["nbd"], ["nfs"], ["nfs", "san", "nbd"]];
const ENDS: readonly ToolAction[] = ["shutdown", "destroy", "save"];

export function withWorkload(base: Generator): Generator {
  return {
    ...base,
    generate(input) {
      const { random, tokenUs, faultUs } = input;
      const schedule = base.generate(input);
      // A reboot changes the master, and VMs delay a readmission, so the generator's predictions no longer hold.
      const faults = schedule.actions.filter(({ kind }) => kind !== "expect");
      // The unprotected VM of a removed node would correctly wait for an operator who confirms that the node is off.
      const mayRelease = !faults.some(({ kind }) => kind === "remove-node");
      // A witness may be set back only while a host that has heard it since keeps running (protocol.md, hole 7).
      const own = faults.some(({ kind }) => kind === "set-back") ? [] : maintenance(input);
      const everyUs = tokenUs * random.pick([1, 2, 4]);
      for (let fromUs = SETTLE_TOKENS * tokenUs; fromUs < faultUs; fromUs += random.between(1, 2 * everyUs)) {
        let atUs = fromUs;
        for (const action of random.pick(sequences(input))) {
          if (mayRelease || action.kind !== "vm-release") own.push({ ...action, atUs });
          atUs += drawLengthUs(random, tokenUs);
        }
      }
      const drawn: Schedule = {
        ...schedule,
        machines: VMS.length,
        libvirtTools: random.chance(0.85) ? "follow" : "ignore",
        overtimeUs: OVERTIME_US,
        storageKinds: random.pick(STORAGES),
        relocateAfterUs: random.pick([0, 2 * tokenUs, 5 * tokenUs]),
        actions: sorted([...faults, ...own, ...renames(input), ...restarts(input)]),
      };
      // So would a VM with a local disk there.
      return mayRelease && random.chance(0.4) ? withLocalDisks(drawn, input) : drawn;
    },
  };
}

/** Some VMs begin with a local disk, definitions add and remove one, and moves take it along. Half of the orderly stops are poweroffs. */
function withLocalDisks(schedule: Schedule, { random }: GeneratorInput): Schedule {
  const local = VMS.filter(() => random.chance(0.6));
  const actions = schedule.actions.map((action): FaultAction => {
    if (action.kind === "drain" && random.chance(0.5)) return { ...action, powersOff: true };
    const isDefinition = action.kind === "vm-command" && action.command === "define";
    return isDefinition && random.chance(0.5) ? { ...action, command: "define-local" } : action;
  });
  return {
    ...schedule,
    vmRecords: Object.fromEntries(local.map((vm) => [vm, LOCAL_DISK])),
    actions: actions.map((action) => (action.kind === "vm-move" ? { ...action, withDisks: true } : action)),
  };
}

/** Each sequence ends with a running VM if nothing interferes, so that most VMs run for most of the time. */
function sequences(input: GeneratorInput): FaultKind[][] {
  const { random, tokenUs } = input;
  const [vm, plain, node] = [random.pick(VMS), random.pick(PLAIN), random.pick(ids(input))];
  const forUs = drawLengthUs(random, 2 * tokenUs);
  const end = random.pick(ENDS);
  const tool = (action: ToolAction, name = vm): FaultKind => ({ kind: "vm-tool", vm: name, action });
  const command = (what: VmCommand, name = vm): FaultKind => ({
    kind: "vm-command",
    vm: name,
    command: what,
    via: node,
  });
  const move: FaultKind = { kind: "vm-move", vm, to: node };
  const release: FaultKind = { kind: "vm-release", vm };
  return [
    [move],
    [move, command("stop"), command("start")],
    [{ kind: "vm-end", vm }],
    [{ kind: "vm-pause", vm, forUs }],
    [{ kind: "storage-gone", node, forUs }],
    [command("define"), command("end-hold"), command("start")],
    [command("forget"), command("define", random.chance(0.2) ? otherNameOf(vm) : vm)],
    [command("stop"), command("hold"), tool("start"), command("end-hold"), command("start")],
    [release, move, { ...release, isUndo: true }],
    [release, tool(end), tool("start"), tool("destroy"), command("define")],
    [tool(end), tool("start")],
    [tool(end), command("start")],
    [tool("revert")],
    [tool("edit"), tool("add-device"), tool("edit")],
    [tool("add-device"), move, tool("edit")],
    [tool(random.pick(["edit", "bad-edit", "undefine"] as const)), command("define"), tool("edit")],
    [tool("save"), command("start"), tool("shutdown"), tool("start")],
    [tool("start", plain), tool("migrate", plain), tool("migrate", plain)],
    [tool("revert", plain), { kind: "vm-pause", vm: plain, forUs }, tool(end, plain)],
  ];
}

/** In a quarter of the runs, a VM is stopped, renamed and started. If its stop is late, the rename is refused. */
function renames(input: GeneratorInput): FaultAction[] {
  const { random, tokenUs, faultUs } = input;
  if (!random.chance(0.25)) return [];
  const vm = random.pick(VMS);
  const steps = [
    ["stop", vm],
    ["rename", vm],
    ["rename", vm],
    ["start", otherNameOf(vm)],
    ["start", vm],
  ] as const;
  let atUs = random.between(SETTLE_TOKENS * tokenUs, faultUs);
  return steps.map(([command, name]) => {
    atUs += drawLengthUs(random, tokenUs);
    return { atUs, kind: "vm-command", vm: name, command, via: random.pick(ids(input)) };
  });
}

/** In a quarter of the runs, each VM is restarted once. */
function restarts({ random, tokenUs, faultUs }: GeneratorInput): FaultAction[] {
  if (!random.chance(0.25)) return [];
  return VMS.map((vm) => ({
    atUs: random.between(SETTLE_TOKENS * tokenUs, faultUs),
    kind: "vm-restart",
    vm,
    repeatsAfterUs: [drawLengthUs(random, tokenUs), drawLengthUs(random, 4 * tokenUs)],
  }));
}

/** Half of the runs have none. A command is repeated, because faults often make the cluster refuse it. */
function maintenance(input: GeneratorInput): FaultAction[] {
  const { random, tokenUs, faultUs } = input;
  const when = () => ({ atUs: random.between(3 * tokenUs, faultUs), via: random.pick(ids(input)) });
  const reboot = (): FaultAction => ({ ...when(), kind: "rolling-reboot" });
  const reboots = [{ ...reboot(), atUs: SETTLE_TOKENS * tokenUs }, reboot(), reboot()];
  const cancel: FaultAction = { ...when(), kind: "rolling-reboot", isCancel: true };
  const shutdown: FaultAction = {
    ...when(),
    kind: "cluster-shutdown",
    downUs: drawLengthUs(random, tokenUs),
  };
  return random.chance(0.5)
    ? []
    : random.pick([reboots, [...reboots, cancel], [...reboots, shutdown], [shutdown]]);
}
