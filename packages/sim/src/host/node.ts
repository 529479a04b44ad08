import type { NodeId } from "@quorate/contracts";
import { firstRevision } from "../world/config.ts";
import { Host, type HostWorld } from "./host.ts";
import type { Subscribers } from "./local-bus.ts";
import type { Datagram } from "../world/network.ts";
import type { Process } from "./process.ts";
import { ActuatorProcess } from "../processes/actuator-process.ts";
import type { StepWorld } from "../processes/actuator-steps.ts";
import { DistributorProcess } from "../processes/distributor-process.ts";
import { EvaluatorProcess } from "../processes/evaluator-process.ts";
import { MembershipProcess } from "../processes/membership-process.ts";
import { WitnessProcess } from "../processes/witness-process.ts";
import { PROCESS_NAMES, type ProcessName } from "../schedule.ts";
import type { RecordsDeps } from "../records/service.ts";
import type { HypervisorWorld } from "../vm/hypervisor.ts";

type NodeWorld = HostWorld &
  Omit<HypervisorWorld, "hosts"> &
  StepWorld & {
    readonly hosts: ReadonlyMap<NodeId, Node>;
  };

/** A host with Quorate installed. It runs either the four services or the witness. */
export class Node extends Host {
  readonly membership: MembershipProcess;
  readonly evaluator: EvaluatorProcess;
  readonly actuator: ActuatorProcess;
  readonly distributor: DistributorProcess;
  /** Set on the witness's computer only. There it replaces the four services, which are never started. */
  readonly witness: WitnessProcess | null;
  private readonly bootIds: string[] = [];
  protected readonly subscribers: Subscribers = {
    ballot: [["membership", (message) => this.membership.onVoterState(message)]],
    heard: [["evaluator", (message) => this.evaluator.heard(message)]],
    "heard-short": [["evaluator", (message) => this.evaluator.heardShort(message)]],
    peers: [
      ["evaluator", (message) => this.evaluator.peers(message)],
      ["distributor", (message) => this.distributor.peers(message)],
    ],
    grant: [["actuator", (message) => this.actuator.grant(message)]],
    quorum: [["distributor", (message) => this.distributor.quorum(message)]],
    report: [["evaluator", (message) => this.evaluator.report(message)]],
    stored: [["evaluator", (message) => this.evaluator.stored(message)]],
    config: [
      ["membership", (message) => this.membership.configure(message)],
      ["actuator", (message) => this.actuator.configure(message)],
    ],
  };

  /** Creates a node in the state that `quorate init` leaves, with `text` as its configuration. */
  constructor(world: NodeWorld, id: NodeId, text: string) {
    super(world, id, firstRevision(text));
    const { checker, commandChecker, network } = world;
    this.membership = new MembershipProcess(this, network, (message) =>
      this.actuator.onPeers(message, () => this.membership.withdraw()),
    );
    this.evaluator = new EvaluatorProcess(this, checker, (message) => this.actuator.onQuorum(message));
    const find: RecordsDeps["find"] = (node) => world.hosts.get(node)?.distributor.records ?? null;
    const notice: RecordsDeps["notice"] = (node, ref) =>
      world.hosts.get(node)?.actuator.deliverToVms(({ records }) => records?.onNotice(ref));
    const recordsDeps = commandChecker === null ? null : { checker: commandChecker, find, notice };
    this.actuator = new ActuatorProcess(this, world, (node) => world.hosts.get(node)?.actuator, find);
    this.distributor = new DistributorProcess(
      this,
      checker,
      (node) => world.hosts.get(node)?.distributor,
      recordsDeps,
    );
    this.witness = id === world.cluster.witness ? new WitnessProcess(this, checker, network) : null;
  }

  get bootId(): string {
    const boot = this.witness?.incarnation ?? this.boot;
    this.bootIds[boot] ??= (this.id * 0x1_0000 + boot).toString(16).padStart(16, "0");
    return this.bootIds[boot];
  }

  process(name: ProcessName): Process {
    return this.witness ?? this[name];
  }

  get processes(): Process[] {
    return this.witness === null ? PROCESS_NAMES.map((name) => this[name]) : [this.witness];
  }

  datagram(datagram: Datagram): void {
    (this.witness ?? this.membership).datagram(datagram);
  }

  protected vmsChanged(): void {
    this.actuator.vmsChanged();
  }

  protected reconnected(process: ProcessName): void {
    if (process === "actuator") this.actuator.repeatReport();
    else if (process === "distributor") this.distributor.repeatAnnouncement();
  }
}
