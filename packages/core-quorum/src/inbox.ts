import { promiseTiming, type QuorumState } from "./state.ts";

/**
 * Whether this node is master, or one of two hosts, and may soon judge somebody by his silence. Its shell then makes sure of what has been
 * read (`drainedUs` of the next inputs): what was sent while this process was stopped lies unread in its inbox, and a
 * thawed master must judge nobody before it has read that.
 */
export function judgesBySilence(state: QuorumState, nowUs: number): boolean {
  if (!isJudge(state)) return false;
  const longAgoUs = nowUs - promiseTiming(state).tokenUs / 2;
  if (state.peers.size < state.durable.voters.nodes.length - 1 || reportedAtUs(state) < longAgoUs)
    return true;
  for (const peer of state.peers.values()) if (peer.receivedAtUs < longAgoUs) return true;
  for (const peer of state.peerStates.values()) if (peer.state === "one-way") return true;
  return false;
}

/** Whether the actuator has been silent for a token, and nothing of it lies unread. */
export function isActuatorSilent(state: QuorumState, drainedUs: number): boolean {
  return drainedUs - reportedAtUs(state) > promiseTiming(state).tokenUs;
}

/**
 * When the silence of the actuator or of a peer reaches a token, if nothing more is read of him: the earliest instants
 * at which a master may judge it. Empty at everybody else.
 */
export function silencesEndUs(state: QuorumState): number[] {
  if (!isJudge(state)) return [];
  const silenceUs = promiseTiming(state).tokenUs + 1;
  const endsUs = [reportedAtUs(state) + silenceUs];
  for (const { receivedAtUs } of state.peers.values()) endsUs.push(receivedAtUs + silenceUs);
  return endsUs;
}

/** Whether somebody who has been read until `beforeUs` has reached a silence of a token by `untilUs`: no time to lose. */
export function isSilenceShown(state: QuorumState, beforeUs: number, untilUs: number): boolean {
  return silencesEndUs(state).some((endUs) => beforeUs < endUs && endUs <= untilUs);
}

function isJudge({ wonTerm, durable }: QuorumState): boolean {
  return wonTerm !== null || durable.other !== undefined;
}

/** A restarted process has not heard its actuator yet: unknown is not unable. */
function reportedAtUs(state: QuorumState): number {
  return state.report?.stampUs ?? state.startedAtUs;
}
