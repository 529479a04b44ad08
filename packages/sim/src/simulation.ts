import { applyFault, healFaults } from "./world/faults.ts";
import type { FaultAction } from "./schedule.ts";
import { LivenessChecker } from "./checkers/liveness.ts";
import { World, type WorldOptions } from "./world/world.ts";

export type SimulationOptions = WorldOptions & {
  /** How long the run continues after the fault phase. */
  healUs: number;
};

/**
 * One deterministic run. The schedule is applied during the fault phase; then all faults end and the cluster must
 * settle.
 */
export class Simulation {
  readonly world: World;
  readonly liveness: LivenessChecker;
  /** The actions that could not be applied. */
  readonly skipped: FaultAction[] = [];
  private readonly endUs: number;
  private readonly overtimeUs: number;

  constructor(options: SimulationOptions) {
    const { schedule, faultUs, healUs } = options;
    this.endUs = faultUs + healUs;
    this.overtimeUs = schedule.overtimeUs ?? 0;
    this.world = new World(options);
    this.liveness = new LivenessChecker(this.world);
    for (const action of schedule.actions)
      if (action.atUs < faultUs) this.world.at(action.atUs, () => this.strike(action));
    this.world.at(faultUs, () => this.heal());
  }

  /** Runs until the end or the first violation. */
  async run(): Promise<void> {
    await this.world.run(this.endUs);
    const { world, liveness } = this;
    const wait = world.violations.length === 0 && this.overtimeUs > 0 ? liveness.longWait : null;
    if (wait !== null) {
      world.checker.noteHole(wait);
      while (
        liveness.settledAfterUs === null &&
        world.violations.length === 0 &&
        world.nowUs < this.endUs + this.overtimeUs
      )
        await world.run(world.nowUs + world.tokenUs);
    }
    if (this.world.violations.length === 0) this.liveness.check();
  }

  private strike(action: FaultAction): void {
    if (applyFault(this.world, action)) this.world.countFault(action.kind);
    else this.skipped.push(action);
  }

  private heal(): void {
    this.world.inFaultPhase = false;
    this.world.log(() => "the faults are over");
    healFaults(this.world);
    this.liveness.poll();
  }
}
