/**
 * An `error` makes the file invalid. With `dangerous` the file can be read, but a node must not start with it. A
 * `warning` needs attention. A `note` explains how an accepted entry is treated.
 */
export type Severity = "error" | "dangerous" | "warning" | "note";

/** One finding and its position. Lines and columns count from 1, and a tab is one column. */
export interface Diagnostic {
  readonly severity: Severity;
  readonly file: string;
  readonly line: number;
  readonly column: number;
  readonly what: string;
  readonly remedy: string;
}

/** Formats `file:line:column: what; remedy`. Any severity other than error is printed before `what`. */
export function formatDiagnostic(diagnostic: Diagnostic): string {
  const { severity, file, line, column, what, remedy } = diagnostic;
  const label = severity === "error" ? "" : `${severity}: `;
  return `${file}:${line}:${column}: ${label}${what}; ${remedy}`;
}

/** A position in a file. */
export interface Position {
  readonly line: number;
  readonly column: number;
}

/** Sorts findings into reading order. Findings at the same position keep their order. */
export function sortedByPosition<T extends Position>(findings: readonly T[]): T[] {
  return [...findings].sort((a, b) => a.line - b.line || a.column - b.column);
}
