// Parses the command line of the test runner.
import { type Check, checks, SUITES } from "./table.ts";

export type Request = {
  readonly chosen: readonly Check[];
  /** Files and options that select some of the tests. */
  readonly forVitest: readonly string[];
  /** Whether a check that cannot run on this computer counts as failed. */
  readonly isStrict: boolean;
};

/** Returns what to run, or what is wrong with the arguments. `--only` overrides `--suite`. */
export function readRequest(args: readonly string[], env: NodeJS.ProcessEnv): Request | string {
  const forVitest: string[] = [];
  let names: readonly string[] | undefined;
  let suites: readonly string[] = ["quick", "standard"];
  let isStrict = !["", "0", "false"].includes(env.CI ?? "");
  const rest = args.flatMap((argument) => /^(--only|--suite)=(.*)$/.exec(argument)?.slice(1) ?? argument);
  for (let argument = rest.shift(); argument !== undefined; argument = rest.shift()) {
    if (argument === "--only") names = (rest.shift() ?? "").split(",");
    else if (argument === "--suite") suites = (rest.shift() ?? "").split(",");
    else if (argument === "--strict") isStrict = true;
    else forVitest.push(argument);
  }
  const knownNames = checks.map((check) => check.name);
  const problem = unknown("check", names ?? [], knownNames) ?? unknown("suite", suites, SUITES);
  if (problem !== undefined) return problem;
  const chosen = checks.filter((check) => names?.includes(check.name) ?? suites.includes(check.suite));
  if (forVitest.length > 0 && !chosen.every((check) => check.kind === "tests")) {
    return `"${forVitest.join(" ")}" is for the tests alone. Say which, as in: --only unit ${forVitest.join(" ")}`;
  }
  return { chosen, forVitest, isStrict: isStrict || names !== undefined };
}

function unknown(kind: string, given: readonly string[], known: readonly string[]): string | undefined {
  const wrong = given.find((name) => !known.includes(name));
  return wrong === undefined ? undefined : `no such ${kind}: "${wrong}". There are: ${known.join(", ")}`;
}
