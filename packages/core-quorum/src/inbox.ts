import { promiseTiming, type QuorumState } from "./state.ts";

/**
 * Whether this node may soon act on the silence of a peer or of its actuator. Only a master or one of two hosts does.
 * The loop then finds out how far its inbox has been read (`drainedUs` of the next inputs), because messages sent while
 * this process was frozen are still waiting there and must not be taken for silence.
 */
export function needsInboxBarrier(state: QuorumState, nowUs: number): boolean {
  if (!actsOnSilence(state)) return false;
  const longAgoUs = nowUs - promiseTiming(state).tokenUs / 2;
  if (state.peers.size < state.durable.voters.nodes.length - 1 || reportedAtUs(state) < longAgoUs)
    return true;
  for (const peer of state.peers.values()) if (peer.receivedAtUs < longAgoUs) return true;
  for (const peer of state.peerStates.values()) if (peer.state === "one-way") return true;
  return false;
}

/** Whether the actuator has been silent for a token, counting only time for which the inbox has been read. */
export function isActuatorSilent(state: QuorumState, drainedUs: number): boolean {
  return drainedUs - reportedAtUs(state) > promiseTiming(state).tokenUs;
}

/**
 * The instants at which the actuator and each peer will have been silent for a token if nothing more arrives. The list
 * is empty unless this node is master or one of two hosts.
 */
export function silencesEndUs(state: QuorumState): number[] {
  if (!actsOnSilence(state)) return [];
  const silenceUs = promiseTiming(state).tokenUs + 1;
  const endsUs = [reportedAtUs(state) + silenceUs];
  for (const { receivedAtUs } of state.peers.values()) endsUs.push(receivedAtUs + silenceUs);
  return endsUs;
}

/**
 * Whether reading the inbox from `beforeUs` up to `untilUs` would prove a silence of one token, which calls for a step
 * at once.
 */
export function isSilenceProved(state: QuorumState, beforeUs: number, untilUs: number): boolean {
  return silencesEndUs(state).some((endUs) => beforeUs < endUs && endUs <= untilUs);
}

function actsOnSilence({ wonTerm, durable }: QuorumState): boolean {
  return wonTerm !== null || durable.other !== undefined;
}

/** A restarted process that has no report yet counts the actuator's silence from its own start. */
function reportedAtUs(state: QuorumState): number {
  return state.report?.stampUs ?? state.startedAtUs;
}
