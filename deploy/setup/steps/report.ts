// The set-up prints to stderr, because stdout belongs to the command that runs after it.

/** An expected failure, with a message and a remedy for the user. Any other exception is a bug. */
export class SetupStop extends Error {
  readonly remedy: string | undefined;
  readonly exitCode: number;

  constructor(message: string, remedy?: string, exitCode = 1) {
    super(message);
    this.remedy = remedy;
    this.exitCode = exitCode;
  }
}

export function log(line: string): void {
  process.stderr.write(`quorate set-up: ${line}\n`);
}

/** Prints why the set-up stopped and returns the exit code. */
export function explainStop(error: unknown): number {
  if (!(error instanceof SetupStop)) {
    throw error;
  }
  process.stderr.write(`\nquorate set-up stops: ${error.message}\n`);
  if (error.remedy !== undefined) {
    process.stderr.write(`${error.remedy}\n`);
  }
  return error.exitCode;
}
