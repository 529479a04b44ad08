import type { ClusterSetup } from "../options.ts";
import type { Random } from "../random.ts";
import type { Schedule } from "../schedule.ts";

export type GeneratorInput = {
  cluster: ClusterSetup;
  tokenUs: number;
  /** The length of the fault phase. */
  faultUs: number;
  random: Random;
};

/** Makes a schedule from a seed. It is pure: equal inputs give equal schedules. */
export type Generator = {
  name: string;
  /** One sentence on what the generator tests. */
  about: string;
  /** The relative probability that a seed draws this generator. With 0, it runs only when it is named. */
  weight: number;
  /** The generator runs on two hosts and a witness. */
  hasWitness?: true;
  /** The generator runs on two hosts with power devices and no third vote. */
  hasDevices?: true;
  /** The generator needs a second ring, which other clusters have only by chance. */
  hasTwoRings?: true;
  generate(input: GeneratorInput): Schedule;
};
