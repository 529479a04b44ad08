/**
 * What all commands that work on several hosts share: connections, progress output, confirmation and Ctrl-C handling.
 */
import { confirm } from "./prompt.ts";
import type { Output } from "./output.ts";
import { Connections } from "@quorate/provision";

export interface SessionOptions {
  dryRun?: boolean;
  yes?: boolean;
  json?: boolean;
}

export interface Session {
  connections: Connections;
  /** Prints text for the user. It does nothing with --json. */
  print(text: string): void;
  /** Like `print`, but as a line that starts with the seconds since `confirm`. */
  progress(text: string): void;
  /** Returns the seconds since `confirm`. */
  seconds(): number;
  /** Asks for confirmation if `isNeeded`, unless --yes was given. Throws QuorateError USAGE for any answer but yes. */
  confirm(isNeeded: boolean): Promise<void>;
}

/** The exit code that shells use for a program ended by Ctrl-C. */
const INTERRUPTED = 130;

/** `afterInterruption` is printed after Ctrl-C. It tells the user what state the hosts are in, and what to do. */
export async function withSession<Result>(
  options: SessionOptions,
  output: Output,
  act: (session: Session) => Promise<Result>,
  afterInterruption = "Run the same command again: it continues from here. Nothing half-done is in force.",
): Promise<Result> {
  const connections = new Connections();
  const interrupted = () => {
    connections.abandon();
    output.writeError(`\nInterrupted. ${afterInterruption}\n`);
    process.exit(INTERRUPTED);
  };
  process.once("SIGINT", interrupted);
  const print = (text: string) => {
    if (options.json !== true) output.write(text);
  };
  let beganAt = Date.now();
  const spent = () => (Date.now() - beganAt) / 1000;
  try {
    return await act({
      connections,
      print,
      progress: (text) => print(`${spent().toFixed(1).padStart(6)} s  ${text}\n`),
      seconds: () => Math.round(spent() * 10) / 10,
      async confirm(isNeeded) {
        if (isNeeded) await confirm(output, options, "", "Nothing was done.");
        beganAt = Date.now();
      },
    });
  } finally {
    process.off("SIGINT", interrupted);
    await connections.close();
  }
}
