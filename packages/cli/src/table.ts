import { tableLines } from "@quorate/queries";

export function formatTable(rows: readonly (readonly string[])[]): string {
  return tableLines(rows)
    .map((line) => `${line}\n`)
    .join("");
}
