/** Faults of whole hosts and of Quorate's processes: power cuts, freezes, kills and an unavailable bus. */
import { setTimeout as sleep } from "node:timers/promises";
import { type HostProcess, isHypervisor, isManagedService } from "../../processes.ts";
import { NODE_PROCESSES } from "../../status.ts";
import { type FaultDraft, onBoth, onMaster } from "../fault-builders.ts";
import { CHAOS_TOKEN_MS, type Fault, type Target } from "../fault.ts";
import type { Injection } from "../injection.ts";

/** Clients must notice nothing: the cluster address is never silent for 100 ms. */
export const NO_OUTAGE: Target = { value: "lost_ms", limit: 0 };
/** The limit is one token. A guest that is paused, restarted or cut off from its disk is silent for longer. */
export const GUESTS_KEEP_RUNNING: Target = { value: "guest_silence_ms", limit: CHAOS_TOKEN_MS };
export const GUESTS_KEEP_MEMORY: Target = { value: "guest_restarts", limit: 0 };
/** Mastership must pass by a handover. Waiting for a lease to expire would exceed this limit. */
export const HANDED_OVER: Target = { value: "vip_gap_ms", limit: CHAOS_TOKEN_MS / 2 };
/** A thawed node must not answer for the address before it has learned the new term. */
const NO_STALE_ANSWER: Target = { value: "stale_answers", limit: 0 };

const REST_MS = 3000;

const powerCut: FaultDraft = {
  title: "power cut",
  samplesPerLab: 4,
  expectedCause: { asked: "other", kind: /^(peer-silent|peer-removed|host-went-down): / },
  inject: async (injection) => {
    injection.began(await injection.lab.kill(injection.node));
    await sleep(REST_MS);
    await injection.lab.start(injection.node);
  },
};

const spareNothing = (): boolean => false;

/** True for processes that are not Quorate's and would keep running if all of Quorate stalled. */
export function isNotOurs(process: HostProcess): boolean {
  return isManagedService(process) || isHypervisor(process);
}

function freeze(title: string, durationMs: number, spared = isNotOurs): FaultDraft {
  return {
    title,
    samplesPerLab: 4,
    targets: [NO_STALE_ANSWER],
    expectedCause: { asked: "struck", kind: /^processes-frozen: / },
    inject: async (injection) => {
      const { lab, node } = injection;
      await lab.freeze(node, spared);
      injection.values["freezing_ms"] = Date.now() - injection.fromMs;
      await injection.waitUntilElapsed(durationMs);
      await lab.thaw(node);
      injection.ended();
      injection.askedMs = injection.toMs;
      injection.values["frozen_ms"] = injection.toMs - injection.fromMs;
    },
  };
}

/** A freeze of up to half a token, which must have no effect. */
function shortFreeze(title: string, durationMs: number, spared = isNotOurs): FaultDraft {
  return {
    ...freeze(title, durationMs, spared),
    samplesPerLab: 10,
    group: "freeze-short",
    allows: "nothing",
    targets: [NO_STALE_ANSWER, NO_OUTAGE, GUESTS_KEEP_RUNNING],
  };
}

function kill(name: string): FaultDraft {
  return {
    title: `kill -9 of ${name}`,
    samplesPerLab: 60,
    group: "kill",
    // A killed process restarts at once, and any effect of its absence appears within two tokens.
    targets: [NO_OUTAGE, GUESTS_KEEP_RUNNING],
    expectedCause: { asked: "struck", kind: new RegExp(`^(process-killed|supervisor_restarted): .*${name}`) },
    inject: (injection) => injection.lab.signalNamed(injection.node, name, "SIGKILL"),
  };
}

const killAll: FaultDraft = {
  title: "kill -9 of all our processes at once",
  samplesPerLab: 4,
  targets: [NO_STALE_ANSWER],
  expectedCause: { asked: "struck", kind: /^process-killed: / },
  inject: (injection) => injection.lab.killAll(injection.node, isNotOurs),
};

const BUS_AWAY_MS = 5000;

/** Keeps the bus down by bind-mounting /bin/false over nats-server, on this host only. */
async function keepBusAway(injection: Injection): Promise<void> {
  const path = (await injection.shell("command -v nats-server")).stdout.trim();
  await injection.shell(`mount --bind /bin/false ${path}`);
  try {
    injection.began();
    await injection.lab.signalNamed(injection.node, "nats-server", "SIGKILL");
    await sleep(BUS_AWAY_MS);
  } finally {
    await injection.shell(`umount ${path}`);
  }
}

const busAway: FaultDraft = {
  title: "nats-server killed and kept away for 5 s",
  samplesPerLab: 4,
  expectedCause: { asked: "struck", kind: /^(process-killed|bus-away): / },
  inject: keepBusAway,
};

export const HOST_FAULTS: readonly Fault[] = [
  ...onBoth("power-cut", powerCut),
  ...onBoth("freeze-400ms", shortFreeze("our processes stopped for 0.4 s", 400)),
  ...onBoth("freeze-500ms", shortFreeze("our processes stopped for 0.5 s", 500)),
  onMaster("freeze-service-500ms", shortFreeze("all stopped for 0.5 s, service too", 500, spareNothing)),
  ...onBoth("freeze-2s", freeze("our processes stopped for 2 s", 2000)),
  onMaster("freeze-service-2s", freeze("all stopped for 2 s, service too", 2000, spareNothing)),
  ...onBoth("freeze-10s", freeze("our processes stopped for 10 s", 10_000)),
  onMaster("freeze-service-10s", freeze("all stopped for 10 s, service too", 10_000, spareNothing)),
  ...NODE_PROCESSES.flatMap((name) => onBoth(`kill-${name}`, kill(name), "nothing")),
  ...onBoth("kill-all", killAll),
  ...onBoth("nats-away", busAway),
];
