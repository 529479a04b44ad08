import { readFileSync } from "node:fs";
import { registerHooks } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { applyEdit, type Edit } from "./mutation.ts";

export const ROOT = join(import.meta.dirname, "../../../..");

type Edited = { readonly edits: readonly Edit[] };

/** Returns the mutated source of each file that the edits change, by path. */
export function mutatedSources({ edits }: Edited): Map<string, string> {
  const sources = new Map<string, string>();
  for (const edit of edits) {
    const path = join(ROOT, edit.file);
    sources.set(path, applyEdit(sources.get(path) ?? readFileSync(path, "utf8"), edit));
  }
  return sources;
}

/**
 * Makes this thread load the mutated source of the edited files. It must be called before anything imports them. The
 * returned set fills as they are loaded, so that the caller can detect a mutation of a file that is never loaded.
 */
export function loadMutated({ edits }: Edited): ReadonlySet<string> {
  const sources = new Map<string, string>();
  for (const [path, source] of mutatedSources({ edits })) sources.set(pathToFileURL(path).href, source);
  const loaded = new Set<string>();
  registerHooks({
    load(url, context, nextLoad) {
      const source = sources.get(url);
      if (source === undefined) return nextLoad(url, context);
      loaded.add(url);
      return { ...nextLoad(url, context), source };
    },
  });
  return loaded;
}
