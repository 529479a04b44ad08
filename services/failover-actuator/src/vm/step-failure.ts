import { QuorateError } from "@quorate/contracts";

/** Converts whatever a step has thrown into its outcome for the core. */
export function stepFailure(error: unknown) {
  const { code, message, hint } =
    error instanceof QuorateError
      ? error
      : new QuorateError(
          "TOOL_FAILED",
          error instanceof Error ? error.message : String(error),
          "See `quorate log failover-actuator`. It is tried again automatically.",
        );
  return { kind: "failed", error: { code, message, hint } } as const;
}
