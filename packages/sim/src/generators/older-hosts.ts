/** Cases for a host of a version that cannot fence VMs on NFS. */
import type { Generator } from "./generator.ts";
import { VMS } from "./rounds.ts";
import { AT, END, expectAllOn, gather, storageCase } from "./storage-case.ts";

const nfsOlderSpare = storageCase(
  "nfs",
  "older-spare",
  "A host is cut off, and one of the others runs an older version; no VM is started there.",
  (round) => {
    const { host, master, other } = gather(round);
    round.at(AT - 3, { kind: "downgrade", node: other });
    round.isolate(AT, host, 8);
    if (round.ids.length === 3) expectAllOn(round, AT + 7, master, AT, 1);
  },
);

const nfsOlderTarget = storageCase(
  "nfs",
  "older-target",
  "The operator moves VMs to a host of an older version; they stay where they are.",
  (round) => {
    const { host, other } = gather(round);
    round.at(AT - 3, { kind: "downgrade", node: other });
    for (const vm of VMS) round.at(AT, { kind: "vm-move", vm, to: other });
    expectAllOn(round, END, host, AT, 0);
  },
);

const nfsOlderOwner = storageCase(
  "nfs",
  "older-owner",
  "A host of an older version is cut off and frozen while its VMs keep writing; they are not started elsewhere.",
  (round) => {
    const { host } = gather(round);
    round.at(AT - 3, { kind: "downgrade", node: host });
    round.isolate(AT, host, 8);
    round.pause(AT, host, "actuator", 8);
  },
);

const nfsUnheardOwner = storageCase(
  "nfs",
  "unheard-owner",
  "All hosts lose power, and the one with the VMs stays off; the others start them without knowing its version.",
  (round) => {
    const { host } = gather(round);
    for (const node of round.ids) round.powerCut(AT, node, node === host ? END - AT : 1);
    round.expectStarts(AT, END - 1, 1);
  },
);

export const olderHosts: readonly Generator[] = [
  nfsOlderSpare,
  nfsOlderTarget,
  nfsOlderOwner,
  nfsUnheardOwner,
];
