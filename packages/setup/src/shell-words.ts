/** One word of a POSIX shell, whatever stands in it. */
export function shellWord(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}

/** Lines that set variables; a script that follows uses them. */
export function shellVariables(values: Readonly<Record<string, string | number>>): string {
  return Object.entries(values)
    .map(([name, value]) => `${name}=${shellWord(String(value))}\n`)
    .join("");
}

/** What every script of ours begins with: `ssh` gives a short path, and people's languages differ. */
export const SHELL_START = `set -u
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C
export PATH LC_ALL
`;

/** In /etc/quorate. What is the same on all nodes of one cluster, and on no other; tells nothing of the keys. */
export const KEYS_DIGEST =
  "sha256sum authkey route-password cluster.key ca.crt cluster.crt | sha256sum | cut -c1-16";

/** Where an upgrade lays the package that is installed, for the way back, and the next one. */
export const KEPT_PACKAGES = "/var/cache/quorate/packages";

/** A function that names the processes of the node that run other files than those that are installed, one a line. */
export const OLD_PROGRAMS = `
old_programs() {
  [ -e /usr/lib/quorate/node ] || return 0
  for name in supervisor membership quorum-evaluator failover-actuator config-distributor journal; do
    read -r pid rest < "/run/quorate/pids/$name.pid" && [ -d "/proc/$pid" ] || continue
    [ "/proc/$pid/exe" -ef /usr/lib/quorate/node ] || echo "$name"
  done
}
`;

/** Functions that tell which version lies in the folder of before the package, and whether the host ran from there. */
export const DIRECTORY_OF_BEFORE = `
folder_version() { sed -n 's/^ *"version": "\\(.*\\)".*/\\1/p' /opt/quorate/packages/cli/package.json; }
ran_from_folder() {
  grep -qs '^ExecStart=/opt/quorate/' /etc/systemd/system/quorate.service.before-package /etc/systemd/system/quorate.service
}
`;
