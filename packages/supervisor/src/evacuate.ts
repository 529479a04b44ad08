import { setTimeout as delay } from "node:timers/promises";
import { QuorateError } from "@quorate/contracts";
import type { Bus, Logger } from "@quorate/runtime";
import type { NodeRunOptions } from "./preflight.ts";
import { stopLimitMs } from "./stop-limit.ts";
import { doesHostStayUp } from "./stop-request.ts";

const ASK_LIMIT_MS = 2000;
const ASK_AGAIN_MS = 250;
/** How long to wait for an actuator that does not answer, because it may be restarting. */
const UNHEARD_LIMIT_MS = 10_000;
/**
 * The time reserved for the steps after the VMs: the handover (5 s), the managed service (60 s) and the rest (15 s).
 */
const RESERVED_MS = 80_000;

/**
 * Asks for this node's VMs to be moved or shut down before the node stops. The actuator and the master decide how.
 * This function repeats the request and logs the progress until no VM is left, or systemd's stop timeout is near.
 */
export async function evacuate(
  bus: Bus,
  options: NodeRunOptions,
  logger: Logger,
  mostMs = Infinity,
): Promise<void> {
  for (const signal of ["SIGTERM", "SIGINT"] as const)
    process.on(signal, () => logger.info(`${signal}: this node is being stopped already`));
  const limitMs = await stopLimitMs();
  // With a short stop timeout the VMs still get two thirds of it.
  const endMs = performance.now() + Math.min(mostMs, Math.max(limitMs - RESERVED_MS, (limitMs * 2) / 3));
  const lastLogged = new Map<string, string>();
  let hostStaysUp = await doesHostStayUp();
  let heardMs = performance.now();
  for (;;) {
    const leftMs = Math.max(0, Math.round(endMs - performance.now()));
    try {
      const request = { leftMs, keepsLocal: options.keepLocalMachines === true, hostStaysUp };
      const answer = await bus.request(
        "failover-actuator",
        "machine-leave",
        options.nodeId,
        request,
        ASK_LIMIT_MS,
      );
      heardMs = performance.now();
      logProgress(answer, lastLogged, logger);
      if (answer.mayGo) {
        // A poweroff may have begun meanwhile, which the VMs that were to stay would not survive.
        if (!hostStaysUp || (await doesHostStayUp())) return;
        hostStaysUp = false;
        continue;
      }
      if (leftMs === 0) {
        const names = answer.left.map(({ vm }) => vm).join(", ");
        return logger.warn(
          `the time limit of this stop is over: the node stops although ${names || "no VM"} is still here`,
        );
      }
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      if (performance.now() > heardMs + UNHEARD_LIMIT_MS)
        return logger.warn(`the state of the VMs here is not known: ${error.message}`);
    }
    await delay(ASK_AGAIN_MS);
  }
}

interface Progress {
  readonly left: readonly { readonly vm: string; readonly now: string }[];
  readonly waits: string | null;
}

function logProgress({ left, waits }: Progress, lastLogged: Map<string, string>, logger: Logger): void {
  const lines = left.map(({ vm, now }) => [vm, now] as const);
  const gone = [...lastLogged.keys()].filter(
    (vm) => vm !== "this node" && !left.some((each) => each.vm === vm),
  );
  lines.push(...gone.map((vm) => [vm, "has left this host"] as const));
  if (waits !== null) lines.push(["this node", waits]);
  for (const [vm, now] of lines) {
    if (lastLogged.get(vm) === now) continue;
    lastLogged.set(vm, now);
    logger.info(`${vm}: ${now}`);
  }
}
