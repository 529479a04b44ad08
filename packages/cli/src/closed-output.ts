/** What happens when a reader such as `head` closes the output before the command has ended. */

let isEndless = false;

/**
 * Discards the rest of the output, and lets the command finish: one that changes several things must not stop halfway,
 * and its exit code must still be true.
 */
export function tolerateClosedOutput(): void {
  for (const stream of [process.stdout, process.stderr]) {
    stream.on("error", (error: NodeJS.ErrnoException) => {
      if (error.code !== "EPIPE") throw error;
      if (isEndless) process.exit(0);
    });
  }
}

/** For a command that only prints, and would otherwise go on without a reader. */
export function exitOnClosedOutput(): void {
  isEndless = true;
}
