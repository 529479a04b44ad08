import type { NodeId } from "@quorate/contracts";
import { InputRecorder, type VmCore } from "@quorate/runtime";

/** Less than a service's first core may keep: a host with machines has three more. */
const LIMITS = { steps: 256, bytes: 400_000 };

export function recorderFor<State, Input>(node: NodeId, core: VmCore): InputRecorder<State, Input> {
  return new InputRecorder({ service: "failover-actuator", node, core }, LIMITS);
}
