import { codeAfterChanges, QuorateError } from "@quorate/contracts";
import type { Finding } from "./spec.ts";

export function findingSentence({ host, what }: Finding): string {
  return host === null ? what : `${host} ${what}.`;
}

/** Findings with the same remedy share one note. */
export function notesText(findings: readonly Finding[]): string {
  const notes = findings.filter(({ isFatal }) => !isFatal);
  return [...Map.groupBy(notes, ({ remedy }) => remedy)]
    .map(([remedy, alike]) => `\nNote: ${[...alike.map(findingSentence), remedy].join("\n      ")}\n`)
    .join("");
}

class Refusal extends QuorateError {
  readonly causes: string;

  constructor(fatal: readonly Finding[]) {
    const causes = fatal.map(findingSentence).join("\n");
    const remedies = [...new Set(fatal.map(({ remedy }) => remedy))].join("\n");
    super(fatal[0]?.code ?? "USAGE", `Nothing was done. ${causes}`, remedies);
    this.causes = causes;
  }
}

/** Builds the error that refuses a command, from the fatal findings. */
export function refusalError(findings: readonly Finding[]): QuorateError {
  return new Refusal(findings.filter(({ isFatal }) => isFatal));
}

/** Corrects a refusal that comes after the command's first steps, because a host has changed meanwhile. */
export function refusedHalfway(error: unknown): unknown {
  if (!(error instanceof Refusal)) return error;
  const stopped = "The command stopped halfway, and the steps so far stay done.";
  const hint = `${error.hint}\nThen run the same command again: it continues from there.`;
  return new QuorateError(codeAfterChanges(error), `${stopped} ${error.causes}`, hint);
}

/** Reports what was found after the command's first change. Throws QuorateError for a fatal finding. */
export function reportLate(findings: readonly Finding[], progress: (text: string) => void): void {
  if (findings.some(({ isFatal }) => isFatal)) throw refusedHalfway(refusalError(findings));
  for (const { host, what, remedy } of findings) progress(`Note: ${host} ${what}. ${remedy}`);
}
