/** Cases in which a start, a shutdown or a mount is in flight when its host is cut off. */
import type { NodeId } from "@quorate/contracts";
import type { StorageKind } from "../schedule.ts";
import { sorted } from "./draw.ts";
import type { Generator } from "./generator.ts";
import { withWait } from "./relocate-after.ts";
import { type Round, VMS, withFixedRoles } from "./rounds.ts";
import { mixedOn } from "./storage.ts";
import { AT, END, gather, storageCase } from "./storage-case.ts";

const KINDS = ["nbd", "nfs", "san"] as const;
/** `relocate_after`, in tokens. Most cases use the short one, so that the round has time for what follows it. */
const WAIT = 4;
const LONG_WAIT = 10;
/** `shutdown_grace`, in tokens. It outlasts the time for which the master waits for a host that is back. */
const GRACE = 20;

function withGrace(base: Generator, tokens: number | null): Generator {
  return {
    ...base,
    generate: (input) => ({
      ...base.generate(input),
      shutdownGraceUs: tokens === null ? null : tokens * input.tokenUs,
    }),
  };
}

/** Each of these has a step in flight on the host from before `AT` until `tokens` after it. */
function holdStart(round: Round, host: NodeId, tokens: number): void {
  round.at(AT - 2, { kind: "start-slow", node: host, forUs: round.us(2 + tokens) });
  round.at(AT - 2, { kind: "vm-end", vm: "vm1" });
}

function holdShutdown(round: Round, host: NodeId, to: NodeId, tokens: number): void {
  round.at(AT - 1, { kind: "shutdown-slow", node: host, forUs: round.us(1 + tokens) });
  round.at(AT - 1, { kind: "vm-move", vm: "vm3", to });
}

function holdMount(round: Round, host: NodeId, from: NodeId, tokens: number): void {
  round.at(5, { kind: "vm-move", vm: "vm1", to: from });
  round.at(AT - 1, { kind: "start-slow", node: host, forUs: round.us(1 + tokens) });
  round.at(AT - 1, { kind: "vm-move", vm: "vm1", to: host });
}

/** Cuts the host off for less than `relocate_after`. All VMs but `busy` must keep their memory. */
function cutBriefly(round: Round, host: NodeId, busy: string | null): void {
  round.isolate(AT, host, round.between(1.2, 3));
  round.expectStarts(
    AT,
    END,
    0,
    VMS.filter((vm) => vm !== busy),
  );
  round.expect(END, round.master, [host]);
}

function slowStart(kind: StorageKind): Generator {
  const base = storageCase(
    kind,
    "slow-start",
    "A host is cut off briefly while a VM starts there; it is readmitted, and its other VMs keep their memory.",
    (round) => {
      const { host } = gather(round);
      // After the shorter time only the closed gate can hold the start. The longer one outlasts the master's wait.
      holdStart(round, host, round.random.pick([1.5, 18]));
      cutBriefly(round, host, "vm1");
      round.expectStarts(AT - 1, END, 1, ["vm1"]);
    },
  );
  return withWait(base, LONG_WAIT, base.name);
}

const nbdResetStart = storageCase(
  "nbd",
  "reset-start",
  "A start ends after its host's readmission, and the reset has paused the guest; it is resumed at once.",
  (round) => {
    const { host } = gather(round);
    const tokens = round.between(10, 15);
    holdStart(round, host, tokens);
    cutBriefly(round, host, "vm1");
    round.expectStarts(AT, AT + tokens + round.toTokens(700_000), 1, ["vm1"]);
  },
);

function slowShutdown(kind: StorageKind): Generator {
  const base = storageCase(
    kind,
    "slow-shutdown",
    "A host is cut off briefly while a guest shuts down there; it is readmitted, and its other VMs keep their memory.",
    (round) => {
      const { host, other } = gather(round);
      // The guest needs only its gate, or finishes after the master's wait, or is killed.
      holdShutdown(round, host, other, round.random.pick([1.5, GRACE - 2, GRACE + 2]));
      cutBriefly(round, host, "vm3");
      round.expectStarts(AT, END, 1, ["vm3"]);
    },
  );
  return withGrace(withWait(base, LONG_WAIT, base.name), GRACE);
}

const ignoredShutdown = storageCase(
  "nbd",
  "ignored-shutdown",
  "A guest that is moved by a restart ignores the requests for a while, and no shutdown_grace is set; it is asked until it shuts down.",
  (round) => {
    const { host, other } = gather(round);
    // The host is back from its fault by then.
    const tokens = round.between(9, 12);
    round.at(AT - 1, { kind: "shutdown-ignored", node: host, forUs: round.us(1 + tokens) });
    round.at(AT - 0.5, { kind: "vm-move", vm: "vm3", to: other });
    const at = AT + round.between(0, 3);
    round.oneOf(
      () => {},
      () => round.isolate(at, host, round.between(1.2, 3)),
      () => round.crash(at, host, "actuator", round.between(0.05, 1)),
    );
    round.expectStarts(AT, AT + tokens, 0, ["vm3"]);
    round.expectStarts(AT + tokens, END, 1, ["vm3"]);
  },
);

const nfsSlowMount = storageCase(
  "nfs",
  "slow-mount",
  "The target of a live migration is cut off briefly during its mount; it is readmitted, and all VMs keep their memory.",
  (round) => {
    const { host, other } = gather(round);
    holdMount(round, host, other, 1.5);
    cutBriefly(round, host, null);
  },
);

function lateReturn(kind: StorageKind): Generator {
  const base = storageCase(
    kind,
    "late-step",
    "A host with a step in flight returns just as relocate_after ends; the step ends before or after its VM starts elsewhere.",
    (round) => {
      const { host, other } = gather(round);
      const tokens = round.between(1, 14);
      round.oneOf(
        () => holdStart(round, host, tokens),
        () => holdShutdown(round, host, other, tokens),
        () => (kind === "nfs" ? holdMount : holdShutdown)(round, host, other, tokens),
      );
      round.isolate(AT, host, WAIT + round.between(-1, 2));
      const at = AT + WAIT + round.between(-1, 4);
      round.oneOf(
        () => {},
        () => round.at(at, { kind: "move", target: other }),
        () => round.crash(at, host, "actuator", 0.05),
        () => round.pause(at, host, "actuator", round.between(0.5, 4)),
        () => round.isolate(at + 2, host, round.between(1, 6)),
      );
      // Writes that the old instances left behind would pass now.
      for (const vm of VMS) round.at(AT + round.between(8, 20), { kind: "vm-move", vm, to: host });
    },
  );
  return withGrace(withWait(base, WAIT, base.name), 12);
}

const slowDestroy = storageCase(
  "nbd",
  "slow-destroy",
  "A host returns after its VMs have started elsewhere, and takes several tokens to destroy their old instances.",
  (round) => {
    const { host } = gather(round);
    const tokens = round.between(5, 7);
    round.isolate(AT, host, tokens);
    round.delay(AT + tokens - 0.1, "kernel-slow", host, 8, 5);
    round.expectStarts(AT, END, 1);
  },
);

const queuedStart = withFixedRoles({
  name: "machines-queued-start",
  about:
    "A VM waits for its turn to start, with an open storage gate. Its host is then stopped while its kernel is slow.",
  setup: { vmsConfig: { startsPerNode: 1, rules: ["vm1", "vm2"].map((vm) => ({ vm, prefer: [2] })) } },
  play(round) {
    round.at(AT - 1, { kind: "start-slow", node: 2, forUs: round.us(4) });
    for (const vm of ["vm1", "vm2"]) {
      round.at(AT - 4, { kind: "vm-command", vm, command: "stop", via: 1 });
      round.at(AT - 1, { kind: "vm-command", vm, command: "start", via: 1 });
    }
    round.delay(AT + 1, "kernel-slow", 2, 3, 0.5);
    round.at(AT + 1, { kind: "drain", node: 2, downUs: round.us(4) });
  },
});

function hungShutdown(kind: StorageKind): Generator {
  const base = storageCase(
    kind,
    "hung-shutdown",
    "A guest that is moved by a restart does not shut down; its host is cut off or its failover-actuator restarts, or neither.",
    (round) => {
      const { host, master, other } = gather(round);
      holdShutdown(round, host, other, round.between(4, 16));
      const at = AT + round.between(0, 8);
      round.oneOf(
        () => {},
        () => round.isolate(at, host, round.between(1, 8)),
        () => round.crash(at, host, "actuator", round.between(0.05, 3)),
        () => round.at(at, { kind: "storage-gone", node: host, forUs: round.us(round.between(1, 8)) }),
      );
      const to = round.random.pick([host, master]);
      round.at(AT + round.between(0, 12), { kind: "vm-move", vm: "vm3", to });
    },
  );
  return withGrace(base, 8);
}

/** Adds slow starts and shutdowns to the random faults, and draws the settings that they are compared with. */
function slowMixed(kinds: readonly StorageKind[], name: string): Generator {
  const base = mixedOn(kinds, name);
  return {
    ...base,
    about: `${base.about} Starts, mounts and shutdowns are slow at times.`,
    generate(input) {
      const { random, tokenUs, faultUs, cluster } = input;
      const schedule = base.generate(input);
      const actions = [...schedule.actions];
      for (let atUs = 2 * tokenUs; atUs < faultUs - 4 * tokenUs; atUs += random.between(0, 3 * tokenUs)) {
        const kind = random.pick(["start-slow", "shutdown-slow"] as const);
        const node = random.pick(cluster.nodes).id;
        actions.push({ atUs, kind, node, forUs: random.between(0, 8 * tokenUs) });
      }
      return {
        ...schedule,
        actions: sorted(actions),
        relocateAfterUs: random.pick([0, 2, WAIT]) * tokenUs,
        shutdownGraceUs: random.pick([1, 3, 6]) * tokenUs,
      };
    },
  };
}

export const slowSteps: readonly Generator[] = [
  ...KINDS.flatMap((kind) => [
    slowStart(kind),
    slowShutdown(kind),
    lateReturn(kind),
    hungShutdown(kind),
    slowMixed([kind], `${kind}-slow-mixed`),
  ]),
  slowMixed(["nfs", "san", "nbd"], "storages-slow-mixed"),
  withWait(nbdResetStart, LONG_WAIT, nbdResetStart.name),
  withGrace(withWait(ignoredShutdown, LONG_WAIT, ignoredShutdown.name), null),
  withWait(nfsSlowMount, LONG_WAIT, nfsSlowMount.name),
  slowDestroy,
  queuedStart,
];
