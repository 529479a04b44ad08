import { QuorateError } from "@quorate/contracts";
import type { Finding } from "./spec.ts";

export function noteLine({ host, what, remedy }: Finding): string {
  return `\nNote: ${host === null ? what : `${host} ${what}.`}\n      ${remedy}\n`;
}

/** Builds the error that refuses a command, from the fatal findings. */
export function refusalError(findings: readonly Finding[]): QuorateError {
  const fatal = findings.filter(({ isFatal }) => isFatal);
  const line = ({ host, what }: Finding) => (host === null ? what : `${host} ${what}.`);
  return new QuorateError(
    fatal[0]?.code ?? "USAGE",
    `Nothing was done. ${fatal.map(line).join("\n")}`,
    fatal.map(({ remedy }) => remedy).join("\n"),
  );
}
