/** Other programs change running VMs. All hosts have time to learn of a change before a fault follows it. */
import type { NodeId } from "@quorate/contracts";
import type { LiveChange, Schedule } from "../schedule.ts";
import type { Generator } from "./generator.ts";
import { type Round, withFixedRoles } from "./rounds.ts";

function changeCase(
  name: string,
  about: string,
  play: (round: Round) => void,
  vmsConfig: Schedule["vmsConfig"] = {},
): Generator {
  return withFixedRoles({ name: `changes-${name}`, about, setup: { vmsConfig }, play });
}

function change(round: Round, at: number, vm: string, what: LiveChange): void {
  round.at(at, { kind: "vm-change", vm, change: what });
}

function loseHost(round: Round, at: number, host: NodeId, tokens: number): void {
  round.oneOf(
    () => round.isolate(at, host, tokens),
    () => round.powerCut(at, host, tokens),
  );
}

const snapshot = changeCase(
  "snapshot",
  "A VM gets an external snapshot, loses its host and ends. After the merge it loses its host again.",
  (round) => {
    change(round, 1, "vm2", "snapshot");
    loseHost(round, 3, 2, round.between(4, 5));
    round.at(17, { kind: "vm-end", vm: "vm2" });
    change(round, 22, "vm2", "merge");
    loseHost(round, 24, 2, 7);
    round.expectStarts(24, 31, 1, ["vm2"]);
  },
);

const ungatedNic = changeCase(
  "ungated-nic",
  "A VM gets a NIC that no gate holds and that its next start would not have. Its host is then cut off.",
  (round) => {
    change(round, 1, "vm2", "ungated-nic");
    round.isolate(3, 2, round.between(4, 6));
    round.expectStarts(1, 25, 0, ["vm2"]);
  },
);

/** When the borrower gives the disk back, in tokens. */
const RETURN_AT = 24;

/** The data disk leaves vm1, which then ends and must wait for it. */
function lend(round: Round, borrow: (at: number) => void): void {
  change(round, 1, "vm1", "detach-disk");
  borrow(1.5);
  round.at(3, { kind: "vm-end", vm: "vm1" });
  round.expectStarts(3, RETURN_AT + 11, 1, ["vm1"]);
}

function lendToManaged(round: Round): void {
  lend(round, (at) => change(round, at, "vm2", "attach-disk"));
  change(round, RETURN_AT, "vm2", "detach-disk");
}

const unmanagedBorrower = changeCase(
  "unmanaged-borrower",
  "A data disk goes from its VM to an unmanaged one, whose host is then cut off.",
  (round) => {
    lend(round, (at) => round.at(at, { kind: "vm-disk-borrowed", node: 3, forUs: round.us(RETURN_AT - at) }));
    round.isolate(round.between(3, 6), 3, round.between(4, 6));
  },
);

const pinnedBorrower = changeCase(
  "pinned-borrower",
  "A data disk goes from its VM to one that cannot fail over, and that is resumed after its host was cut off.",
  (round) => {
    lendToManaged(round);
    round.isolate(round.between(3, 6), 2, round.between(4, 6));
  },
  { rules: [{ vm: "vm2", hosts: [2] }] },
);

const migratingBorrower = changeCase(
  "migrating-borrower",
  "A data disk goes from its VM to one that is then live-migrated from host to host.",
  (round) => {
    lendToManaged(round);
    for (const [index, to] of [3, 1, 2, 3].entries())
      round.at(5 + 4 * index + round.between(0, 1), { kind: "vm-move", vm: "vm2", to });
  },
);

export const liveChanges: readonly Generator[] = [
  snapshot,
  ungatedNic,
  unmanagedBorrower,
  pinnedBorrower,
  migratingBorrower,
];
