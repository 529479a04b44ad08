/** Prints a line with the time of day, because the steps on emulated hosts take minutes. */
export function printProgress(line: string): void {
  process.stderr.write(`${new Date().toTimeString().slice(0, 8)} ${line}\n`);
}
