/**
 * A mutation is a safety check of the product (a guard) and the edits that remove it. The simulator must catch each
 * one; otherwise the guard is dead code or the simulator has a blind spot. Edits apply to the source that Node loads,
 * never to the files on disk.
 */

export type Edit = {
  /** Relative to the root of the repository. */
  readonly file: string;
  /** Must occur exactly once in the file. A test checks this, so that mutations stay in step with the source. */
  readonly find: string;
  readonly replace: string;
};

/** The name for seeds that choose their own generator, as in `quorate sim`. */
export const DEFAULT_GENERATOR = "default";

/** A set of runs to try: `seeds` seeds of this generator, with the given number of nodes and token. */
export type Attempt = {
  readonly generator: string;
  readonly seeds: number;
  /** The first seed, 1 by default. */
  readonly from?: number;
  readonly nodes?: number;
  readonly tokenMs?: number;
};

export type Mutation = {
  readonly name: string;
  /** The rule that the guard enforces, as a sentence that can be read on its own. */
  readonly rule: string;
  readonly edits: readonly [Edit, ...Edit[]];
  /**
   * What may be violated without the guard: a safety invariant, the liveness bounds, or either. An exception in a core
   * does not count as a catch, because it would mean that the edit is wrong.
   */
  readonly breaks: "safety" | "liveness" | "any";
  /** Tried in this order. It is a failure if none of them catches the mutation. */
  readonly attempts: readonly Attempt[];
  /**
   * Explains why no run can catch this mutation: another rule covers the guard, or its purpose is not an invariant. A
   * mutation with this field is not run.
   */
  readonly settled?: string;
  /** A remark for the table of results. */
  readonly note?: string;
};

/** Builds mutations from a table keyed by name. `breaks` defaults to "safety". */
export function guards(
  byName: Record<string, Omit<Mutation, "name" | "breaks"> & Partial<Pick<Mutation, "breaks">>>,
): readonly Mutation[] {
  return Object.entries(byName).map(([name, guard]) => ({ name, breaks: "safety", ...guard }));
}

export function edit(file: string, find: string, replace: string): [Edit] {
  return [{ file, find, replace }];
}

/** Returns the source with the edit applied. Throws unless the text to replace occurs exactly once. */
export function applyEdit(source: string, edit: Edit): string {
  const parts = source.split(edit.find);
  if (parts.length !== 2)
    throw new Error(`${edit.file}: the text to replace occurs ${parts.length - 1} times: ${edit.find}`);
  return parts.join(edit.replace);
}

export function seedsOf(
  generator: string,
  seeds: number,
  setting: { nodes?: number; tokenMs?: number } = {},
): Attempt {
  return { generator, seeds, ...setting };
}

/** For a race that only a long search has found. */
export function defaultSeed(seed: number): Attempt {
  return { generator: DEFAULT_GENERATOR, seeds: 1, from: seed };
}

/** Whether a violation of this invariant counts as catching the mutation. */
export function isCatch(mutation: Mutation, invariant: string): boolean {
  switch (invariant) {
    case "LIVENESS":
      return mutation.breaks !== "safety";
    case "CRASH":
      return false;
    default:
      return mutation.breaks !== "liveness";
  }
}
