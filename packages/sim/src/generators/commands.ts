/** An operator who starts, stops, forgets and defines VMs through the cluster's records, amid faults. */
import type { NodeId } from "@quorate/contracts";
import type { FaultAction, VmCommand } from "../schedule.ts";
import { otherNameOf } from "../vm/storage.ts";
import { sorted } from "./draw.ts";
import type { Generator } from "./generator.ts";
import { mixed } from "./mixed.ts";
import { inRounds, type Round, VMS } from "./rounds.ts";
import { gather } from "./storage-case.ts";
import { withVms } from "./vms.ts";
import { mixedWithWitness } from "./witness.ts";

const CALM_TOKENS = 6;
const COMMANDS: readonly VmCommand[] = ["start", "start", "stop", "stop", "forget", "define", "define"];

function withCommands(base: Generator, name: string): Generator {
  return {
    ...base,
    name,
    about: `${base.about}, and that an operator starts, stops, forgets and defines`,
    generate(input) {
      const { random, tokenUs, faultUs, cluster } = input;
      const schedule = base.generate(input);
      const own: FaultAction[] = [];
      for (let atUs = 3 * tokenUs; atUs < faultUs; atUs += Math.round(0.6 * tokenUs * random.next())) {
        const first = random.pick(VMS);
        const vm = random.chance(0.3) ? otherNameOf(first) : first;
        const via = random.pick(cluster.nodes).id;
        own.push({ atUs, kind: "vm-command", vm, command: random.pick(COMMANDS), via });
      }
      // The first records need an answer from every host, which early faults often prevent for the whole run.
      const calmUs = random.chance(0.9) ? CALM_TOKENS * tokenUs : 0;
      const faults = schedule.actions.filter(({ atUs }) => atUs >= calmUs);
      return { ...schedule, actions: sorted([...faults, ...own]) };
    },
  };
}

/** When the faults of a case begin, in tokens. All VMs have been moved to one host by then. */
const AT = 8;

function commandCase(name: string, about: string, play: (round: Round) => void): Generator {
  return inRounds({ name: `commands-${name}`, about, tokens: 40, vms: VMS.length, play });
}

function command(round: Round, at: number, via: NodeId, command: VmCommand, vm: string): void {
  round.at(at, { kind: "vm-command", vm, command, via });
}

const deadOwner = commandCase(
  "dead-owner",
  "VMs are stopped, forgotten and redefined just after their host has died. The master's actuator then starts before its distributor.",
  (round) => {
    const { host, master, other } = gather(round);
    round.powerCut(AT, host, 16);
    command(round, AT + 0.1, master, "stop", "vm1");
    command(round, AT + 0.1, other, "forget", "vm2");
    command(round, AT + 0.1, other, "define", "vm3");
    round.crash(AT + round.between(0.4, 0.6), master, "actuator", 0.1);
    round.crash(AT + 0.4, master, "distributor", 5);
    command(round, AT + 22, host, "start", "vm1");
  },
);

const successor = commandCase(
  "successor",
  "The VMs of a host that is cut off are forgotten, and new ones get their disks or a name. One of the old ones is unprotected.",
  (round) => {
    const { host, master, other } = gather(round);
    round.at(AT - 2, { kind: "vm-protection", vm: "vm1", protected: false });
    round.isolate(AT, host, 9);
    for (const vm of VMS) command(round, AT + 0.1, master, "forget", vm);
    command(round, AT + 3, other, "define", otherNameOf("vm1"));
    command(round, AT + 3.3, master, "define", otherNameOf("vm2"));
    command(round, AT + 3.6, other, "define", "vm3");
  },
);

const rename = commandCase(
  "rename",
  "The VMs of a host that is cut off are stopped, renamed and started under their new names. One of them is unprotected.",
  (round) => {
    const { host, master, other } = gather(round);
    round.at(AT - 2, { kind: "vm-protection", vm: "vm1", protected: false });
    round.isolate(AT, host, 9);
    for (const [index, vm] of VMS.entries()) {
      command(round, AT + 0.1, master, "stop", vm);
      command(round, AT + 3 + 0.3 * index, other, "rename", vm);
      command(round, AT + 4, master, "start", otherNameOf(vm));
    }
  },
);

const race = commandCase(
  "race",
  "Commands for one VM are issued on two hosts at the same moment.",
  (round) => {
    const { master, others } = round.assignRoles();
    for (const [index, vm] of VMS.entries()) {
      command(round, 3 + index, master, "define", vm);
      command(round, 3 + index, others[0], "define", vm);
    }
    command(round, AT, others[1], "stop", "vm1");
  },
);

const newVotes = commandCase(
  "new-votes",
  "A host that has missed commands becomes master, and gets a majority of the votes before it has read the others.",
  (round) => {
    const {
      master,
      others: [heir, other],
    } = round.assignRoles();
    round.crash(AT, heir, "distributor", 2);
    for (const vm of VMS) command(round, AT + 0.5, master, "stop", vm);
    // The heir's requests die with these processes, so it waits for their timeout.
    for (const node of [master, other]) {
      round.pause(AT + 1.5, node, "distributor", 2);
      round.crash(AT + 3.4, node, "distributor", 0.2);
    }
    round.at(AT + 3, { kind: "move", target: heir });
    round.at(AT + round.between(4, 4.5), { kind: "set-votes", node: heir, votes: 3 });
    command(round, AT + 12, other, "start", "vm1");
  },
);

export const commandGenerators: readonly Generator[] = [
  withCommands(withVms(mixed), "commands-mixed"),
  withCommands(withVms(mixedWithWitness), "commands-witness"),
  deadOwner,
  successor,
  rename,
  race,
  newVotes,
];
