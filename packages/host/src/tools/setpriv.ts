/** Prefixes for a tool's command line. */

/** The kernel kills the tool when this process ends. */
export const DIE_WITH_PARENT = ["setpriv", "--pdeathsig", "KILL"] as const;

export function asUser(user: number, group = user): string[] {
  return ["setpriv", `--reuid=${user}`, `--regid=${group}`, "--clear-groups"];
}
