/** Cases for hosts of a version that does not have the cluster's records (ADR 51). */
import type { Generator } from "./generator.ts";
import { gatherVms } from "./narrow/vms.ts";
import { withWait } from "./relocate-after.ts";
import { inRounds, type Round, SETTLE_TOKENS, VMS } from "./rounds.ts";
import { gather } from "./storage-case.ts";

/** When a host dies, in tokens. All VMs have been moved to it by then. */
const AT = 10;

function versionCase(
  name: string,
  about: string,
  play: (round: Round) => void,
  hasWitness = false,
): Generator {
  const witness = hasWitness ? { hasWitness } : {};
  return inRounds({ name: `versions-${name}`, about, tokens: 40, vms: VMS.length, play, ...witness });
}

const deadHost = versionCase(
  "dead-host",
  "An older host dies. A master that has forgotten its report stores a command, and hands over to a host that has the report and cannot read the records.",
  (round) => {
    const { host, master, other } = gather(round);
    round.at(AT - 3, { kind: "downgrade", node: host, forUs: round.us(18) });
    round.powerCut(AT, host, 16);
    round.crash(AT + 0.05, master, "actuator", 0.1);
    // The pause keeps the next master from reading the command.
    round.pause(AT + 0.45, other, "actuator", 0.4);
    round.at(AT + 0.5, { kind: "vm-command", vm: "vm1", command: "stop", via: master });
    round.crash(AT + 0.75, master, "distributor", 10);
    round.at(AT + 4, { kind: "move", target: other });
  },
);

const returningHost = versionCase(
  "returning-host",
  "A VM of a dead host is stopped, and that host returns with an older version. The master's actuator then starts before its distributor.",
  (round) => {
    const { host, master } = gather(round);
    round.powerCut(AT, host, 3);
    round.at(AT + 0.1, { kind: "vm-command", vm: "vm1", command: "stop", via: master });
    round.at(AT + 1, { kind: "downgrade", node: host, forUs: round.us(20) });
    round.crash(AT + 10, master, "distributor", 6);
    round.crash(AT + 10.1, master, "actuator", 0.1);
  },
);

const olderMajority = versionCase(
  "older-majority",
  "All hosts but the master go back, so that it cannot read the records after a restart. The VMs of a host that dies still start elsewhere.",
  (round) => {
    const { host, master } = gather(round);
    for (const node of round.ids) if (node !== master) round.at(AT - 3, { kind: "downgrade", node });
    round.powerCut(AT, host, 16);
    round.crash(AT + 0.1, master, "distributor", 0.1);
    round.crash(AT + 0.1, master, "actuator", 0.1);
    round.expectStarts(AT, AT + 8, 1);
  },
);

const removedHost = versionCase(
  "removed-host",
  "An older host is cut off and removed, and returns with its paused VMs when the master has died. The next master cannot read the records.",
  (round) => {
    const { host, master, other } = gather(round);
    round.setPrio(AT - 5, other, 1);
    round.setPrio(AT - 4, host, 0);
    round.at(AT - 3, { kind: "downgrade", node: host });
    round.isolate(AT, host, 3);
    round.powerCut(AT + 2.5, master, 24);
    // The dead master may have placed the VMs elsewhere, so they are restarted.
    round.expectStarts(AT, AT + 24, 1);
  },
);

/** The last host to be upgraded is the master. The cluster has records only if it has run the present version before. */
function lastHostDies(hasRecords: boolean): (round: Round) => void {
  return (round) => {
    const host = round.random.pick(round.ids.filter((node) => round.canLead(node)));
    round.at(hasRecords ? AT - 5 : -SETTLE_TOKENS, { kind: "downgrade", node: host });
    gatherVms(round, host);
    round.at(AT - 3, { kind: "move", target: host });
    round.powerCut(AT, host, 16);
    round.expectStarts(AT, AT + 8, 1);
  };
}

const FIRST = "The last older host of a rolling upgrade dies as master. Its VMs start elsewhere.";
const AGAIN = `${FIRST} The cluster has records from an earlier upgrade.`;

export const mixedVersions: readonly Generator[] = [
  deadHost,
  returningHost,
  olderMajority,
  withWait(removedHost, 10, removedHost.name),
  versionCase("upgrade", FIRST, lastHostDies(false)),
  versionCase("upgrade-witness", FIRST, lastHostDies(false), true),
  versionCase("second-upgrade", AGAIN, lastHostDies(true)),
  versionCase("second-upgrade-witness", AGAIN, lastHostDies(true), true),
];
