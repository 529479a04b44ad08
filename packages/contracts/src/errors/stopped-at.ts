import { codeAfterChanges, QuorateError } from "./errors.ts";

/**
 * The error of a command that handles `vms` in order, and ends at the first one that fails. `failed` are several if they
 * share a commit whose outcome is unknown.
 */
export function stoppedAt(error: QuorateError, vms: readonly string[], ...failed: string[]): QuorateError {
  const index = vms.indexOf(failed[0] ?? "");
  const [before, after] = [vms.slice(0, index), vms.slice(index + failed.length)];
  const message = [
    `The command stopped at ${failed.join(", ")}: ${error.message}`,
    ...(before.length === 0 ? [] : [`It stays in effect for ${before.join(", ")}.`]),
    ...(after.length === 0 ? [] : [`Nothing was done to ${after.join(", ")}.`]),
  ];
  return new QuorateError(
    before.length === 0 ? error.code : codeAfterChanges(error),
    message.join("\n"),
    error.hint,
  );
}
