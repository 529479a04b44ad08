import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { QuorateError } from "@quorate/contracts";
import type { ClusterSetup } from "../options.ts";
import { closestNames } from "./closest.ts";
import { readCluster } from "./cluster.ts";
import { readScript, type Script } from "./script.ts";

/** The scenarios' directory relative to this file, and relative to the CLI's bundle in packages/cli/dist. */
const CANDIDATE_DIRECTORIES = ["../../scenarios", "../../sim/scenarios"].map((path) =>
  join(import.meta.dirname, path),
);
/** The directory of the scenarios in the source tree. */
export const SCENARIOS_DIRECTORY =
  CANDIDATE_DIRECTORIES.find(existsSync) ?? join(import.meta.dirname, "../../scenarios");
export const LOG_FILE = "log.expect";

const FILES = ["README.md", "cluster.conf", LOG_FILE, "script.json"];
const NAME = /^[a-z]+(-[a-z]+)*-[1-9]\d*$/;

export type Scenario = { name: string; directory: string; cluster: ClusterSetup; script: Script };

/** Returns the sorted names of all scenarios. Throws SCENARIO_INVALID for an entry that is not a scenario directory. */
export function scenarioNames(directory = SCENARIOS_DIRECTORY): string[] {
  if (!existsSync(directory))
    throw new QuorateError(
      "SCENARIO_UNKNOWN",
      `There are no scenarios in ${directory}.`,
      "They come with the source: run this in a checkout of it, or name their directory.",
    );
  const entries = readdirSync(directory, { withFileTypes: true });
  const names: string[] = [];
  for (const entry of entries) {
    if (entry.isDirectory() && NAME.test(entry.name)) names.push(entry.name);
    else if (entry.name !== "README.md")
      throw new QuorateError(
        "SCENARIO_INVALID",
        `${join(directory, entry.name)} is no scenario.`,
        "Scenarios are directories named <topic>-<number>, in small letters.",
      );
  }
  return names.toSorted();
}

/**
 * Reads one scenario. Throws a QuorateError: SCENARIO_UNKNOWN with similar names as a hint, SCENARIO_INVALID for an
 * extra or missing file or an invalid script, and CONFIG_* for an invalid configuration. The expected log may be
 * missing.
 */
export function readScenario(name: string, directory = SCENARIOS_DIRECTORY): Scenario {
  const known = scenarioNames(directory);
  if (!known.includes(name)) {
    const close = closestNames(name, known);
    const hint = close.length > 0 ? `Did you mean ${close.join(" or ")}?` : `There are: ${known.join(", ")}.`;
    throw new QuorateError("SCENARIO_UNKNOWN", `There is no scenario ${name}.`, hint);
  }
  const own = join(directory, name);
  const files = readdirSync(own);
  for (const file of files) {
    if (!FILES.includes(file))
      throw new QuorateError(
        "SCENARIO_INVALID",
        `${join(own, file)} does not belong to a scenario.`,
        `There are ${FILES.join(", ")}; take the file away.`,
      );
  }
  for (const file of FILES) {
    if (!files.includes(file) && file !== LOG_FILE)
      throw new QuorateError("SCENARIO_INVALID", `${join(own, file)} is missing.`, "Write it.");
  }
  const text = (file: string) => readFileSync(join(own, file), "utf8");
  return {
    name,
    directory: own,
    cluster: readCluster(text("cluster.conf"), join(own, "cluster.conf")),
    script: readScript(text("script.json"), join(own, "script.json")),
  };
}

/** Returns the scenario's expected log, or null if it has not been written yet. */
export function expectedLog({ directory }: Scenario): string | null {
  const file = join(directory, LOG_FILE);
  return existsSync(file) ? readFileSync(file, "utf8") : null;
}
