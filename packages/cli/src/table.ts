/** Formats a table. Each column is as wide as its widest cell, with two spaces between columns. */
export function formatTable(rows: readonly (readonly string[])[]): string {
  const widths = rows.reduce<number[]>(
    (known, row) =>
      row.map((cell, index) => Math.max(cell.length, known[index] ?? 0)).concat(known.slice(row.length)),
    [],
  );
  return rows
    .map(
      (row) =>
        `${row
          .map((cell, index) => cell.padEnd(widths[index] ?? 0))
          .join("  ")
          .trimEnd()}\n`,
    )
    .join("");
}
