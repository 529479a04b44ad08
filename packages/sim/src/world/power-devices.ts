import type { NodeId } from "@quorate/contracts";
import type { Host } from "../host/host.ts";
import type { Timeline } from "./timeline.ts";

/** The response time of a BMC, in tokens. */
const QUICK = { min: 0.05, max: 0.6 };
/** How long a host stays off after its power device has switched it off, in tokens. */
const OFF = { min: 2, max: 25 };

type PoweredWorld = Timeline & { readonly hosts: ReadonlyMap<NodeId, Host> };

/**
 * The hosts' power devices, which have their own network. A reported state was true at some instant between the request
 * and the reply. An accepted command is executed even if its sender dies, but may take effect late.
 */
export class PowerDevices {
  /** The hosts whose device does not respond. */
  readonly silent = new Set<NodeId>();
  /** The maximum extra delay of a reply, and the maximum delay before an accepted command takes effect, in tokens. */
  lateUpTo = 0;
  private readonly world: PoweredWorld;

  constructor(world: PoweredWorld) {
    this.world = world;
  }

  /** Asks whether `node` is off. The answer is null if its device does not respond. */
  ask(from: Host, node: NodeId, answer: (isOff: boolean | null) => void): void {
    this.after(from, QUICK, () => {
      const isOff = this.silent.has(node) ? null : this.world.hosts.get(node)?.up !== true;
      this.after(from, this.late(QUICK.max), () => answer(isOff));
    });
  }

  cut(from: Host, node: NodeId, answer: (isTaken: boolean) => void): void {
    this.after(from, QUICK, () => {
      const isTaken = !this.silent.has(node);
      if (isTaken) this.after(from, this.late(0), () => this.switchOff(node));
      this.after(from, QUICK, () => answer(isTaken));
    });
  }

  private late(usual: number): { min: number; max: number } {
    return { min: 0, max: usual + (this.world.inFaultPhase ? this.lateUpTo : 0) };
  }

  private switchOff(node: NodeId): void {
    const { world } = this;
    const host = world.hosts.get(node);
    if (host?.up !== true) return;
    world.countFault("power-device");
    world.log(() => `node ${node} is switched off by its power device`);
    host.powerOff();
    this.after(host, world.inFaultPhase ? OFF : QUICK, () => host.powerOn());
  }

  private after(host: Host, { min, max }: { min: number; max: number }, act: () => void): void {
    const { world } = this;
    const tokens = min + host.random("power device").next() * (max - min);
    world.after(Math.round(tokens * world.tokenUs), act);
  }
}
