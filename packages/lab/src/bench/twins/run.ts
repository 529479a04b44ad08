/** `npm run bench:vms -- --twins` takes the missing samples of each series, and prints the table. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { EXIT_CODES } from "@quorate/contracts";
import { Option } from "commander";
import { selectByName, wholeNumber } from "../../options.ts";
import { ROOT } from "../../paths.ts";
import { type Release, RELEASES } from "../../releases.ts";
import { buildDigest, Results } from "../results.ts";
import { benchCommand, type BenchOptions, sampleText } from "../run-bench.ts";
import { needsMoreSamples } from "../stalled-samples.ts";
import { allTargetsMet } from "../table.ts";
import { TwinBed } from "./bed.ts";
import { TWIN_SERIES, type TwinSeries } from "./series.ts";
import { isMissed, STALL_TOKEN_MS, twinsTable } from "./table.ts";

type Variant = { release?: Release; token?: number };

const BASELINE: Release = "1.1.0";
const RUNS = 5;

/** Returns the exit code, which is 1 if a target is missed. */
export async function runTwinBench(): Promise<number> {
  const options = benchCommand("bench:vms", TWIN_SERIES)
    .description(
      "a managed VM beside its unmanaged twin; --only also takes the beginning or the end of a name",
    )
    .option("--twins", "this benchmark")
    .addOption(new Option("--release <version>", "run a release instead of this checkout").choices(RELEASES))
    .option("--token <ms>", "instead of the 1000 ms that `quorate up` chooses", wholeNumber)
    .parse()
    .opts<BenchOptions & Variant>();
  const fits = ({ name }: TwinSeries, part: string) => name.startsWith(part) || name.endsWith(`/${part}`);
  const chosen = selectByName(options.only, TWIN_SERIES, "series", fits);
  const results = resultsOf(options);
  if (options.table !== true) {
    if (options.fresh === true) for (const { name } of chosen) results.forget(name);
    await measure(chosen, options.n ?? RUNS, options, results);
  }
  const shown = TWIN_SERIES.filter((one) => chosen.includes(one) || results.of(one.name).length > 0);
  const baseline = options.release === BASELINE ? null : resultsOf({ release: BASELINE });
  const text = twinsTable(
    shown,
    (name) => results.of(name),
    (name) => baseline?.of(name) ?? [],
  );
  process.stdout.write(text);
  return allTargetsMet(text) ? EXIT_CODES.ok : EXIT_CODES.error;
}

/** The path of a variant's samples and logs, without an extension. */
function pathOf({ release, token }: Variant): string {
  return join(
    ROOT,
    ".lab",
    `bench-twins-${release ?? "checkout"}${token === undefined ? "" : `-token-${token}`}`,
  );
}

function resultsOf(variant: Variant): Results {
  return Results.open(`${pathOf(variant)}.json`, variant.release ?? buildDigest());
}

async function measure(
  chosen: readonly TwinSeries[],
  wanted: number,
  variant: Variant,
  results: Results,
): Promise<void> {
  const next = () => chosen.find(({ name }) => needsMoreSamples(results.of(name), wanted, STALL_TOKEN_MS));
  for (let series = next(); series !== undefined; series = next()) {
    // The address would make vmbr0 ring 0, so only the cluster in which a host dies has one.
    const { isDeath } = series;
    await using bed = await TwinBed.start({ ...variant, hasAddress: isDeath });
    for (; series?.isDeath === isDeath; series = next()) {
      const sample = await series.take(bed, results.of(series.name));
      results.add(series.name, sample);
      const round = results.of(series.name).length;
      process.stderr.write(`${series.name} ${round}/${wanted} ${sampleText(sample, STALL_TOKEN_MS)}\n`);
      if (!isMissed(series, sample)) continue;
      mkdirSync(pathOf(variant), { recursive: true });
      writeFileSync(join(pathOf(variant), `${series.name.replace("/", "-")}-${round}.log`), await bed.logs());
      if (sample.values["unconverged"] === 1) break;
    }
  }
}
