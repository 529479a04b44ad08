export { type WitnessDeps, WitnessLoop, type WitnessStart } from "./loop.ts";
