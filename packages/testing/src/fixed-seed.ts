// A vitest setup file for every project that runs in parallel.
import * as fc from "fast-check";
import { SEED } from "./series.ts";

fc.configureGlobal({ seed: SEED });
