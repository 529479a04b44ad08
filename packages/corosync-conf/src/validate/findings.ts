import type { NotHonoured } from "@quorate/contracts";
import type { Diagnostic, Position, Severity } from "../diagnostic.ts";
import { sortedByPosition } from "../diagnostic.ts";

/** The limit per severity. Nobody reads more, and so many findings usually have a single cause. */
export const FINDINGS_MAX = 200;

/** Collects the diagnostics of validation, so that all of them can be reported at once. */
export class Findings {
  readonly #fileName: string;
  readonly #diagnostics: Diagnostic[] = [];
  readonly #notHonoured: NotHonoured[] = [];
  readonly #counts = new Map<Severity, number>();
  #hasErrors = false;

  constructor(fileName: string) {
    this.#fileName = fileName;
  }

  get hasErrors(): boolean {
    return this.#hasErrors;
  }

  error(position: Position, what: string, remedy: string): void {
    this.#hasErrors = true;
    this.#add("error", position, what, remedy);
  }

  warning(position: Position, what: string, remedy: string): void {
    this.#add("warning", position, what, remedy);
  }

  note(position: Position, what: string, remedy: string): void {
    this.#add("note", position, what, remedy);
  }

  /** Records a setting that Quorate does not implement. It also becomes a diagnostic, so that every report shows it. */
  notHonoured(position: Position, key: string, dangerous: boolean, message: string, hint: string): void {
    const { line, column } = position;
    this.#notHonoured.push({ key, line, column, dangerous, message, hint });
    this.#add(dangerous ? "dangerous" : "warning", position, message, hint);
  }

  /** Returns all diagnostics in reading order. */
  all(): Diagnostic[] {
    return sortedByPosition(this.#diagnostics);
  }

  allNotHonoured(): NotHonoured[] {
    return sortedByPosition(this.#notHonoured);
  }

  #add(severity: Severity, position: Position, what: string, remedy: string): void {
    const count = this.#counts.get(severity) ?? 0;
    if (count >= FINDINGS_MAX) return;
    this.#counts.set(severity, count + 1);
    this.#diagnostics.push({
      severity,
      file: this.#fileName,
      line: position.line,
      column: position.column,
      what,
      remedy,
    });
  }
}
