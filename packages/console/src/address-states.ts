/** What this host knows of the cluster addresses and their routes. Only the master can see whether it has them. */
import type { HostNames } from "@quorate/contracts/host-names";
import type { Status } from "@quorate/queries";
import { hostFirst } from "./format.ts";
import type { Tone } from "./mark.tsx";

interface State {
  tone: Tone;
  text: string;
}

const ROUTE_STATES = {
  present: { tone: "good", text: "in place" },
  absent: { tone: "bad", text: "missing" },
  unknown: { tone: "unknown", text: "unknown whether in place" },
} as const;

export function addressState({ leader, node, clusterIp, degraded }: Status, hosts: HostNames): State {
  if (leader === null) return { tone: "unknown", text: "No master is known." };
  const master = hostFirst(hosts.of(leader));
  if (leader !== node.id) {
    return degraded.some(({ code }) => code === "MASTER_UNABLE")
      ? { tone: "bad", text: `${master} is master, but cannot serve clients.` }
      : { tone: "unknown", text: `${master} is master. Its console shows what is in place.` };
  }
  const { state, gate } = clusterIp;
  if (state === "present" && gate === "open") return { tone: "good", text: `Held by ${hosts.of(leader)}.` };
  return state === "absent" || gate === "shut"
    ? { tone: "bad", text: `Not held by the master, ${hosts.of(leader)}.` }
    : { tone: "unknown", text: `${master} is master, but does not report what is in place.` };
}

/** Returns null on other hosts than the master, where a route is rightly absent. */
export function routeState({ leader, node }: Status, state: keyof typeof ROUTE_STATES): State | null {
  return leader === node.id ? ROUTE_STATES[state] : null;
}
