/** The outcomes of a command that sends one request for each of many VMs. */
import {
  codeAfterChanges,
  ERROR_TABLE,
  type ErrorCode,
  type ExitCode,
  isOutcomeUnknown,
  QuorateError,
  someNames,
} from "@quorate/contracts";
import { failureJson } from "@quorate/queries";
import { failureText } from "../../output.ts";

export interface Failed {
  readonly name: string;
  readonly error: QuorateError;
}

/** These say nothing about the VM, so the next request would fail too. */
const NODE_FAILURES: readonly ErrorCode[] = ["REQUEST_TIMEOUT", "BUS_UNREACHABLE"];

export function isNodeFailure({ code }: QuorateError): boolean {
  return NODE_FAILURES.includes(code);
}

/** A request is `refused` only if it has changed nothing. `key` is the field for the name. */
export function failuresJson(key: "file" | "vm", failed: readonly Failed[], untried: readonly string[]) {
  const entries = (isUnknown: boolean) =>
    failed
      .filter(({ error }) => isOutcomeUnknown(error) === isUnknown)
      .map(({ name, error }) => ({ [key]: name, ...failureJson(error) }));
  return { refused: entries(false), unknown: entries(true), untried };
}

export function failuresText(
  verb: "defined" | "restored",
  failed: readonly Failed[],
  untried: readonly string[],
): string {
  const texts = failed.map(({ name, error }) => {
    const outcome = isOutcomeUnknown(error) ? `may or may not have been ${verb}` : "was refused";
    return `${name} ${outcome}:\n${failureText(error)}`;
  });
  const rest = untried.length === 0 ? "" : `Not tried: ${someNames(untried)}. Repeat the command.\n`;
  return texts.join("") + rest;
}

/** The exit code follows the first failure. */
export function failuresExit([first]: readonly Failed[], hasChanged: boolean): { exit?: ExitCode } {
  if (first === undefined) return {};
  return { exit: ERROR_TABLE[hasChanged ? codeAfterChanges(first.error) : first.error.code].exit };
}

/** Returns an expected failure as a value, so that the other VMs' results are not lost. */
export function asFailure(error: unknown): QuorateError {
  if (error instanceof QuorateError) return error;
  throw error;
}
