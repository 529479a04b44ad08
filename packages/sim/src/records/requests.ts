/** The bus messages about the cluster's records. They have a random stream of their own. */
import type { NodeId } from "@quorate/contracts";
import type { Host } from "../host/host.ts";
import type { LoopProcess } from "../processes/loop-process.ts";

export function carry(from: Host, to: NodeId, arrive: () => void): void {
  const random = from.random("records");
  if (to !== from.id) from.world.routes.carry(from.id, to, arrive, random);
  else if (from.bus.isUp) from.world.after(random.between(100, 900), arrive);
}

/**
 * Sends a request to a config-distributor. `take` is called once, with null after the timeout. Like the real bus, it
 * also gives null at once if the target's server has no such service.
 */
export function request<Service extends { readonly process: LoopProcess }, Answer>(
  from: LoopProcess,
  to: { node: NodeId; find: (node: NodeId) => Service | null; limitMs: number },
  serve: (service: Service, answer: (value: Answer) => void) => void,
  take: (value: Answer | null) => void,
): void {
  const { host } = from;
  const taken = from.asInput(take);
  let isOpen = true;
  const close = (value: Answer | null) => {
    if (!isOpen) return;
    isOpen = false;
    taken(value);
  };
  const arrive = () => {
    const service = to.find(to.node);
    if (service === null) return close(null);
    const { process } = service;
    const reply = (value: Answer) => carry(process.host, host.id, () => close(value));
    const { incarnation } = process;
    process.deliver(() =>
      serve(service, (value) => process.performIfAlive(incarnation, "records-reply", () => reply(value))),
    );
  };
  from.performIfAlive(from.incarnation, "records-request", () => {
    host.world.after(host.clock.realDurationUs(to.limitMs * 1000), () => close(null));
    carry(host, to.node, arrive);
  });
}

/** Calls back after a time on the host's clock, unless the process has died. */
export function afterMs(process: LoopProcess, ms: number, wake: () => void): void {
  const { world, clock } = process.host;
  world.after(clock.realDurationUs(Math.max(1, Math.ceil(ms)) * 1000), process.asInput(wake));
}
