/** Runs deploy/ansible with Debian's Ansible, from the test bed's client. */
import { cpSync, globSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inNamespaces, tryCommand } from "../../src/command.ts";
import type { DebianHosts } from "../../src/debian/debian-hosts.ts";
import { ROOT } from "../stand-in-plan.ts";

const LIMIT_MS = 400_000;
/** The test hosts accept the key in this directory, and its known_hosts lists theirs. */
const SSH_DIRECTORY = join(ROOT, ".toolchain/debian-bookworm/root/.ssh");

export interface PlayResult {
  code: number;
  output: string;
  /** Each changed task, as `task` or `task: item`, once for all hosts. */
  changes: string[];
}

/** A copy of the example, completed as the manual says. */
export class Playbook {
  readonly #hosts: DebianHosts;
  readonly #directory = mkdtempSync(join(tmpdir(), "quorate-ansible-"));

  constructor(hosts: DebianHosts, definitions: Readonly<Record<string, string>>) {
    this.#hosts = hosts;
    cpSync(join(ROOT, "deploy/ansible"), this.#directory, { recursive: true });
    const [debianPackage = ""] = globSync(join(ROOT, "dist/quorate_*_amd64.deb"));
    symlinkSync(debianPackage, join(this.#directory, "quorate.deb"));
    mkdirSync(join(this.#directory, "vms"));
    for (const [name, xml] of Object.entries(definitions)) this.write(`vms/${name}.xml`, xml);
  }

  write(file: string, text: string): void {
    writeFileSync(join(this.#directory, file), text);
  }

  /** `variables` override those of the example. */
  async run(variables: object, ...options: string[]): Promise<PlayResult> {
    this.write("variables.json", JSON.stringify(variables));
    // The pid namespace ends the agent and ssh's shared connections with the play.
    const isolated = [
      "unshare",
      "--pid",
      "--fork",
      "--kill-child",
      "--mount-proc",
      `--wd=${this.#directory}`,
    ];
    const withAgent = [
      "ssh-agent",
      "sh",
      "-c",
      'ssh-add -q "$0" && exec "$@"',
      `${SSH_DIRECTORY}/id_ed25519`,
    ];
    const play = ["ansible-playbook", "-i", "inventory.yml", "site.yml", "-e", "@variables.json", ...options];
    const { code, stdout, stderr } = await tryCommand(
      inNamespaces(this.#hosts.network.clientPid(), "network", [...isolated, ...withAgent, ...play]),
      {
        timeoutMs: LIMIT_MS,
        env: {
          PATH: "/usr/sbin:/usr/bin:/sbin:/bin",
          LANG: "C.UTF-8",
          HOME: this.#directory,
          TMPDIR: this.#directory,
          ANSIBLE_SSH_COMMON_ARGS: `-F none -o UserKnownHostsFile=${SSH_DIRECTORY}/known_hosts`,
        },
      },
    );
    return { code, output: stdout + stderr, changes: changesIn(stdout) };
  }

  remove(): void {
    rmSync(this.#directory, { recursive: true, force: true });
  }
}

function changesIn(output: string): string[] {
  const changes = output.split(/^TASK \[(?:quorate : )?/m).flatMap((section) => {
    const task = section.slice(0, section.indexOf("]"));
    return [...section.matchAll(/^changed: \[[^\]]*\](?: => \(item=(.*?)\)(?: =>|$))?/gm)].map(([, item]) =>
      item === undefined ? task : `${task}: ${item}`,
    );
  });
  return [...new Set(changes)];
}
