import { STORAGE_TIMEOUT_US } from "../../vm/actor.ts";
import type { Generator } from "../generator.ts";
import { inRounds, type Round, VMS, withFixedRoles } from "../rounds.ts";

/** Moves all VMs to one node, so that the rest of the round knows their owner. */
export function gatherVms(round: Round, node: number): void {
  for (const vm of VMS) round.at(0.7, { kind: "vm-move", vm, to: node });
}

/** Moves the VMs back to a node some time after its return, in two attempts. */
function moveBack(round: Round, node: number): void {
  for (const at of [10, 12])
    for (const vm of VMS) round.at(at + round.between(0, 1), { kind: "vm-move", vm, to: node });
}

function protect(round: Round, at: number, isProtected: boolean): void {
  for (const vm of VMS) round.at(at, { kind: "vm-protection", vm, protected: isProtected });
}

/**
 * Outage lengths as multiples of the storage timeout. SHORT ends before the timeout; LONG leaves time for the VM to
 * start elsewhere and be reported.
 */
const [SHORT, LONG] = [0.7, 1.8];

/** Cases that test the narrow margins of the rules for VMs. */
export const narrowVms: readonly Generator[] = [
  inRounds({
    name: "machines-heir",
    about:
      "A node is removed and its VMs run at the master; the master goes, and the removed one, who knows of none of it, follows.",
    tokens: 20,
    vms: VMS.length,
    play(round) {
      const { master, others } = round.assignRoles();
      const [removed, voter] = others;
      gatherVms(round, removed);
      const cutAt = 4;
      round.cut(cutAt, removed, "both", [master], 10);
      // The voter's actuator is down until the next master is elected, so the voter is not a candidate and has received
      // no VM reports.
      const goneAt = cutAt + round.between(4, 5);
      round.crash(goneAt - 1.3, voter, "actuator", 4);
      round.isolate(goneAt, master, 5);
    },
  }),
  inRounds({
    name: "machines-unknown-successor",
    about:
      "The VMs of a removed node are restarted on the master, which dies. No other host has had a report of that.",
    tokens: 41,
    vms: VMS.length,
    play(round) {
      const { master, others } = round.assignRoles();
      const [removed, voter] = others;
      gatherVms(round, removed);
      const tokens = round.between(4, 5);
      round.isolate(8, removed, tokens);
      round.at(8, { kind: "routes-down", node: voter, forUs: round.us(tokens) });
      round.powerCut(8 + tokens - 0.01, master, 18);
    },
  }),
  withFixedRoles({
    name: "machines-unheard-withdrawal",
    about:
      "A host reports that it cannot store a VM's claim, misses the withdrawal of the order, and starts the VM after all.",
    setup: { vmsConfig: { rules: [{ vm: "vm2", prefer: [2] }] } },
    play(round) {
      round.at(1, { kind: "vm-command", vm: "vm2", command: "stop", via: 1 });
      // The host gets the order late, so that its report of the full disk waits in the queue of the stalled master.
      round.pause(4, 2, "actuator", 0.4);
      round.at(4, { kind: "vm-command", vm: "vm2", command: "start", via: 1 });
      round.at(4.3, { kind: "stall", node: 1, forUs: round.us(0.6) });
      round.diskFull(4.3, 2, round.between(0.3, 0.5));
      round.at(round.between(4.5, 4.6), { kind: "routes-down", node: 2, forUs: round.us(6) });
    },
  }),
  inRounds({
    name: "machines-away-and-back",
    about: "A node and its VMs are away until they run elsewhere; then the VMs are moved back to it.",
    tokens: 15,
    vms: VMS.length,
    play(round) {
      const [node] = round.assignRoles().others;
      const process = round.random.pick(["actuator", "all", "all"] as const);
      gatherVms(round, node);
      const awayTokens = round.between(2.5, 3.5);
      round.isolate(4, node, awayTokens);
      if (round.random.chance(0.7)) round.pause(4 + round.between(-0.3, 0.5), node, process, awayTokens);
      moveBack(round, node);
    },
  }),
  inRounds({
    name: "machines-paused",
    about:
      "A backup pauses the VMs of a node, which is away until they run elsewhere; they are resumed meanwhile, and moved back.",
    tokens: 15,
    vms: VMS.length,
    play(round) {
      const [node] = round.assignRoles().others;
      gatherVms(round, node);
      const awayTokens = round.between(2.5, 3.5);
      for (const vm of VMS)
        round.at(3.9 - round.between(0, 0.3), {
          kind: "vm-pause",
          vm,
          forUs: round.us(round.between(0.5, 4)),
        });
      round.isolate(4, node, awayTokens);
      round.pause(4, node, "actuator", awayTokens);
      moveBack(round, node);
    },
  }),
  inRounds({
    name: "machines-late-orders",
    about: "A master stops with an order for a VM on its lips; another has given the VM away meanwhile.",
    tokens: 14,
    vms: VMS.length,
    play(round) {
      const { master } = round.assignRoles();
      const stopAt = 2;
      const forTokens = round.between(4.5, 5.5);
      round.trap(
        stopAt - 0.02,
        master,
        "actuator",
        { effect: "vm-statement", side: "before", skip: round.random.between(0, 3) },
        "pause",
        forTokens,
      );
      for (const vm of VMS) round.at(stopAt - round.between(0.02, 0.6), { kind: "vm-end", vm });
      round.isolate(stopAt + round.between(0, 0.1), master, 2.5);
    },
  }),
  inRounds({
    name: "machines-hidden",
    about:
      "A node that runs VMs is not heard by the master while others still grant it, and the master changes.",
    tokens: 11,
    vms: VMS.length,
    play(round) {
      const { master, others } = round.assignRoles();
      const [node, voter] = others;
      gatherVms(round, node);
      round.cut(4, node, round.random.pick(["out", "both"]), [master], round.between(0.3, 3));
      round.oneOf(
        () => round.at(4 + round.between(0, 0.4), { kind: "move", target: voter }),
        () => round.crash(4 + round.between(0, 0.8), master, "actuator", 0.05),
        () => {
          round.at(4, { kind: "bus-loss", node, downUs: round.us(2) });
          round.at(4.1, { kind: "move", target: voter });
        },
        () => {},
      );
    },
  }),
  inRounds({
    name: "machines-migrating",
    about: "The master changes and operators cancel while VMs migrate live; in some rounds a node fails too.",
    tokens: 16,
    vms: VMS.length,
    play(round) {
      const { random } = round;
      const { others } = round.assignRoles();
      const moveAt = 6;
      const soon = () => moveAt + round.between(0, round.toTokens(1_200_000));
      for (const vm of VMS) {
        const cancel = random.chance(0.3) ? { cancelAfterUs: random.between(0, 1_200_000) } : {};
        round.at(moveAt, { kind: "vm-move", vm, to: random.pick(round.ids), ...cancel });
      }
      for (const target of others.slice(0, random.between(1, 2))) round.at(soon(), { kind: "move", target });
      const node = random.pick(round.ids);
      round.oneOf(
        () => {},
        () => round.crash(soon(), node, "actuator", 0.05),
        () => round.isolate(soon(), node, round.between(0.3, 3)),
        () => round.pause(soon(), node, "actuator", round.between(0.3, 3)),
      );
    },
  }),
  inRounds({
    name: "machines-storage-away",
    about:
      "The storage is gone for the host that has the VMs, shortly, for long or again and again; or for all; or for new connections.",
    tokens: 28,
    vms: VMS.length,
    play(round) {
      const node = round.random.pick(round.ids);
      const timeoutTokens = round.toTokens(STORAGE_TIMEOUT_US);
      const kind = round.random.pick(["short", "long", "flapping", "all", "refuses"] as const);
      const tokens = timeoutTokens * (kind === "short" ? round.between(0.1, SHORT) : LONG);
      gatherVms(round, node);
      const goneAt = 7;
      round.at(goneAt, {
        kind: "storage-gone",
        node: kind === "all" ? "all" : node,
        forUs: round.us(tokens),
        ...(kind === "refuses" ? { refuses: true } : {}),
      });
      if (kind === "flapping")
        for (const later of [1, 1.5])
          round.at(goneAt + tokens + later, { kind: "storage-gone", node, forUs: round.us(0.3) });
      const moved = kind === "long" || kind === "flapping";
      // The first check comes before the storage returns, because a VM must not wait for that while another host has
      // storage.
      const seenAt = moved ? goneAt + tokens - 0.1 : goneAt + tokens + 2;
      for (const at of [seenAt, goneAt + tokens + 3]) round.expectStarts(goneAt, at, moved ? 1 : 0);
    },
  }),
  inRounds({
    name: "machines-new-image",
    about:
      "A node is stopped only to come back, as for a new image, while no other host reaches the storage of its VMs; they do again while it is away.",
    tokens: 40,
    vms: VMS.length,
    play(round) {
      const { master, others } = round.assignRoles();
      const [node, ...rest] = others;
      gatherVms(round, node);
      const stopAt = 6;
      for (const other of [master, ...rest])
        round.at(stopAt - 0.5, { kind: "storage-gone", node: other, forUs: round.us(round.between(8, 14)) });
      const downTokens = round.between(2, 12);
      round.at(stopAt, { kind: "drain", node, downUs: round.us(downTokens), keepsVms: true });
      round.expectStarts(stopAt - 1, 36, 0);
    },
  }),
  inRounds({
    name: "machines-unprotected",
    about:
      "The VMs are left unprotected; then Quorate is stopped on some hosts or on all, or loses its quorum, and they run on.",
    tokens: 40,
    vms: VMS.length,
    play(round) {
      const [node] = round.assignRoles().others;
      gatherVms(round, node);
      protect(round, 5, false);
      const stopAt = 8;
      for (const each of round.ids) {
        if (each !== node && round.random.chance(0.5)) continue;
        const at = stopAt + round.between(0, 4);
        const forTokens = round.between(4, 12);
        const kind = round.random.pick(["drain", "drain", "cut", "crash"] as const);
        if (kind === "drain") round.at(at, { kind: "drain", node: each, downUs: round.us(forTokens) });
        else if (kind === "cut") round.isolate(at, each, forTokens);
        else round.crash(at, each, "actuator", forTokens);
      }
      for (const vm of VMS) {
        round.at(35, { kind: "vm-protection", vm, protected: true });
        for (let at = stopAt; at < 40; at += 1)
          round.at(at, { kind: "expect-started", vm, times: 0, withinUs: round.us(at - 5) });
      }
    },
  }),
  inRounds({
    name: "machines-unprotected-unheard",
    about:
      "VMs are left unprotected, or protected again, just when their node is cut off; who leads next has heard nothing of it from that node.",
    tokens: 24,
    vms: VMS.length,
    play(round) {
      const { master, others } = round.assignRoles();
      const [slave, nextMaster] = others;
      const kind = round.random.pick(["nobody-hears", "heir-does-not-hear", "protected-again"] as const);
      const node = kind === "nobody-hears" ? master : slave;
      const cutAt = 8;
      gatherVms(round, node);
      if (kind === "nobody-hears") for (const other of others) round.crash(cutAt - 2, other, "actuator", 2.2);
      if (kind === "heir-does-not-hear") round.cut(cutAt - 2, node, "both", [nextMaster], 11);
      // The mark is then not committed. Otherwise the next master learns of it only from the cluster's records.
      if (kind !== "protected-again" && round.random.chance(0.5))
        round.crash(cutAt - 2, master, "distributor", 4);
      const unprotectAt = kind === "protected-again" ? 4 : cutAt - round.between(0, 1.6);
      protect(round, unprotectAt, false);
      if (kind === "protected-again") {
        const protectAt = cutAt + round.between(-0.3, 0.1);
        if (round.random.chance(0.5)) round.delay(protectAt - 0.3, "kernel-slow", node, 1, 2);
        protect(round, protectAt, true);
      }
      round.isolate(cutAt, node, 9);
      if (round.random.chance(0.6)) round.pause(cutAt, node, "all", 9);
      if (node !== master) round.at(cutAt + 1.5, { kind: "move", target: nextMaster });
      protect(round, 21, true);
    },
  }),
  inRounds({
    name: "machines-protected-while-fenced",
    about:
      "Unprotected VMs are protected again on a host that was fenced long ago, and whose reports still reach the master.",
    tokens: 20,
    vms: VMS.length,
    play(round) {
      const [host] = round.assignRoles().others;
      gatherVms(round, host);
      protect(round, 5, false);
      round.crash(7, host, "evaluator", 8);
      for (const vm of VMS) round.at(round.between(11, 13), { kind: "vm-protection", vm, protected: true });
    },
  }),
];
