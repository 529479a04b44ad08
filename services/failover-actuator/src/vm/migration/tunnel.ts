import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import {
  type MigrationRelay,
  type NodeId,
  type PlacementName,
  QuorateError,
  RETRY_HINTS,
  vmSubject,
  type VmTunnel,
  VmTunnelSchema,
} from "@quorate/contracts";
import type { Account, Bus, BusSubscription, RequestBody, ServiceContext } from "@quorate/runtime";
import { nextFreePort } from "./ports.ts";
import { type DisksOrder, type Relay, startSourceRelay, startTargetRelay } from "./relay.ts";

/** libvirt's root-only sockets, in the order that its clients use. Beside virtqemud, the second is only a proxy's. */
const LIBVIRT_SOCKETS = ["/run/libvirt/virtqemud-sock", "/run/libvirt/libvirt-sock"];
/** The target starts a process before it answers. */
const REQUEST_TIMEOUT_MS = 10_000;
/** A source that has not used its tunnel by then has given up, or has died. */
const UNUSED_LIMIT_MS = 120_000;
/**
 * The keepalive interval. A lost chunk is detected by the next one's sequence number, so there must always be a next
 * one.
 */
const KEEPALIVE_MS = 2000;
/** How long the tunnel stays open after a cancellation, so that the two libvirts can clean up. */
const CANCEL_GRACE_MS = 3000;

/** A local Unix socket that leads to another host's libvirt. */
export interface Tunnel {
  readonly path: string;
  /** Null if the memory travels unencrypted. */
  readonly relay: Relay | null;
  /** The relay for the disks, if they go along. */
  readonly disksRelay: Relay | null;
  /** The target's port for the memory. */
  readonly port: number;
  close(): Promise<void>;
}

export interface Arrivals {
  /** Whether a master has ordered this host to receive that VM from that node. */
  expects(vm: string, from: NodeId): boolean;
  /** Lets only `user` reach QEMU's port for the disks. Throws QuorateError unless this host has prepared their files. */
  admitDisks(
    vm: string,
    placement: PlacementName,
    to: { address: string; port: number; user: number },
  ): Promise<void>;
}

interface Channel {
  readonly socket: Socket;
  readonly peer: NodeId;
  readonly relays: readonly Relay[];
  readonly timer: NodeJS.Timeout;
  sent: number;
  received: number;
}

/**
 * Tunnels libvirt's control connection for a live migration over the authenticated bus. That avoids opening a libvirt
 * port, which would give root access to any client. A tunnel carries a few kilobytes; the guest's memory goes through a
 * pair of relays, which end with the tunnel.
 */
export class MigrationTunnels {
  readonly #bus: Bus;
  readonly #directory: string;
  readonly #relayUser: Account | undefined;
  readonly #arrivals: Arrivals;
  readonly #libvirtSockets: readonly string[];
  readonly #channels = new Map<string, Channel>();
  /** The ids of the outgoing tunnels, by VM. */
  readonly #leaving = new Map<string, string>();
  readonly #subscriptions: readonly BusSubscription[];

  /** `runDir` holds the sockets and must be visible to this host's libvirt, which a container's /tmp may not be. */
  constructor(
    bus: Bus,
    { runDir, users }: Pick<ServiceContext, "runDir" | "users">,
    arrivals: Arrivals,
    libvirtSockets: readonly string[] = LIBVIRT_SOCKETS,
  ) {
    this.#bus = bus;
    this.#directory = runDir;
    this.#relayUser = users?.relay;
    this.#arrivals = arrivals;
    this.#libvirtSockets = libvirtSockets;
    this.#subscriptions = [
      bus.serve("failover-actuator", "machine-receive", (body) => this.#receive(body)),
      bus.subscribe(vmSubject(bus.clusterName, bus.nodeId, "tunnel"), VmTunnelSchema, (message) =>
        this.#onMessage(message),
      ),
    ];
  }

  /** Throws QuorateError if the node refuses or does not answer. */
  async open(
    vm: string,
    to: NodeId,
    encryption?: MigrationRelay,
    vmNumber?: number,
    disks?: DisksOrder & { placement: PlacementName },
  ): Promise<Tunnel> {
    const id = randomUUID();
    const withdraw = () => this.#send(to, { id, from: this.#bus.nodeId, number: 0, data: null });
    let relay: Relay | null = null;
    let disksRelay: Relay | null = null;
    try {
      const body = { vm, id, from: this.#bus.nodeId, relay: encryption, vmNumber, disks };
      const answer = await this.#bus.request(
        "failover-actuator",
        "machine-receive",
        to,
        body,
        REQUEST_TIMEOUT_MS,
      );
      const port = encryption === undefined ? answer.port : answer.relayPort;
      if (port === undefined) throw noAnswer(to);
      if (encryption !== undefined) relay = await startSourceRelay(encryption, port, this.#relayUser);
      if (disks !== undefined) {
        if (encryption === undefined || answer.disksPort === undefined) throw noAnswer(to);
        disksRelay = await startSourceRelay(encryption, answer.disksPort, this.#relayUser, disks);
      }
      return await this.#listen({ vm, to, id, relay, disksRelay, port }, withdraw);
    } catch (error) {
      relay?.close();
      disksRelay?.close();
      withdraw();
      throw error instanceof QuorateError && error.code === "BUS_UNREACHABLE" ? noAnswer(to) : error;
    }
  }

  async #listen(
    {
      vm,
      to,
      id,
      relay,
      disksRelay,
      port,
    }: { vm: string; to: NodeId; id: string } & Omit<Tunnel, "path" | "close">,
    withdraw: () => void,
  ): Promise<Tunnel> {
    const directory = await mkdtemp(join(this.#directory, "move-"));
    const path = join(directory, "libvirt");
    const relays = [relay, disksRelay].filter((each) => each !== null);
    const server = createServer((socket) => {
      // The target has opened a single connection to its libvirt, so only one client is accepted.
      server.close();
      this.#join(id, socket, to, relays);
    });
    await new Promise<void>((resolve, reject) => server.once("error", reject).listen(path, resolve));
    this.#leaving.set(vm, id);
    return {
      path,
      relay,
      disksRelay,
      port,
      close: async () => {
        for (const each of relays) each.close();
        server.close();
        this.#leaving.delete(vm);
        if (this.#channels.has(id)) this.#end(id);
        else withdraw();
        await rm(directory, { recursive: true, force: true });
      },
    };
  }

  /**
   * Closes the tunnel of a cancelled migration. A libvirt that waits for its peer reacts only to the end of the
   * connection.
   */
  cancel(vm: string): void {
    const id = this.#leaving.get(vm);
    if (id !== undefined) setTimeout(() => this.#end(id), CANCEL_GRACE_MS).unref();
  }

  close(): void {
    for (const subscription of this.#subscriptions) subscription.unsubscribe();
    for (const id of [...this.#channels.keys()]) this.#end(id);
  }

  async #receive(body: RequestBody<"failover-actuator", "machine-receive">) {
    const { vm, id, from } = body;
    if (!this.#arrivals.expects(vm, from)) {
      throw new QuorateError(
        "MACHINE_BUSY",
        `Node ${this.#bus.nodeId} does not expect ${vm} from node ${from}.`,
        `The master must order the move first. ${RETRY_HINTS.sameHost}`,
      );
    }
    const path = this.#libvirtSockets.find((each) => existsSync(each));
    if (path === undefined) {
      const hint = "Check it with `virsh list` on that host: libvirt's daemon must run.";
      throw new QuorateError("HYPERVISOR_DOWN", `Libvirt does not answer on node ${this.#bus.nodeId}.`, hint);
    }
    const relays = await this.#startRelays(body);
    this.#join(id, connect(path), from, relays);
    setTimeout(() => this.#channels.get(id)?.received === 0 && this.#end(id), UNUSED_LIMIT_MS).unref();
    const [memory, disks] = relays;
    return memory === undefined
      ? { port: await nextFreePort() }
      : { relayPort: memory.port, disksPort: disks?.port };
  }

  /** Returns the target's relays for the memory and for the disks, as far as they are wanted. */
  async #startRelays({
    vm,
    relay,
    vmNumber,
    disks,
  }: RequestBody<"failover-actuator", "machine-receive">): Promise<Relay[]> {
    if (relay === undefined) return [];
    const relays = [await startTargetRelay(relay, this.#relayUser, vmNumber)];
    if (disks === undefined) return relays;
    try {
      const started = await startTargetRelay(relay, this.#relayUser, undefined, disks);
      relays.push(started);
      await this.#arrivals.admitDisks(vm, disks.placement, {
        address: relay.loopback,
        port: started.port,
        user: started.user,
      });
      return relays;
    } catch (error) {
      for (const each of relays) each.close();
      throw error;
    }
  }

  #join(id: string, socket: Socket, peer: NodeId, relays: readonly Relay[]): void {
    const pass = (data: string) => {
      const message = { id, from: this.#bus.nodeId, number: channel.sent, data };
      channel.sent += 1;
      if (!this.#send(peer, message)) this.#end(id);
    };
    // No keepalive is sent before the source has sent data, because until then the source has no channel.
    const timer = setInterval(() => channel.sent + channel.received > 0 && pass(""), KEEPALIVE_MS);
    const channel: Channel = { socket, peer, relays, timer, sent: 0, received: 0 };
    this.#channels.set(id, channel);
    socket.on("data", (data) => pass(data.toString("base64")));
    // The error is not reported, because libvirt's own message is more useful.
    socket.on("error", () => this.#end(id));
    socket.on("close", () => this.#end(id));
  }

  #onMessage({ id, from, number, data }: VmTunnel): void {
    const channel = this.#channels.get(id);
    // A keepalive for an unknown channel means that the peer missed the close, or that this process has restarted.
    if (channel === undefined && data === "")
      this.#send(from, { id, from: this.#bus.nodeId, number: 0, data: null });
    if (channel === undefined || channel.peer !== from) return;
    // The bus does not guarantee delivery, and a stream with a gap is useless, so the channel is closed.
    if (data === null || number !== channel.received) return this.#end(id);
    channel.received += 1;
    channel.socket.write(Buffer.from(data, "base64"));
  }

  #end(id: string): void {
    const channel = this.#channels.get(id);
    if (channel === undefined) return;
    this.#channels.delete(id);
    clearInterval(channel.timer);
    for (const relay of channel.relays) relay.close();
    // Data that was already received is still flushed to the socket.
    channel.socket.end(() => channel.socket.destroy());
    this.#send(channel.peer, { id, from: this.#bus.nodeId, number: channel.sent, data: null });
  }

  #send(to: NodeId, message: VmTunnel): boolean {
    return this.#bus.publish(vmSubject(this.#bus.clusterName, to, "tunnel"), VmTunnelSchema, message);
  }
}

function noAnswer(node: NodeId): QuorateError {
  return new QuorateError("MIGRATION_REFUSED", `Node ${node} does not answer.`, "Try again.");
}
