/** Assembles the scripts that run on hosts from the files in src/scripts. */
import { common } from "../../scripts/index.embedded.ts";

/** The prefix of an error line for the user. Only the first such line is reported. */
export const FAILURE_MARK = "quorate-setup-failed: ";

/**
 * A script exits with this code when its precondition no longer holds. The caller must then inspect the hosts again.
 */
export const CHANGED_MEANWHILE = 75;

/** The directory in which an upgrade stores the next package, and the installed one for a rollback. */
export const PACKAGE_CACHE_DIR = "/var/cache/quorate/packages";

type Value = string | number;
type Variables = Readonly<Record<string, Value>>;

/** Quotes any text as a single word for a POSIX shell. */
export function shellWord(value: Value): string {
  return `'${String(value).replaceAll("'", `'\\''`)}'`;
}

/**
 * Joins pieces of shell code into one script. Values reach the code only as quoted variables and as the arguments in
 * "$@". Both are part of the script's text, so they do not appear in the arguments of a process.
 */
export function shellScript(
  pieces: readonly string[],
  variables: Variables = {},
  args: readonly Value[] = [],
): string {
  const assignments = Object.entries(variables).map(([name, value]) => `${name}=${shellWord(value)}`);
  const setArguments = ["set --", ...args.map(shellWord)].join(" ");
  return [common.environment, ...assignments, setArguments, ...pieces].join("\n");
}

/** Builds a script that changes a host. It takes the host's lock first, and its pieces may call `fail`. */
export function lockedScript(
  pieces: readonly string[],
  variables: Variables = {},
  args: readonly Value[] = [],
): string {
  return shellScript(
    [common.fail, common.lock, ...pieces],
    { failure_mark: FAILURE_MARK, changed_meanwhile: CHANGED_MEANWHILE, ...variables },
    args,
  );
}
