import { runCommand } from "../src/program.ts";

export interface Ended {
  code: number;
  out: string;
  errors: string;
}

/** Runs `quorate …` in this process and captures its output. */
export function runProgram(...args: string[]): Promise<Ended> {
  return runProgramAs("quorate", args);
}

/** Runs the program under one of its names, such as `corolistener`. */
export async function runProgramAs(calledAs = "quorate", args: readonly string[]): Promise<Ended> {
  let [out, errors] = ["", ""];
  const code = await runCommand(calledAs, args, {
    write: (text) => {
      out += text;
    },
    writeError: (text) => {
      errors += text;
    },
    isTerminal: false,
  });
  return { code, out, errors };
}
