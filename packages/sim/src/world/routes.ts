import type { NodeId } from "@quorate/contracts";
import type { Random } from "../random.ts";
import type { Time } from "./timeline.ts";

const CROSS_MIN_US = 500;
const CROSS_MAX_US = 3000;
const SECOND_US = 1_000_000;

export type RoutesDeps = {
  hosts: ReadonlyMap<NodeId, { readonly up: boolean; readonly bus: { readonly isUp: boolean } }>;
  connects(left: NodeId, right: NodeId): boolean;
  random: Random;
};

type Route = {
  connected: boolean;
  served: boolean;
  cutAtUs: number;
  healsAtUs: number;
  /** The most recent period in which the link did not work in both directions. */
  lastBreak: { fromUs: number; toUs: number };
};

/**
 * The TCP routes between the nats-servers. A cut loses the messages in flight. After the cut heals, a route needs
 * seconds to carry messages again (measured: 7 s after 20 s of silence), or about one second if membership resets it.
 */
export class Routes {
  /** Nodes whose route port is blocked. Their heartbeats are not affected. */
  private readonly blocked = new Set<NodeId>();
  private readonly routes = new Map<string, Route>();
  private readonly time: Time;
  private readonly deps: RoutesDeps;

  constructor(time: Time, deps: RoutesDeps) {
    this.time = time;
    this.deps = deps;
  }

  /** Re-evaluates every route. It must be called after the network or a server has changed. */
  refresh(): void {
    const nodes = [...this.deps.hosts.keys()];
    for (const left of nodes) {
      for (const right of nodes) if (left < right) this.refreshRoute(left, right);
    }
  }

  /** Blocks the routes between this node and all others, while heartbeats still pass. */
  block(node: NodeId, forUs: number): void {
    this.blocked.add(node);
    this.refresh();
    this.time.after(forUs, () => {
      this.blocked.delete(node);
      this.refresh();
    });
  }

  carry(from: NodeId, to: NodeId, arrive: () => void, random = this.deps.random): void {
    const crossUs = random.between(CROSS_MIN_US, CROSS_MAX_US);
    if (!this.carries(from, to)) return;
    this.time.after(crossUs, () => {
      if (this.carries(from, to)) arrive();
    });
  }

  /** Membership hears the peer again and resets the sockets of the dead route, which makes it reconnect sooner. */
  breakBetween(left: NodeId, right: NodeId): void {
    const route = this.route(left, right);
    if (!route.connected || !route.served) return;
    const soonUs = this.time.nowUs + this.deps.random.between(SECOND_US / 5, SECOND_US);
    route.healsAtUs = Math.min(route.healsAtUs, soonUs);
  }

  /** The most recent outage between the two nodes, in either direction. Both times are 0 if there has been none. */
  lastBreak(left: NodeId, right: NodeId): { fromUs: number; toUs: number } {
    return this.route(left, right).lastBreak;
  }

  private carries(from: NodeId, to: NodeId): boolean {
    const route = this.route(from, to);
    return route.connected && route.served && this.time.nowUs >= route.healsAtUs;
  }

  private refreshRoute(left: NodeId, right: NodeId): void {
    const { random } = this.deps;
    const { nowUs } = this.time;
    const route = this.route(left, right);
    const connected = this.reaches(left, right);
    const served = this.serves(left) && this.serves(right);
    if (!connected && route.connected) route.cutAtUs = nowUs;
    if (connected && !route.connected) route.lastBreak = { fromUs: route.cutAtUs, toUs: nowUs };
    // A restarted server connects at once, but a socket that was cut for long waits for its next retransmission.
    const isStale = connected && !route.connected && nowUs - route.cutAtUs >= 3 * SECOND_US;
    if ((connected && !route.connected) || (served && !route.served)) {
      const waitUs =
        isStale && route.served
          ? random.between(SECOND_US, 7 * SECOND_US)
          : random.between(SECOND_US / 10, (SECOND_US * 3) / 2);
      route.healsAtUs = nowUs + waitUs;
    }
    route.connected = connected;
    route.served = served;
  }

  private serves(node: NodeId): boolean {
    const host = this.deps.hosts.get(node);
    return host !== undefined && host.up && host.bus.isUp;
  }

  private reaches(left: NodeId, right: NodeId): boolean {
    return !this.blocked.has(left) && !this.blocked.has(right) && this.deps.connects(left, right);
  }

  private route(left: NodeId, right: NodeId): Route {
    const key = left < right ? `${left}-${right}` : `${right}-${left}`;
    let route = this.routes.get(key);
    if (route === undefined) {
      const connected = this.reaches(left, right);
      const lastBreak = { fromUs: 0, toUs: 0 };
      route = { connected, served: false, cutAtUs: 0, healsAtUs: 0, lastBreak };
      this.routes.set(key, route);
    }
    return route;
  }
}
