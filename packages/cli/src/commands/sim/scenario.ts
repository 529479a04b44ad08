import { EXIT_CODES, type ExitCode } from "@quorate/contracts";
import { expectedLog, firstDifference, readScenario, runScenario, scenarioNames } from "@quorate/sim";
import type { Output } from "../../output.ts";
import { formatTable } from "../../table.ts";

export interface ScenarioOptions {
  scenarios?: string;
  trace?: boolean;
  json?: boolean;
}

/** `quorate sim --list`: prints the name and description of every scenario. */
export function listScenarios(options: ScenarioOptions, output: Output): ExitCode {
  const listed = scenarioNames(options.scenarios).map((name) => ({
    name,
    description: readScenario(name, options.scenarios).script.description,
  }));
  if (options.json === true) output.write(`${JSON.stringify(listed)}\n`);
  else output.write(formatTable(listed.map(({ name, description }) => [name, description])));
  return EXIT_CODES.ok;
}

/**
 * `quorate sim --scenario NAME`: prints the scenario's log, or its full trace with `--trace`. The exit code is 1 if an
 * invariant was violated or the log differs from the expected one.
 */
export async function showScenario(
  name: string,
  options: ScenarioOptions,
  output: Output,
): Promise<ExitCode> {
  const scenario = readScenario(name, options.scenarios);
  const { log, violations, trace } = await runScenario(scenario, { trace: options.trace ?? false });
  const expected = expectedLog(scenario);
  const difference = expected === null ? "log.expect is missing" : firstDifference(expected, log);
  if (options.json === true) {
    const found = { seeds: 1, violations: violations.length, found: violations };
    output.write(
      `${JSON.stringify({ scenario: name, ...found, difference, log: log.trimEnd().split("\n") })}\n`,
    );
  } else {
    output.write(options.trace === true ? `${trace.join("\n")}\n` : log);
    for (const violation of violations) output.writeError(`${violation}\n`);
    if (difference !== null) output.writeError(`${difference}\n`);
  }
  return violations.length === 0 && difference === null ? EXIT_CODES.ok : EXIT_CODES.error;
}
