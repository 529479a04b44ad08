/** The file in which each host stores how ssh reached the nodes: one line for each, with its first address and the name. */
import { shellScript } from "./scripts/shell.ts";
import type { Hosts } from "./spec.ts";

export const SSH_NAMES_FILE = "/etc/quorate/ssh-names";

/** These names end up in ssh's arguments and in its ProxyCommand, so they have nothing that a shell would interpret. */
const SSH_NAME = /^\w[\w.@:+-]*$/;

/** Parses the file into ssh names by address. */
export function readSshNames(text: string): Record<string, string> {
  const pairs = text.split("\n").map((line) => line.trim().split(/\s+/));
  return Object.fromEntries(
    pairs.flatMap(([address = "", name = ""]) => (SSH_NAME.test(name) ? [[address, name]] : [])),
  );
}

/** Merges the names that the hosts have stored. The names from the command line take precedence. */
export function sshNamesOf(
  hosts: Hosts,
  typed: readonly { host: string; address: string }[] = [],
): Map<string, string> {
  const names = new Map([...hosts.values()].flatMap(({ sshNames }) => Object.entries(sshNames)));
  for (const { host, address } of typed) {
    if (host === address) names.delete(address);
    // On every other host, localhost means something else.
    else if (SSH_NAME.test(host) && !/(^|@)localhost$/.test(host)) names.set(address, host);
  }
  return names;
}

export function storeSshNamesScript(names: ReadonlyMap<string, string>): string {
  const lines = [...names].map(([address, name]) => `${address} ${name}\n`).sort();
  return shellScript(['printf %s "$lines" > "$file.$$" && mv -f "$file.$$" "$file"'], {
    lines: lines.join(""),
    file: SSH_NAMES_FILE,
  });
}

/** Exits with 0 on the host that has this address. */
export function hasAddressScript(address: string): string {
  return shellScript(['[ -n "$(ip -o address show to "$address")" ]'], { address });
}
