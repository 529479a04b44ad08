import type { JoinResult } from "./storage-kind.ts";

export function mergeJoinResults(results: readonly JoinResult[]): JoinResult {
  return {
    blocked: [...new Set(results.flatMap(({ blocked }) => blocked))],
    failures: results.flatMap(({ failures }) => failures),
    problems: results.flatMap(({ problems }) => problems),
  };
}
