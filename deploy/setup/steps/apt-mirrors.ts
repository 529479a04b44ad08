// Tells how this computer's apt reaches Debian, so that the systems for test hosts are fetched in the same way.
import { stdoutOf } from "./process.ts";
import { SetupStop } from "./report.ts";

/** Returns a sources.list for `suite` with the mirrors that this computer's apt uses. */
export function sources(suite: string): string {
  const targets = stdoutOf("apt-get", [
    "indextargets",
    // Otherwise apt names only the mirrors whose lists it has fetched.
    "--no-release-info",
    "--format",
    "$(COMPONENT) $(REPO_URI)",
    "Created-By: Packages",
  ]);
  const mirrors = (targets ?? "")
    .split("\n")
    .map((line) => /^main (\S+\/debian(-security)?)\/?$/.exec(line))
    .filter((match) => match !== null);
  const mirror = mirrors.find((match) => match[2] === undefined)?.[1];
  const security = mirrors.find((match) => match[2] !== undefined)?.[1];
  if (mirror === undefined) {
    throw new SetupStop(
      "apt on this computer knows no mirror of Debian.",
      "Name one in /etc/apt/sources.list, then: apt-get update",
    );
  }
  return [
    ...[`${mirror} ${suite}`, `${mirror} ${suite}-updates`],
    ...(security === undefined ? [] : [`${security} ${suite}-security`]),
  ]
    .map((source) => `deb ${source} main\n`)
    .join("");
}

/** Returns the proxy settings of this computer's apt. */
export function proxies(): string {
  const settings = stdoutOf("apt-config", ["dump", "--no-empty", "--format", '%F "%v";%n', "Acquire"]) ?? "";
  return settings
    .split("\n")
    .filter((line) => /^Acquire::https?::/.test(line))
    .join("\n");
}
