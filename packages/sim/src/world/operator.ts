import { compareConfigRefs, type NodeId, receivedCode } from "@quorate/contracts";
import type { VmChecker } from "../checkers/vm-checker.ts";
import { configOf, withNode } from "./config.ts";
import type { Node } from "../host/node.ts";
import type { Timeline } from "./timeline.ts";

const RETRY_US = 500_000;
const GIVE_UP_US = 10_000_000;
const POLL_US = 20_000;
/** How long a stopping host waits for its VMs to leave, and how often it polls them. */
const EVACUATION_US = 12_000_000;
const EVACUATION_POLL_US = 250_000;

type OperatedWorld = Timeline & {
  readonly hosts: ReadonlyMap<NodeId, Node>;
  readonly vmChecker: VmChecker | null;
  addHost(id: NodeId, text: string): Node;
};

type HostStop = { downUs: number; keepsVms?: boolean; powersOff?: boolean };

/** Simulates an administrator at the command line, who sends a request to a node, reads the reply and retries. */
export class Operator {
  private readonly world: OperatedWorld;
  private readonly draining = new Set<Node>();

  constructor(world: OperatedWorld) {
    this.world = world;
  }

  /** Simulates `quorate move`. The request goes to every node, and only the master accepts it. */
  move(target: NodeId): void {
    for (const host of this.world.hosts.values())
      host.evaluator.order({ kind: "move", target }, (refusal) =>
        this.world.log(() => `node ${host.id} operator move to ${target}: ${refusal?.code ?? "taken"}`),
      );
  }

  /**
   * Stops a host cleanly, as the supervisor does: it evacuates the VMs, drains the evaluator, takes the actuator down
   * and sends the goodbye heartbeats. The processes restart after `downUs`, or the host boots then.
   */
  drain(host: Node, { downUs, keepsVms = false, powersOff = false }: HostStop): void {
    const { world } = this;
    const { boot } = host;
    const here = () => host.up && host.boot === boot && this.draining.has(host);
    this.draining.add(host);
    const leaveUntilUs = world.nowUs + EVACUATION_US;
    const evacuate = () => {
      if (!here()) return;
      const leftUs = Math.max(0, leaveUntilUs - world.nowUs);
      const departure = host.actuator.leave(leftUs, { keepsLocal: keepsVms, hostStaysUp: !powersOff });
      if (departure?.mayGo !== true && leftUs > 0) return world.after(EVACUATION_POLL_US, evacuate);
      world.countFault(departure?.mayGo === true ? "vm-host-emptied" : "vm-host-cut-short");
      if (departure?.mayGo === true && powersOff) world.vmChecker?.notePoweroff(host);
      drain();
    };
    let drainedUs = 0;
    const drain = () => {
      host.evaluator.order({ kind: "drain" }, () => {});
      drainedUs = world.nowUs + 2 * world.tokenUs;
      world.after(POLL_US, awaitDrained);
    };
    const awaitDrained = () => {
      if (!here()) return;
      if (!host.evaluator.isDrained && host.evaluator.running && world.nowUs < drainedUs)
        return world.after(POLL_US, awaitDrained);
      host.actuator.takeDown();
      awaitTakenDown(world.nowUs + 3_000_000);
    };
    const awaitTakenDown = (untilUs: number) => {
      if (!here()) return;
      if (!host.actuator.isTakenDown && host.actuator.running && world.nowUs < untilUs)
        return world.after(POLL_US, () => awaitTakenDown(untilUs));
      host.membership.goodbye();
      world.after(50_000, () => {
        if (!here()) return;
        this.draining.delete(host);
        if (powersOff) {
          host.powerOff();
          return world.after(downUs, () => host.powerOn());
        }
        for (const process of host.processes) {
          process.kill();
          host.startLater(process.name, downUs);
        }
      });
    };
    if (host.vmKernel === null) drain();
    else evacuate();
  }

  /** Aborts a drain in progress and kills the host's processes. Returns whether there was one. */
  abortDrain(host: Node): boolean {
    if (!this.draining.delete(host)) return false;
    for (const process of host.processes) process.kill();
    return true;
  }

  /**
   * Asks `via` to change its current configuration, and retries until the change is committed or ten seconds have
   * passed.
   */
  change(via: Node, edit: (text: string) => string | null, made: () => void = () => {}): void {
    const { world } = this;
    const untilUs = world.nowUs + GIVE_UP_US;
    const attempt = () => {
      if (world.nowUs >= untilUs || !world.inFaultPhase) return;
      const asked = via.distributor.state?.stored;
      const text = asked === undefined ? null : edit(asked.text);
      if (asked === undefined) return world.after(RETRY_US, attempt);
      if (text === null) return;
      // An earlier attempt may have succeeded and its reply been lost. The change counts only once it is committed, not
      // when it is stored.
      const committed = via.evaluator.state?.committed ?? null;
      if (text === asked.text && committed !== null && compareConfigRefs(committed, asked.ref) === 0)
        return made();
      if (text === asked.text) return world.after(RETRY_US, attempt);
      let answered = false;
      const reason = { code: receivedCode("OPERATOR"), message: "An operator's change." };
      via.distributor.propose({ base: asked.ref, text, reason, forwarded: false }, (result) => {
        answered = true;
        world.log(
          () => `node ${via.id} operator change: ${result.ok ? "made" : `${result.code} ${result.message}`}`,
        );
        if (result.ok) made();
        else world.after(RETRY_US, attempt);
      });
      world.after(7_000_000, () => {
        if (!answered) attempt();
      });
    };
    attempt();
  }

  changeNode(via: Node, id: NodeId, fields: { prio: number } | { votes: number }): void {
    this.change(via, (text) => {
      const node = configOf(text).nodes.find((each) => each.id === id);
      return node === undefined ? null : withNode(text, id, { ...node, ...fields });
    });
  }

  /**
   * Adds the node to the configuration. Then it initialises the host with a revision that lists it, and powers it on.
   */
  addNode(via: Node, id: NodeId, prio: number): void {
    const { world } = this;
    this.change(
      via,
      (text) => withNode(text, id, { id, prio, votes: 1 }),
      () => {
        const naming = [...world.hosts.values()].find((host) =>
          configOf(host.disk.revision.text).nodes.some((node) => node.id === id),
        );
        if (naming !== undefined && !world.hosts.has(id))
          world.addHost(id, naming.disk.revision.text).powerOn();
      },
    );
  }

  removeNode(via: Node, host: Node, offAfterUs?: number): void {
    if (offAfterUs === undefined) host.powerOff();
    else host.inThisBoot(offAfterUs, () => host.powerOff());
    this.change(via, (text) => withNode(text, host.id, null));
  }
}
