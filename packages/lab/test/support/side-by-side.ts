import { DEFAULT_TOPOLOGY, type LabTopology } from "../../src/index.ts";

/** The topology of `*.vms.test.ts`. Two such labs run at once, and the token is long enough that no lease expires from that load. */
export const SIDE_BY_SIDE: LabTopology = { ...DEFAULT_TOPOLOGY, tokenMs: 3000 };
