/** The audit trail: the journal's rows about who did what, from where. */
import type { Reason } from "./messages/reason.ts";
import { printable } from "./util/printable.ts";

export const COMMAND_AUDIT_CODES = [
  "CONSOLE_ORDER",
  "COMMAND_GIVEN",
  "COMMAND_SUCCEEDED",
  "COMMAND_FAILED",
] as const;
export const AUDIT_CODES = [
  ...COMMAND_AUDIT_CODES,
  ...(["CONSOLE_LOGIN", "CONSOLE_LOGOUT", "CONSOLE_SCREEN", "LOGIN_FAILED", "REQUEST_REFUSED"] as const),
] as const;
export type AuditCode = (typeof AUDIT_CODES)[number];

export interface AuditRecord extends Reason {
  code: AuditCode;
  /** `by` is null for a stranger. `from` is an address, or the name of a host. */
  facts: { by: string | null; from: string | null } & Record<string, string | number | null>;
}

export interface AuditedCommand {
  by: string;
  from: string;
  command: string;
}

const TEXT_LIMIT = 1000;

export function isAuditCode(code: string): code is AuditCode {
  return AUDIT_CODES.some((each) => each === code);
}

/** Only the error's code is recorded, because its message may quote a file. */
export function commandEnded(given: AuditedCommand, exitCode: number, error: string | null): AuditRecord {
  const { by, from, command } = given;
  const cause = error === null ? `exit code ${exitCode}` : `${error}, exit code ${exitCode}`;
  const result = exitCode === 0 ? "succeeded" : `was refused or failed (${cause})`;
  return {
    code: exitCode === 0 ? "COMMAND_SUCCEEDED" : "COMMAND_FAILED",
    message: `The command of ${by}, from ${from}, ${result}: ${command}`,
    facts: { ...given, exitCode, error },
  };
}

/** Makes each text one short line without a URL's credentials, so that no input can pose as another record or field. */
export function safeRecord({ code, message, facts }: AuditRecord): AuditRecord {
  const safe = Object.entries(facts).map(([key, value]) => [
    key,
    typeof value === "string" ? safeLine(value) : value,
  ]);
  return { code, message: safeLine(message), facts: { ...facts, ...Object.fromEntries(safe) } };
}

/** A password may contain any character, and a query may hold a key. */
function withoutCredentials(url: string): string {
  const at = url.lastIndexOf("@");
  const query = url.indexOf("?");
  if (query >= 0 && query < at) return "://…";
  return `://${at < 0 ? "" : "…"}${url.slice(at < 0 ? 3 : at, query < 0 ? undefined : query)}${query < 0 ? "" : "?…"}`;
}

function safeLine(text: string): string {
  const line = printable(text.replaceAll(/:\/\/\S+/g, withoutCredentials))
    .replaceAll("\n", "\\n")
    .replaceAll("\t", "\\t");
  return line.length > TEXT_LIMIT ? `${line.slice(0, TEXT_LIMIT).toWellFormed()}…` : line;
}
