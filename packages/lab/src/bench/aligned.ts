/** Rows as a table. Columns stand to the right, but for those in `toTheLeft`. Pure. */
export function aligned(
  rows: readonly (readonly (string | number)[])[],
  toTheLeft: readonly number[],
): string {
  const cells = rows.map((row) => row.map(String));
  const padded = (cell: string, column: number) => {
    const width = Math.max(...cells.map((row) => row[column]?.length ?? 0));
    return toTheLeft.includes(column) ? cell.padEnd(width) : cell.padStart(width);
  };
  return cells.map((row) => `${row.map(padded).join("  ").trimEnd()}\n`).join("");
}
