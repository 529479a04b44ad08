/** A VM that no gate holds. It fails over only when its host is confirmed to be off, or was reset by its watchdog. */
import type { NodeId } from "@quorate/contracts";
import type { WatchdogSetup } from "../schedule.ts";
import type { Generator } from "./generator.ts";
import { inRounds, type Round } from "./rounds.ts";

const VM = "vm1";
/** When the faults begin, in tokens. The VM has been moved to its host by then. */
const AT = 4;

type Play = (round: Round, host: NodeId) => void;

/** `play` gets the VM's host, which is not the master. */
function ungatedCase(name: string, about: string, play: Play, watchdog?: WatchdogSetup): Generator {
  return inRounds({
    name,
    about,
    tokens: 41,
    vms: 1,
    setup: { vmRecords: { [VM]: { gated: false } }, ...(watchdog && { watchdog }) },
    play(round) {
      const [host] = round.assignRoles().others;
      round.at(0.7, { kind: "vm-move", vm: VM, to: host });
      play(round, host);
    },
  });
}

const confirmed = ungatedCase(
  "ungated-confirmed",
  "The VM's host is confirmed to be off. It returns, gets the VM back, and is then cut off.",
  (round, host) => {
    round.powerCut(AT, host, 7);
    round.expectStarts(AT, AT + 7, 1, [VM]);
    round.at(AT + round.between(3, 4), { kind: "confirm-off", node: host });
    round.at(AT + 17, { kind: "vm-move", vm: VM, to: host });
    const tokens = round.between(4, 6);
    round.isolate(AT + 21, host, tokens);
    if (round.random.chance(0.5)) round.pause(AT + 21, host, "all", tokens);
  },
);

/** Cuts the host off until the VM runs elsewhere, which must be within `tokens`. */
function resetAsLateAsPossible(round: Round, host: NodeId, tokens: number): void {
  // The next feed is the last that is decided under the lease.
  round.at(AT - round.between(0.5, 1), { kind: "watchdog-fed-late", node: host });
  round.isolate(AT, host, tokens);
  round.expectStarts(AT, AT + tokens, 1, [VM]);
}

const onTime = ungatedCase(
  "watchdog-on-time",
  "The VM's host is cut off, and its watchdog resets it as late as that can happen.",
  (round, host) => resetAsLateAsPossible(round, host, 25),
  { timeoutUs: 5_000_000, expiries: 1 },
);

const secondExpiry = ungatedCase(
  "watchdog-second-expiry",
  "The VM's host is cut off, and its watchdog resets it only at the second expiry.",
  (round, host) => resetAsLateAsPossible(round, host, 31),
  { timeoutUs: 3_000_000, expiries: 2 },
);

const crashes = ungatedCase(
  "watchdog-crashes",
  "The VM's host is cut off for shorter or longer than its watchdog needs, while its actuator crashes and stalls.",
  (round, host) => {
    round.isolate(AT, host, round.random.chance(0.6) ? 20 : round.between(0.5, 4));
    for (let at = AT; at < AT + 12; at += round.between(0.3, 2.5))
      round.oneOf(
        () => round.crash(at, host, "actuator", 0.05),
        () => round.pause(at, host, "actuator", round.between(0, 5)),
      );
  },
  { timeoutUs: 3_000_000, expiries: 1 },
);

const broken = ungatedCase(
  "watchdog-broken",
  "The watchdog of the VM's host fails. The host has time to notice that, and is then cut off.",
  (round, host) => {
    round.at(AT, { kind: "watchdog-broken", node: host, forUs: round.us(33) });
    round.isolate(AT + round.between(8, 9), host, 24);
  },
  { timeoutUs: 2_000_000, expiries: 1 },
);

export const ungated: readonly Generator[] = [confirmed, onTime, secondExpiry, crashes, broken];
