import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, test } from "vitest";
import { MUTATION_GROUPS } from "../../src/mutations/index.ts";
import { ROOT } from "../../src/mutations/load-mutated.ts";
import { type Caught, catchMutation } from "../../src/mutations/run-mutation.ts";
import { tableOf } from "../../src/mutations/table.ts";

const TABLES = join(ROOT, ".lab/mutations");

/** Defines a test for each mutation of the group, and writes the table of those that were caught. */
export function catchGroup(group: keyof typeof MUTATION_GROUPS): void {
  const rows: Caught[] = [];
  for (const mutation of MUTATION_GROUPS[group].filter(({ settled }) => settled === undefined))
    test(`${mutation.name} is caught`, async ({ signal }) => {
      rows.push(await catchMutation(mutation, signal));
    });
  afterAll(() => {
    mkdirSync(TABLES, { recursive: true });
    writeFileSync(join(TABLES, `${group}.md`), tableOf(rows));
  });
}
