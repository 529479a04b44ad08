/** Quotes any text as a single word for a POSIX shell. */
export function shellWord(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}

/** Returns shell lines that assign the variables for the script that follows. */
export function shellVariables(values: Readonly<Record<string, string | number>>): string {
  return Object.entries(values)
    .map(([name, value]) => `${name}=${shellWord(String(value))}\n`)
    .join("");
}

/** The preamble of every script. It sets PATH and the locale, because ssh provides a short PATH and locales differ. */
export const SHELL_START = `set -u
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C
export PATH LC_ALL
`;

/** A command, run in /etc/quorate, whose output identifies the cluster's keys without revealing them. */
export const KEYS_DIGEST =
  "sha256sum authkey route-password cluster.key ca.crt cluster.crt | sha256sum | cut -c1-16";

/** The directory in which an upgrade stores the next package, and the installed one for a rollback. */
export const PACKAGE_CACHE_DIR = "/var/cache/quorate/packages";

/**
 * Defines a shell function that lists, one per line, the node's processes that run a binary other than the installed
 * one.
 */
export const OLD_PROGRAMS = `
old_programs() {
  [ -e /usr/lib/quorate/node ] || return 0
  for name in supervisor membership quorum-evaluator failover-actuator config-distributor journal; do
    read -r pid rest < "/run/quorate/pids/$name.pid" && [ -d "/proc/$pid" ] || continue
    [ "/proc/$pid/exe" -ef /usr/lib/quorate/node ] || echo "$name"
  done
}
`;

/**
 * Defines shell functions that print the version of the old directory installation, and test whether the host ran from
 * it.
 */
export const DIRECTORY_INSTALL_FUNCTIONS = `
folder_version() { sed -n 's/^ *"version": "\\(.*\\)".*/\\1/p' /opt/quorate/packages/cli/package.json; }
ran_from_folder() {
  grep -qs '^ExecStart=/opt/quorate/' /etc/systemd/system/quorate.service.before-package /etc/systemd/system/quorate.service
}
`;
