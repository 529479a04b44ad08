/** VMs that end on a host whose state disk is full, so that it cannot store their release (ADR 108). */
import { sorted } from "./draw.ts";
import type { Generator } from "./generator.ts";
import { type Round, VMS } from "./rounds.ts";
import { AT, END, gather, storageCase } from "./storage-case.ts";
import { mixedOn } from "./storage.ts";

/** By then the VMs run again, and the disk is still full. */
const RESTARTED = 30;

function fullDiskCase(name: string, about: string, play: (round: Round) => void): Generator {
  return storageCase("nbd", `full-disk-${name}`, about, play);
}

const crash = (["nbd", "nfs", "san"] as const).map((kind) =>
  storageCase(
    kind,
    "full-disk-crash",
    "VMs crash on a host whose disk is full; others start them.",
    (round) => {
      const { host, other } = gather(round);
      round.diskFull(AT, host, END - AT);
      // Writes that the storage has not taken yet must not arrive after the next start.
      if (round.random.chance(0.5))
        round.at(AT + 1.8, { kind: "storage-gone", node: host, forUs: round.us(round.between(0.3, 2)) });
      for (const vm of VMS) round.at(AT + 2, { kind: "vm-end", vm });
      if (round.random.chance(0.3)) round.at(AT + round.between(2, 4), { kind: "move", target: other });
      round.expectStarts(AT, RESTARTED, 1);
    },
  ),
);

const stopAndStart = fullDiskCase(
  "stop-start",
  "VMs are stopped and started while their host's disk is full; others start them.",
  (round) => {
    const { host, master } = gather(round);
    round.diskFull(AT, host, END - AT);
    if (round.random.chance(0.5)) round.at(AT + 1, { kind: "vm-end", vm: "vm1" });
    for (const vm of VMS) {
      round.at(AT + 1, { kind: "vm-command", vm, command: "stop", via: master });
      round.at(AT + round.between(7, 9), { kind: "vm-command", vm, command: "start", via: master });
    }
    round.expectStarts(AT + 6, RESTARTED, 1);
  },
);

const lateClaim = fullDiskCase(
  "claim",
  "A host's disk fills up between the crash of its VMs and their restart there; others start them.",
  (round) => {
    const { host } = gather(round);
    for (const vm of VMS) round.at(AT, { kind: "vm-end", vm });
    // The host stores the release after about 500 ms, and the next claim as much later.
    round.diskFull(AT + round.toTokens(round.between(0, 1_000_000)), host, END - AT - 1);
    round.expectStarts(AT, RESTARTED, 1);
  },
);

const anyStorage = mixedOn(["nfs", "san", "nbd"], "full-disks-mixed");

const mixed: Generator = {
  ...anyStorage,
  about: "Random faults, and hosts whose disks are full while VMs crash or are stopped and started.",
  generate(input) {
    const { random, tokenUs, faultUs, cluster } = input;
    const schedule = anyStorage.generate(input);
    const actions = [...schedule.actions];
    for (let atUs = 5 * tokenUs; atUs < faultUs - 9 * tokenUs; atUs += random.between(4, 12) * tokenUs) {
      const [node, via] = [random.pick(cluster.nodes).id, random.pick(cluster.nodes).id];
      const soon = () => atUs + random.between(0, 3 * tokenUs);
      actions.push({ atUs, kind: "disk-full", node, forUs: random.between(tokenUs, 9 * tokenUs) });
      for (const vm of VMS) {
        actions.push({ atUs: soon(), kind: "vm-end", vm, node });
        if (random.chance(0.3))
          actions.push({
            atUs: soon(),
            kind: "vm-command",
            vm,
            via,
            command: random.pick(["stop", "start"]),
          });
      }
      if (random.chance(0.3))
        actions.push({ atUs: soon(), kind: "crash", node, process: "actuator", downUs: tokenUs / 10 });
    }
    return { ...schedule, actions: sorted(actions) };
  },
};

export const fullDiskCases: readonly Generator[] = [...crash, stopAndStart, lateClaim];
export const fullDisks: readonly Generator[] = [...fullDiskCases, mixed];
