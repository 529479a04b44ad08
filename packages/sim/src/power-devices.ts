import type { NodeId } from "@quorate/contracts";
import type { Host } from "./host.ts";
import type { Timeline } from "./timeline.ts";

/** In tokens: from a management board that is quick to one that thinks about it. */
const QUICK = { least: 0.05, most: 0.6 };
/** How long until somebody switches a host on again that its device has switched off, in tokens. */
const OFF = { least: 2, most: 25 };

type PoweredWorld = Timeline & { readonly hosts: ReadonlyMap<NodeId, Host> };

/**
 * The hosts' power devices, on a network of their own. They tell the truth, of some instant between the question and the
 * answer. What was ordered of them is done whatever becomes of whoever ordered it, and may show late.
 */
export class PowerDevices {
  /** Of these hosts the device does not answer. */
  readonly silent = new Set<NodeId>();
  /** In tokens: answers come so much later at most, and orders are carried out so much later than they say. */
  lateUpTo = 0;
  private readonly world: PoweredWorld;

  constructor(world: PoweredWorld) {
    this.world = world;
  }

  /** Null: the device does not answer. */
  ask(from: Host, node: NodeId, answer: (isOff: boolean | null) => void): void {
    this.after(from, QUICK, () => {
      const isOff = this.silent.has(node) ? null : this.world.hosts.get(node)?.up !== true;
      this.after(from, this.late(QUICK.most), () => answer(isOff));
    });
  }

  cut(from: Host, node: NodeId, answer: (isTaken: boolean) => void): void {
    this.after(from, QUICK, () => {
      const isTaken = !this.silent.has(node);
      if (isTaken) this.after(from, this.late(0), () => this.switchOff(node));
      this.after(from, QUICK, () => answer(isTaken));
    });
  }

  private late(usual: number): { least: number; most: number } {
    return { least: 0, most: usual + (this.world.faulty ? this.lateUpTo : 0) };
  }

  private switchOff(node: NodeId): void {
    const { world } = this;
    const host = world.hosts.get(node);
    if (host?.up !== true) return;
    world.struck("power-device");
    world.tell(() => `node ${node} is switched off by its power device`);
    host.powerOff();
    this.after(host, world.faulty ? OFF : QUICK, () => host.powerOn());
  }

  private after(host: Host, { least, most }: { least: number; most: number }, act: () => void): void {
    const { world } = this;
    const tokens = least + host.random("power device").next() * (most - least);
    world.after(Math.round(tokens * world.tokenUs), act);
  }
}
