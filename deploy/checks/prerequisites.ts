// Sets up what the chosen checks need, and finds the checks that cannot run on this computer.
import { setup } from "../setup/setup.ts";
import { SetupStop } from "../setup/steps/report.ts";
import type { Failure } from "./summary.ts";
import type { Check, Prerequisite } from "./table.ts";

export type Preparation = {
  /** The reason why a check cannot run, by the check's name. */
  readonly obstacles: ReadonlyMap<string, string>;
  /** Set when the set-up itself failed. */
  readonly failure?: Failure;
};

export async function prepare(chosen: readonly Check[]): Promise<Preparation> {
  const demanding = chosen.filter((check) => check.needs !== undefined);
  const obstacles = new Map<string, string>();
  if (demanding.length === 0) return { obstacles };
  const isRoot = process.getuid?.() === 0;
  // Without root only the build must succeed. A package that cannot be installed is an obstacle, not a failure.
  const stop = await provide(isRoot ? demanding.flatMap((check) => check.needs ?? []) : []);
  for (const { name, needs = [] } of demanding) {
    if (stop !== undefined) obstacles.set(name, "the set-up failed");
    else if (isRoot) continue;
    else if (needs.includes("root")) obstacles.set(name, "needs root");
    else {
      const missing = await provide(needs);
      if (missing !== undefined) obstacles.set(name, missing);
    }
  }
  if (stop === undefined) return { obstacles };
  const [what = "", ...details] = stop.split("\n");
  return { obstacles, failure: { what, details } };
}

/** Runs the set-up for these prerequisites. If it fails, returns the reason and the remedy. */
async function provide(needs: readonly Prerequisite[]): Promise<string | undefined> {
  // The guests' kernel is built for x86-64. On other architectures the tests run without guests.
  const hasGuests = process.arch === "x64";
  try {
    await setup({
      onlyBuild: !needs.includes("programs"),
      alerts: needs.includes("alerts"),
      scripts: needs.includes("scripts"),
      vms: needs.includes("machines") && hasGuests,
      firmware: needs.includes("firmware") && hasGuests,
      browser: needs.includes("browser"),
      hosts: needs.includes("hosts"),
      trixie: needs.includes("trixie"),
      database: needs.includes("database") && hasGuests,
      variants: needs.includes("variants"),
      emulated: needs.includes("emulated") && hasGuests,
      containers: needs.includes("containers"),
      ceph: needs.includes("ceph"),
      ansible: needs.includes("ansible"),
    });
    return undefined;
  } catch (error) {
    if (error instanceof SetupStop) return `${error.message}\n${error.remedy ?? ""}`.trimEnd();
    return error instanceof Error ? (error.stack ?? error.message) : String(error);
  }
}
