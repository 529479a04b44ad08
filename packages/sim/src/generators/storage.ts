/** Cases for VMs on NFS and on a SAN. */
import type { StorageKind } from "../schedule.ts";
import { sorted } from "./draw.ts";
import type { Generator } from "./generator.ts";
import { gatherVms, narrowVms } from "./narrow/vms.ts";
import { relocateAfter, withWait } from "./relocate-after.ts";
import { VMS } from "./rounds.ts";
import { AT, END, expectAllOn, gather, on, storageCase } from "./storage-case.ts";
import { vmGenerators } from "./vms.ts";

/** Adds SCSI commands that are held up, and keys that are lost. */
function withArrayFaults(base: Generator): Generator {
  return {
    ...base,
    generate(input) {
      const { random, tokenUs, faultUs, cluster } = input;
      const schedule = base.generate(input);
      const actions = [...schedule.actions];
      for (let atUs = 3 * tokenUs; atUs < faultUs - 4 * tokenUs; atUs += random.between(0, 8 * tokenUs)) {
        const node = random.pick(cluster.nodes).id;
        if (random.chance(0.3)) actions.push({ atUs, kind: "key-lost", node });
        else actions.push({ atUs, kind: "array-slow", node, forUs: random.between(0, 4 * tokenUs) });
      }
      return { ...schedule, actions: sorted(actions) };
    },
  };
}

const NARROW = ["heir", "away-and-back", "paused", "late-orders", "hidden", "migrating", "blip", "overtaken"];
const narrow = [...narrowVms, ...relocateAfter].filter(({ name }) =>
  NARROW.includes(name.replace("machines-", "")),
);

/** Lets each seed draw one of the cases that were written for NBD. */
function anyOf(kind: StorageKind, bases: readonly Generator[]): Generator {
  const name = `${kind}-cases`;
  const about = "One of the narrow cases for VMs, drawn by the seed.";
  return on(
    [kind],
    { name, about, weight: 0, generate: (input) => input.random.pick(bases).generate(input) },
    name,
  );
}

export function mixedOn(kinds: readonly StorageKind[], name: string): Generator {
  const about =
    "Random faults, or faults near a network cut, with VMs that move, end and lose their storage.";
  const base: Generator = {
    name,
    about,
    weight: 0,
    generate: (input) => input.random.pick(vmGenerators).generate(input),
  };
  return on(kinds, kinds.includes("san") ? withArrayFaults(base) : base, name);
}

function returning(kind: StorageKind): Generator {
  return storageCase(
    kind,
    "return",
    "A host is cut off and frozen until its VMs run elsewhere; without a reboot, it then runs them again.",
    (round) => {
      const { host } = gather(round);
      expectAllOn(round, AT - 0.1, host, AT - 1, 0);
      round.isolate(AT, host, 6);
      if (round.random.chance(0.5)) round.pause(AT, host, "actuator", 6);
      for (const at of [26, 29]) for (const vm of VMS) round.at(at, { kind: "vm-move", vm, to: host });
      expectAllOn(round, END, host, END - 1, 0);
    },
  );
}

function lostQuorum(kind: StorageKind): Generator {
  const base = storageCase(
    kind,
    "no-quorum",
    "All hosts lose each other, perhaps while VMs migrate; the VMs keep their memory, and no host is preempted.",
    (round) => {
      const { host, other } = gather(round);
      // The silent storage keeps the migration from completing before the quorum is lost.
      round.at(AT - 0.1, { kind: "vm-move", vm: "vm1", to: other });
      round.at(AT - 0.05, { kind: "storage-gone", node: host, forUs: round.us(1.5) });
      for (const node of round.ids) round.isolate(AT, node, 8);
      round.expectStarts(AT, END, 0);
      for (const node of round.ids)
        round.at(END, { kind: "expect-spared", node, withinUs: round.us(END - AT) });
    },
  );
  return withWait(base, 10, base.name);
}

const nfsCrash = storageCase(
  "nfs",
  "crash",
  "VMs end with writes queued, while the failover-actuator is down or its commands are slow; they start again.",
  (round) => {
    const { host } = gather(round);
    for (const at of [AT, AT + 9, AT + 18]) {
      const node = at === AT ? host : round.random.pick(round.ids);
      round.at(at - 0.2, { kind: "storage-gone", node, forUs: round.us(round.between(0.3, 2)) });
      round.oneOf(
        () => round.crash(at - 0.01, node, "actuator", round.between(0.02, 0.3)),
        () => round.isolate(at - 1, node, round.between(1, 2)),
      );
      if (round.random.chance(0.5)) round.delay(at, "kernel-slow", node, round.between(0.02, 1), 2);
      for (const vm of VMS) round.at(at, { kind: "vm-end", vm });
    }
  },
);

const nfsUnheardOwner = storageCase(
  "nfs",
  "unheard-owner",
  "All hosts lose power, and the one with the VMs stays off; the others start them without having heard from it.",
  (round) => {
    const { host } = gather(round);
    for (const node of round.ids) round.powerCut(AT, node, node === host ? END - AT : 1);
    round.expectStarts(AT, END - 1, 1);
  },
);

const nfsBlockedMigration = storageCase(
  "nfs",
  "blocked-migration",
  "A host is cut off while its migration waits for the storage; it returns after the VM has started elsewhere, or before.",
  (round) => {
    const { host, other } = gather(round);
    round.at(AT - 0.6, { kind: "storage-gone", node: host, forUs: round.us(2) });
    round.at(AT - 0.6, { kind: "vm-move", vm: "vm1", to: other });
    const isBlip = round.random.chance(0.5);
    round.isolate(AT, host, isBlip ? 4 : 13);
    round.expectStarts(AT, END, isBlip ? 0 : 1);
    round.expect(END, round.master, [host]);
  },
);

const sanWaits = storageCase(
  "san",
  "bystander",
  "The master is away for less than relocate_after, and a VM on another host must be restarted; nobody is preempted.",
  (round) => {
    const { master, others } = round.assignRoles();
    gatherVms(round, master);
    round.at(5, { kind: "vm-move", vm: "vm2", to: others[0] });
    round.isolate(AT, master, 7);
    round.at(AT + 3, { kind: "vm-end", vm: "vm2" });
    round.at(END, { kind: "expect-spared", node: master, withinUs: round.us(END - AT) });
  },
);

const sanUnprotected = storageCase(
  "san",
  "unprotected",
  "A host with one unprotected VM is cut off; it is not preempted for its other VMs.",
  (round) => {
    const { host } = gather(round);
    round.at(6, { kind: "vm-protection", vm: "vm1", protected: false });
    round.isolate(AT, host, 8);
    round.at(END, { kind: "expect-spared", node: host, withinUs: round.us(END - AT) });
  },
);

const sanLateRegistration = storageCase(
  "san",
  "late-registration",
  "A host has lost its key, and its registration is held up until it has been fenced and its VMs run elsewhere.",
  (round) => {
    const { host } = gather(round);
    const at = AT + round.between(0, 5);
    if (round.random.chance(0.5))
      round.at(at - 0.5, { kind: "vm-pause", vm: "vm1", forUs: round.us(round.between(4, 9)) });
    round.at(at, { kind: "key-lost", node: host });
    round.at(at + round.between(0, 0.2), { kind: "array-slow", node: host, forUs: round.us(5) });
    round.isolate(at + 0.3, host, 9);
    round.pause(at + 0.3, host, "actuator", 9);
  },
);

const sanLateWriter = storageCase(
  "san",
  "late-writer",
  "A host's registration is held up until its VMs run elsewhere. Its guests write nothing meanwhile, and then write again.",
  (round) => {
    const { host } = gather(round);
    // By then the periodic registration has begun.
    const lostAt = AT + 1 + round.toTokens(5_000_000);
    for (const vm of VMS) round.at(AT - 1, { kind: "vm-idle", vm, forUs: round.us(lostAt + 9 - AT) });
    // A short outage pauses the VMs, so that the registration after it is allowed.
    if (round.random.chance(0.5)) round.isolate(AT - 0.5, host, 2);
    round.at(AT, { kind: "array-slow", node: host, forUs: round.us(lostAt + 7 - AT) });
    round.at(AT, { kind: "key-lost", node: host });
    round.isolate(lostAt, host, 10);
    round.pause(lostAt, host, "actuator", 10);
  },
);

const sanLateFence = storageCase(
  "san",
  "late-fence",
  "The preempt of a frozen host is held up, while the master changes, an actuator restarts or that host returns.",
  (round) => {
    const { host, master, other } = gather(round);
    const awayTokens = round.between(2, 8);
    round.at(AT - 0.5, { kind: "vm-pause", vm: "vm1", forUs: round.us(round.between(1, 12)) });
    round.isolate(AT, host, awayTokens);
    round.pause(AT, host, "actuator", awayTokens);
    for (const node of [master, other])
      round.at(AT + 1, { kind: "array-slow", node, forUs: round.us(round.between(0, 6)) });
    const at = AT + round.between(1, 4);
    round.oneOf(
      () => round.at(at, { kind: "move", target: other }),
      () => round.crash(at, round.random.pick([master, other]), "actuator", 0.05),
      () => {},
    );
  },
);

const sanReadmitted = storageCase(
  "san",
  "readmitted",
  "A host is readmitted just as its VM, which a backup has paused, is placed elsewhere; it hears nothing more of the master.",
  (round) => {
    const { host, master, other } = gather(round);
    // No other host reaches the storage at first, so the VMs stay with their host until about its readmission.
    const backAt = AT + 3;
    const placedAt = backAt + round.between(0.95, 1.15);
    round.at(AT - 0.5, { kind: "vm-pause", vm: "vm1", forUs: round.us(14) });
    for (const node of [master, other]) {
      round.at(AT, { kind: "storage-gone", node, forUs: round.us(placedAt - AT), refuses: true });
      round.at(backAt + 0.5, { kind: "array-slow", node, forUs: round.us(1) });
    }
    round.isolate(AT, host, backAt - AT);
    // The master's failover-actuator hears of the readmission late, and the host has a lease by then.
    round.delay(backAt + 1, "bus-slow", master, 0.6, 0.3);
    round.pause(backAt + round.between(1.2, 1.4), host, "actuator", 14);
  },
);

const sanIdleGuest = storageCase(
  "san",
  "idle-guest",
  "A host loses its key while one of its guests writes nothing; all of its VMs resume with their memory.",
  (round) => {
    const { host } = gather(round);
    round.at(AT - 1, { kind: "vm-idle", vm: "vm1", forUs: round.us(END - AT) });
    round.at(AT, { kind: "key-lost", node: host });
    expectAllOn(round, AT + round.toTokens(3_000_000), host, AT, 0);
  },
);

/** These run only when named, so that they do not change which generator a seed draws. */
export const storageGenerators: readonly Generator[] = [
  mixedOn(["nfs"], "nfs-mixed"),
  mixedOn(["san"], "san-mixed"),
  mixedOn(["nfs", "san", "nbd"], "storages-mixed"),
  anyOf("nfs", narrow),
  anyOf("san", narrow),
  ...(["nfs", "san"] as const).flatMap((kind) => [returning(kind), lostQuorum(kind)]),
  nfsCrash,
  nfsUnheardOwner,
  withWait(nfsBlockedMigration, 10, nfsBlockedMigration.name),
  withWait(sanWaits, 10, sanWaits.name),
  sanUnprotected,
  sanLateRegistration,
  withWait(sanLateWriter, 4, sanLateWriter.name),
  sanLateFence,
  sanReadmitted,
  sanIdleGuest,
];
