import type { NodeId } from "@quorate/contracts";
import { InputRecorder, type VmCore } from "@quorate/runtime";

/** These limits are below the default, because a host with VM management records three additional cores. */
const LIMITS = { steps: 256, bytes: 400_000 };

export function recorderFor<State, Input>(node: NodeId, core: VmCore): InputRecorder<State, Input> {
  return new InputRecorder({ service: "failover-actuator", node, core }, LIMITS);
}
