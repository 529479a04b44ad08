/** Computes a line diff of two configurations, with the section in which each change lies. */
export interface Line {
  kind: "same" | "out" | "in";
  text: string;
}

export interface Part {
  /** The enclosing sections, outermost first. */
  where: string;
  lines: Line[];
}

const AROUND = 2;
/**
 * A larger table would stall the browser. Beyond it, everything between the common head and tail is shown as changed.
 */
const CELLS_LIMIT = 4_000_000;

export function differenceOf(before: string, after: string): Part[] {
  const lines = linesOf(split(before), split(after));
  const isNear = lines.map((_, index) =>
    lines.slice(Math.max(0, index - AROUND), index + AROUND + 1).some(({ kind }) => kind !== "same"),
  );
  const parts: Part[] = [];
  const open: string[] = [];
  for (const [index, line] of lines.entries()) {
    if (isNear[index] === true) {
      if (index === 0 || isNear[index - 1] === false || parts.length === 0) {
        parts.push({ where: open.join(" › "), lines: [] });
      }
      parts.at(-1)?.lines.push(line);
    }
    if (line.kind === "out") continue;
    const section = /^\s*([^#{}]+?)\s*\{\s*$/.exec(line.text)?.[1];
    if (section !== undefined) open.push(section);
    else if (/^\s*\}/.test(line.text)) open.pop();
  }
  return parts;
}

function split(text: string): string[] {
  return text.replace(/\r?\n$/, "").split(/\r?\n/);
}

function linesOf(before: readonly string[], after: readonly string[]): Line[] {
  let head = 0;
  while (head < before.length && head < after.length && before[head] === after[head]) head += 1;
  let tail = 0;
  const most = Math.min(before.length, after.length) - head;
  while (tail < most && before.at(-1 - tail) === after.at(-1 - tail)) tail += 1;
  const same = (text: string): Line => ({ kind: "same", text });
  return [
    ...before.slice(0, head).map(same),
    ...middle(before.slice(head, before.length - tail), after.slice(head, after.length - tail)),
    ...before.slice(before.length - tail).map(same),
  ];
}

/** Diffs the lines by their longest common subsequence. */
function middle(before: readonly string[], after: readonly string[]): Line[] {
  const [rows, columns] = [before.length + 1, after.length + 1];
  const out = (text: string): Line => ({ kind: "out", text });
  const into = (text: string): Line => ({ kind: "in", text });
  if (rows * columns > CELLS_LIMIT) return [...before.map(out), ...after.map(into)];
  const common = new Uint32Array(rows * columns);
  const length = (row: number, column: number) => common[row * columns + column] ?? 0;
  for (let row = before.length - 1; row >= 0; row -= 1) {
    for (let column = after.length - 1; column >= 0; column -= 1) {
      common[row * columns + column] =
        before[row] === after[column]
          ? length(row + 1, column + 1) + 1
          : Math.max(length(row + 1, column), length(row, column + 1));
    }
  }
  const lines: Line[] = [];
  let [row, column] = [0, 0];
  while (row < before.length || column < after.length) {
    const [old = "", now = ""] = [before[row], after[column]];
    if (row < before.length && column < after.length && old === now) {
      lines.push({ kind: "same", text: old });
      row += 1;
      column += 1;
    } else if (
      column >= after.length ||
      (row < before.length && length(row + 1, column) >= length(row, column + 1))
    ) {
      lines.push(out(old));
      row += 1;
    } else {
      lines.push(into(now));
      column += 1;
    }
  }
  return lines;
}
