/**
 * Handles hosts that are not in the user's known_hosts yet. Their keys are shown, and exactly those keys are then
 * trusted.
 */
import { spawn } from "node:child_process";
import { appendFileSync, existsSync, mkdirSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname } from "node:path";
import { QuorateError } from "@quorate/contracts";
import { terminalPrompt } from "../../prompt.ts";
import type { Output } from "../../output.ts";
import { formatTable } from "../../table.ts";
import type { SessionOptions } from "../../ssh-session.ts";
import { type Connections, type HostShell, outputOf, sshSettings } from "@quorate/provision";

interface NewKey {
  name: string;
  /** Lines for known_hosts. */
  lines: string;
  fingerprint: string;
  /** A temporary file that contains these lines, followed by the user's own known_hosts files. */
  files: string[];
}

/** As `Connections.connect`. Throws QuorateError USAGE when new keys are not accepted. A changed key is never accepted. */
export async function connectToNewHosts(
  connections: Connections,
  names: readonly string[],
  { yes, dryRun }: SessionOptions,
  output: Output,
): Promise<HostShell[]> {
  const refused = await connections.withRefusedKey(names);
  const keys = (await Promise.all(refused.map((name) => fetchKey(connections, name)))).flatMap(
    (key) => key ?? [],
  );
  if (keys.length > 0) {
    const rows = keys.map(({ name, fingerprint }) => [`  ${name}`, fingerprint]);
    output.writeError(
      `These ssh host keys are new here:\n${formatTable(rows)}To compare, on each host's console: for key in /etc/ssh/ssh_host_*.pub; do ssh-keygen -lf $key; done\n`,
    );
    if (yes !== true) await askToTrust(output);
    for (const key of keys) {
      connections.trust(key.name, knownHostsOption(key.files));
      if (dryRun !== true) store(key, output);
    }
  }
  return await connections.connect(names, process.stdin.isTTY);
}

/**
 * Fetches a new host's key. Returns null if the key has changed, the user's configuration forbids new keys, or the host
 * does not answer.
 */
async function fetchKey(connections: Connections, name: string): Promise<NewKey | null> {
  const settings = await sshSettings(name);
  if (settings.get("stricthostkeychecking") === "true") return null;
  const own = (settings.get("userknownhostsfile") ?? "")
    .split(/ (?=[/~])/)
    .filter((file) => /^[/~]/.test(file))
    .map((file) => file.replace(/^~(?=\/)/, homedir()));
  const fetched = connections.temporaryFile();
  const files = [fetched, ...own];
  // ssh compares the key with all of the files, and writes it to the first only if none of them knows the host.
  await connections.handshake(name, ["-o", "StrictHostKeyChecking=accept-new", ...knownHostsOption(files)]);
  if (!existsSync(fetched)) return null;
  const { stdout } = await outputOf(spawn("ssh-keygen", ["-l", "-f", fetched]));
  const [, digest, type] = /^\d+ (\S+) .*\((\S+)\)$/m.exec(stdout) ?? [];
  if (digest === undefined) return null;
  return { name, lines: readFileSync(fetched, "utf8"), fingerprint: `${type} ${digest}`, files };
}

function knownHostsOption(files: readonly string[]): string[] {
  return ["-o", `UserKnownHostsFile=${files.map((file) => `"${file}"`).join(" ")}`];
}

async function askToTrust(output: Output): Promise<void> {
  const canAsk = output.isTerminal && process.stdin.isTTY;
  if (canAsk && /^y(es)?$/i.test((await terminalPrompt(output)("Trust these keys? [y/N] ")).trim())) return;
  throw new QuorateError(
    "USAGE",
    "Nothing was done: the new ssh host keys were not accepted.",
    "If the fingerprints are right, answer y, or add --yes.",
  );
}

function store({ name, lines, files: [, file] }: NewKey, output: Output): void {
  if (file === undefined) return;
  try {
    mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
    const isCutShort = existsSync(file) && /[^\n]$/.test(readFileSync(file, "utf8"));
    appendFileSync(file, `${isCutShort ? "\n" : ""}${lines}`, { mode: 0o600 });
  } catch (error) {
    output.writeError(`The key of ${name} is trusted for this command only: ${(error as Error).message}\n`);
  }
}
