import type { QuorateError } from "@quorate/contracts";

/** Returns the error body that `--json` and the console's API use. */
export function failureJson(error: QuorateError): { error: { code: string; message: string; hint: string } } {
  return { error: { code: error.code, message: error.message, hint: error.hint } };
}
