/** Short cases for the guards of unmanaged domains, holds, releases, edits, rolling reboots and shutdowns. */
import type { NodeId } from "@quorate/contracts";
import type { ToolAction, VmCommand } from "../schedule.ts";
import type { Generator } from "./generator.ts";
import { inRounds, type Round, VMS } from "./rounds.ts";
import { gather } from "./storage-case.ts";

/** All VMs have been moved to one host by then. */
const AT = 6;

function following(name: string, about: string, play: (round: Round) => void): Generator {
  const base = inRounds({ name, about, tokens: 41, vms: VMS.length, play });
  return { ...base, generate: (input) => ({ ...base.generate(input), libvirtTools: "follow" }) };
}

function tool(round: Round, at: number, action: ToolAction, vm: string): void {
  round.at(at, { kind: "vm-tool", vm, action });
}

function command(round: Round, at: number, via: NodeId, command: VmCommand, vm: string): void {
  round.at(at, { kind: "vm-command", vm, command, via });
}

const unmanaged = following(
  "tools-unmanaged",
  "Another program live-migrates its own domain. Released VMs are started again, and their host is stopped.",
  (round) => {
    const { host } = gather(round);
    tool(round, 0, "start", "plain1");
    for (let at = 1; at < 12; at += 2) tool(round, at, "migrate", "plain1");
    for (const [index, vm] of VMS.entries()) round.at(AT + index, { kind: "vm-release", vm });
    tool(round, AT + 5, "destroy", "vm1");
    tool(round, AT + 5.01, "start", "vm1");
    round.at(AT + 6, { kind: "vm-protection", vm: "vm2", protected: true });
    round.isolate(AT + 9, host, 3);
    round.at(AT + 11.5, { kind: "expect-started", vm: "vm2", times: 0, withinUs: round.us(10) });
    round.at(AT + 18, { kind: "drain", node: host, downUs: round.us(1) });
  },
);

const takenNames = following(
  "tools-taken-names",
  "Unmanaged domains on one host have the VMs' names. A VM is sent there, that host is cut off, and the VMs' host fails.",
  (round) => {
    const { host, master, other } = gather(round);
    const node = round.random.pick([master, other]);
    for (const vm of VMS) round.at(AT + 4, { kind: "vm-name-taken", vm, node });
    round.at(AT + 6, { kind: "vm-move", vm: "vm1", to: node });
    round.isolate(AT + 9, node, 3);
    round.expectStarts(AT + 4, AT + 18, 0);
    round.powerCut(AT + 19, host, 14);
    round.expectStarts(AT + 19, AT + 32, 1);
  },
);

const holds = following(
  "tools-holds",
  "Disks are held while their guest still shuts down, and a VM is started just after its hold has ended. Another is started during its shutdown, just before its host's failover-actuator crashes.",
  (round) => {
    const { host, master, other } = gather(round);
    round.at(AT, { kind: "shutdown-slow", node: host, forUs: round.us(0.8) });
    for (const vm of VMS) {
      command(round, AT, master, "stop", vm);
      command(round, AT + 0.2, vm === "vm1" ? host : other, "hold", vm);
    }
    round.at(AT + 5, { kind: "stall", node: other, forUs: round.us(0.5) });
    command(round, AT + 5.1, master, "end-hold", "vm2");
    command(round, AT + 5.2, master, "start", "vm2");
    command(round, AT + 9, master, "stop", "vm2");
    round.isolate(AT + 11, host, 0.5);
    command(round, AT + 11.05, master, "start", "vm2");
    command(round, AT + 11.1, master, "stop", "vm2");
    command(round, AT + 11.15, other, "hold", "vm2");
    command(round, AT + 16, master, "end-hold", "vm3");
    command(round, AT + 17, master, "start", "vm3");
    round.at(AT + 22, { kind: "shutdown-slow", node: host, forUs: round.us(0.8) });
    command(round, AT + 22, master, "stop", "vm3");
    command(round, AT + 22.3, master, "start", "vm3");
    round.crash(AT + round.between(22.35, 22.5), host, "actuator", 0.05);
  },
);

const edits = following(
  "tools-edits",
  "A tool makes edits in a row, also without a quorum. Later ones collide with a command and with a failover.",
  (round) => {
    const { host, master } = gather(round);
    for (let at = AT; at < AT + 4; at += round.between(0.05, 0.4))
      tool(round, at, round.random.pick(["edit", "add-device"] as const), "vm1");
    round.crash(AT + 7, master, "distributor", 2);
    tool(round, AT + 7, "edit", "vm2");
    round.at(AT + 13, { kind: "expect-edits-stored" });
    tool(round, AT + 14, "edit", "vm1");
    command(round, AT + 14, master, "define", "vm1");
    tool(round, AT + 14, "bad-edit", "vm2");
    tool(round, AT + 14, "save", "vm3");
    tool(round, AT + 18, "edit", "vm1");
    round.powerCut(AT + 18, host, 5);
    command(round, AT + 20, master, "start", "vm3");
    for (const vm of VMS) {
      round.at(AT + 29, { kind: "vm-release", vm });
      tool(round, AT + round.between(29.35, 29.4), "edit", vm);
    }
  },
);

const rollingReboot = following(
  "maintenance-reboot",
  "All hosts are rebooted in turn, and no VM that can be live-migrated is interrupted.",
  (round) => {
    round.at(0, { kind: "rolling-reboot", via: round.random.pick(round.ids) });
    round.expectStarts(0, 40, 0, ["vm1", "vm2"]);
    if (round.ids.length === 3) round.at(40, { kind: "expect-taken-down", hosts: 3 });
  },
);

const interruptedReboot = following(
  "maintenance-interrupted",
  "A host loses its power during a rolling reboot, which stops. Then the cluster is shut down and switched on again.",
  (round) => {
    const { master, others } = round.assignRoles();
    round.at(2, { kind: "rolling-reboot", via: master });
    // The third poll, from 600 ms on, may order the reboot. Its host obeys before anybody can know of a later power cut.
    round.powerCut(2 + round.toTokens(round.between(500_000, 600_000)), Math.max(...others), 8);
    round.at(20, { kind: "expect-taken-down", hosts: 0 });
    for (const node of round.ids) round.at(21, { kind: "shutdown-slow", node, forUs: round.us(1) });
    round.at(21, { kind: "cluster-shutdown", via: master, downUs: round.us(2) });
    round.at(40, { kind: "expect-taken-down", hosts: round.ids.length });
    round.expectStarts(21, 40, 1);
  },
);

export const toolGenerators: readonly Generator[] = [
  unmanaged,
  takenNames,
  holds,
  edits,
  rollingReboot,
  interruptedReboot,
];
