/** Formats rows as a table. Columns are right-aligned, except those in `leftAligned`. */
export function aligned(
  rows: readonly (readonly (string | number)[])[],
  leftAligned: readonly number[],
): string {
  const cells = rows.map((row) => row.map(String));
  const padded = (cell: string, column: number) => {
    const width = Math.max(...cells.map((row) => row[column]?.length ?? 0));
    return leftAligned.includes(column) ? cell.padEnd(width) : cell.padStart(width);
  };
  return cells.map((row) => `${row.map(padded).join("  ").trimEnd()}\n`).join("");
}
