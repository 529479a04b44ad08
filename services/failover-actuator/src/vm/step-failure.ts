import { type NodeId, QuorateError, RETRY_HINTS } from "@quorate/contracts";

/** Converts whatever a step has thrown into its outcome for the core. */
export function stepFailure(error: unknown) {
  const { code, message, hint } =
    error instanceof QuorateError
      ? error
      : new QuorateError(
          "TOOL_FAILED",
          error instanceof Error ? error.message : String(error),
          `See \`quorate log failover-actuator\`. ${RETRY_HINTS.sameHost}`,
        );
  return { kind: "failed", error: { code, message, hint } } as const;
}

const MOVE_RETRY = "A drain tries again automatically, but quorate vm move does not.";

/** Like `stepFailure`, for either end of a live migration. Such a step is not repeated, and its hint is read on any host. */
export function moveFailure(error: unknown, node: NodeId) {
  const failure = stepFailure(error);
  // The errors of libvirt and of the drivers promise a retry, because most steps are repeated until they succeed.
  const hint = Object.values(RETRY_HINTS)
    .reduce((text, promise) => text.replace(promise, MOVE_RETRY), failure.error.hint)
    .replaceAll("on this host", `on node ${node}`);
  return { ...failure, error: { ...failure.error, hint } };
}
