import { readdirSync, readFileSync } from "node:fs";
import { stripTypeScriptTypes } from "node:module";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { generatorNamed } from "../src/generators/index.ts";
import { CATCHING_SEEDS } from "../src/mutations/catching-seeds.ts";
import { MUTATION_GROUPS, MUTATIONS } from "../src/mutations/index.ts";
import { mutatedSources } from "../src/mutations/load-mutated.ts";
import { DEFAULT_GENERATOR } from "../src/mutations/mutation.ts";
import { isReplicationWorld } from "../src/mutations/replication-test-world.ts";
import { CASE_FILES } from "../src/mutations/scripted-cases.ts";

describe("the list of mutations", () => {
  test.for(MUTATIONS)(
    "$name applies to the current source, changes it, and leaves it parsable",
    (mutation) => {
      for (const [path, source] of mutatedSources(mutation)) {
        expect(source).not.toBe(readFileSync(path, "utf8"));
        expect(() => stripTypeScriptTypes(source)).not.toThrow();
      }
    },
  );

  test("names are unique, and there are at least 25", () => {
    expect(new Set(MUTATIONS.map(({ name }) => name)).size).toBe(MUTATIONS.length);
    expect(MUTATIONS.length).toBeGreaterThanOrEqual(25);
  });

  test("each attempt names a generator, a file of cases or the model of DRBD", () => {
    const names = new Set(MUTATIONS.flatMap(({ attempts }) => attempts.map(({ generator }) => generator)));
    const isKnown = (name: string) =>
      name === DEFAULT_GENERATOR ||
      name in CASE_FILES ||
      isReplicationWorld(name) ||
      generatorNamed(name) !== undefined;
    expect([...names].filter((name) => !isKnown(name))).toEqual([]);
  });

  test("each group has the test file that runs it", () => {
    const directory = join(import.meta.dirname, "mutations");
    const sources = readdirSync(directory).map((name) => readFileSync(join(directory, name), "utf8"));
    for (const group of Object.keys(MUTATION_GROUPS))
      expect(sources.join()).toContain(`catchGroup("${group}")`);
  });

  test("each recorded seed belongs to a mutation and to one of its generators", () => {
    const stale = Object.entries(CATCHING_SEEDS).filter(([name, known]) => {
      const attempts = MUTATIONS.find((each) => each.name === name)?.attempts ?? [];
      return !attempts.some(({ generator }) => generator === known.generator);
    });
    expect(stale).toEqual([]);
  });
});
