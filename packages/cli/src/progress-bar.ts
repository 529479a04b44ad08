import type { Output, ShowOptions } from "./output.ts";

const WIDTH = 30;
const CLEAR_LINE = "\r\u001b[K";

/** Shows that `done` of `total` items are finished. */
export type ShowProgress = (done: number, total: number) => void;

/** Runs `act` with a progress bar, which is drawn only on a terminal and removed before the result is printed. */
export async function withProgressBar<Result>(
  output: Output,
  { json }: ShowOptions,
  act: (show: ShowProgress) => Promise<Result>,
): Promise<Result> {
  let isDrawn = false;
  try {
    return await act((done, total) => {
      if (json === true || !output.isTerminal) return;
      const filled = "#".repeat(Math.floor((WIDTH * done) / total));
      output.write(`${CLEAR_LINE}[${filled.padEnd(WIDTH, ".")}] ${done} of ${total}`);
      isDrawn = true;
    });
  } finally {
    if (isDrawn) output.write(CLEAR_LINE);
  }
}
