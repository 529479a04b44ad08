/** Running domains that are adopted in place, and VMs that their host's own network keeps there (ADR 116). */
import type { NodeId } from "@quorate/contracts";
import type { Generator } from "./generator.ts";
import { inRounds, type Round } from "./rounds.ts";

/** When the domain is started, in tokens. vm1 has been forgotten and shut down by then. */
const AT = 8;

type Play = (round: Round, roles: { vm: string; host: NodeId; master: NodeId }) => void;

/** The domain has the disk of vm1, and either its name or a new one. It runs on any host. */
function adoptionCase(name: string, about: string, play: Play): Generator {
  return inRounds({
    name: `adoption-${name}`,
    about,
    tokens: 41,
    vms: 1,
    once: true,
    play(round) {
      const { master } = round.assignRoles();
      const host = round.random.pick(round.ids);
      const vm = round.random.chance(0.75) ? "vm1" : "vm1-next";
      round.at(2, { kind: "vm-command", vm: "vm1", command: "forget", via: master });
      round.at(AT, { kind: "vm-adopt", vm, node: host });
      play(round, { vm, host, master });
    },
  });
}

const inPlace = adoptionCase(
  "in-place",
  "A running domain is adopted while messages and disks are slow, actuators crash or the master changes. It is never restarted.",
  (round, { vm, host, master }) => {
    const at = AT + round.between(0, 0.8);
    round.oneOf(
      () => round.delay(AT - 1, "disk-slow", host, 0.3, 4),
      () => round.delay(AT - 1, "bus-slow", master, 0.1, 4),
      () => round.crash(at, round.random.pick([host, master]), "actuator", 0.1),
      () => round.at(at, { kind: "move", target: round.random.pick(round.ids) }),
    );
    round.at(AT + 12, { kind: "expect-started", vm, times: 1, withinUs: round.us(13), node: host });
  },
);

const cutOff = adoptionCase(
  "cut-off",
  "The host of an adopted domain is cut off, and may be frozen. The VM starts elsewhere only once that host is confirmed to be off.",
  (round, { vm, host }) => {
    const at = AT + round.between(0.2, 3);
    round.isolate(at, host, 12);
    if (round.random.chance(0.5)) round.pause(at, host, "all", 12);
    round.at(AT + 21, { kind: "expect-started", vm, times: 1, withinUs: round.us(22), node: host });
    round.powerCut(AT + 22, host, 9);
    round.at(AT + 26, { kind: "confirm-off", node: host });
    round.expectStarts(AT + 22, AT + 30.5, 1, [vm]);
  },
);

const ON_NAT = { hostNetworks: ["default"], keepsNetworks: true as const };

const hostNetworks = inRounds({
  name: "host-networks",
  about:
    "Three VMs are on NAT. vm1 stays on its host whatever happens to that, vm2 may leave its network, and vm3 dates from 1.1.0.",
  tokens: 41,
  vms: 3,
  once: true,
  setup: {
    vmRecords: { vm1: ON_NAT, vm2: ON_NAT, vm3: { hostNetworks: ["default"] } },
    vmsConfig: { rules: [{ vm: "vm2", leaveNetwork: true }] },
  },
  play(round) {
    for (const vm of ["vm2", "vm3"]) round.at(0, { kind: "vm-move", vm, to: 1 });
    round.at(6, { kind: "vm-move", vm: "vm1", to: 2 });
    round.oneOf(
      () => round.powerCut(10, 1, 16),
      () => {
        round.isolate(10, 1, 16);
        round.at(10, { kind: "expect-unbroken", vm: "vm1", forUs: round.us(20) });
      },
      () => round.at(10, { kind: "drain", node: 1, downUs: round.us(12) }),
    );
    round.at(25, { kind: "expect-started", vm: "vm3", times: 1, withinUs: round.us(15) });
    round.at(25, { kind: "expect-unbroken", vm: "vm2", forUs: round.us(0.1) });
    round.at(40.5, { kind: "expect-started", vm: "vm1", times: 0, withinUs: 0, node: 1 });
  },
});

export const adoption: readonly Generator[] = [inPlace, cutOff, hostNetworks];
