/** Runs the real core and driver (replication-guest.ts) on two hosts, and is their quorum. */
import { join } from "node:path";
import type { Writable } from "node:stream";
import type { CopyReport, Reason, Replication } from "@quorate/contracts";
import { command } from "../../../src/command.ts";
import { waitUntil } from "../../../src/processes.ts";
import type { UserModeHost } from "../../../src/user-mode/user-mode-host.ts";
import { ROOT } from "../../stand-in-plan.ts";

const SERVICE = "services/failover-actuator";
const TOKEN_MS = 3000;
/** The timeout only catches hangs. */
const WAIT_MS = 300_000;
/** This kernel's nftables cannot filter IP. So this `nft` loads nothing, and IPsec's policies alone keep clear text in. */
const WITHOUT_NFTABLES = `printf '#!/bin/sh\\n[ $1 = -f ] && cat >/dev/null\\n' >/run/bin/nft; chmod +x /run/bin/nft`;

/** The file of a release is replication-guest.ts, bundled with that release's packages. */
export type Version = "checkout" | "1.1.0";

export interface Member {
  readonly host: UserModeHost;
  version: Version;
  /** Null while the core does not run. */
  input: Writable | null;
  use: "owner" | "none";
  reports: CopyReport[];
  access: string;
  /** The outcome of the last order to grow. */
  grown?: string;
  /** What `quorate status` would list about encryption. */
  problems?: Reason[];
}

export async function bundleCore(): Promise<void> {
  const bundle = [
    join(ROOT, "deploy/build/bundle.ts"),
    "test/vm/replication-guest.ts",
    "replication-guest.mjs",
  ];
  await command(["env", "-C", join(ROOT, SERVICE), process.execPath, ...bundle]);
}

export class Cores {
  readonly members: readonly Member[];
  record: Replication;
  resyncMibPerS = 50;
  /** `hostKey` stands for the keys in the node list. With `removed`, that host has left it. */
  encryption: { isOn: boolean; hostKey?: string; removed?: number } = { isOn: false };
  readonly #sent = new WeakMap<Writable, string>();
  readonly #log: string[] = [];
  #crash: string | undefined;

  constructor(hosts: readonly UserModeHost[], versions: readonly Version[], record: Replication) {
    this.record = record;
    this.members = hosts.map((host, index) => ({
      ...{ host, version: versions[index] ?? "checkout" },
      ...{ input: null, use: "none", reports: [], access: "" },
    }));
  }

  other(member: Member): Member {
    return this.members.find((each) => each !== member) ?? member;
  }

  launch(member: Member): void {
    const [{ host, version }, peer] = [member, this.other(member).host];
    const released = `/root/quorate/packages/lab/test/storage/power-cuts/replication-guest-${version}.mjs.gz`;
    const [unpack, program] =
      version === "checkout"
        ? ["", `/root/quorate/${SERVICE}/dist/replication-guest.mjs`]
        : [`gzip -dc ${released} >/tmp/core.mjs;`, "/tmp/core.mjs"];
    const values = [host.id, peer.id, TOKEN_MS, host.address, peer.address].join(" ");
    const script = `exec 2>&1; ${WITHOUT_NFTABLES}; ${unpack} sh -c 'echo $$ >/run/core.pid; exec ${host.node} ${program} ${values}'; echo "ended $?"`;
    const input: Writable = host.follow(script, (line) => {
      if (member.input !== input) return;
      this.note(`${host.name}: ${line}`);
      if (line.startsWith("ended")) this.#crash = `the core of ${host.name} ${line}`;
      if (!line.startsWith("{")) return;
      const { commit, toPeer, ...status } = JSON.parse(line) as { commit?: Replication; toPeer?: object };
      if (toPeer !== undefined) this.send(this.other(member), { fromPeer: toPeer });
      Object.assign(member, status);
      if (commit !== undefined) {
        const isNext = commit.epoch === this.record.epoch + 1;
        if (isNext) this.record = commit;
        this.send(member, { commit: isNext ? "stored" : "conflict" });
      }
      this.tell();
    });
    member.input = input;
    this.tell();
  }

  /** Takes a host out of the view, because its core has ended. */
  forget(member: Member): void {
    Object.assign(member, { input: null, reports: [], access: "" });
    this.tell();
  }

  /** DRBD goes on. */
  async stop(member: Member): Promise<void> {
    this.forget(member);
    await member.host.run(`kill -KILL "$(cat /run/core.pid)"`);
  }

  /** Ends the core as its host's shutdown does. */
  async shutDown(member: Member): Promise<void> {
    member.input?.end();
    this.forget(member);
    await member.host.run('while [ -d "/proc/$(cat /run/core.pid)" ]; do sleep 0.1; done');
  }

  /** Restarts the core in another version. */
  async install(member: Member, version: Version): Promise<void> {
    await this.stop(member);
    member.version = version;
    this.launch(member);
  }

  change(change: Partial<Replication>): void {
    this.record = { ...this.record, ...change, epoch: this.record.epoch + 1 };
    this.tell();
  }

  tell(): void {
    for (const member of this.members) this.send(member, {});
  }

  send(member: Member, more: object): void {
    const { record, resyncMibPerS } = this;
    const { reports: peer, version } = this.other(member);
    const encryption = { ...this.encryption, isPeerOlder: version !== "checkout" };
    const view = { record, resyncMibPerS, encryption, use: member.use, peer, ...more };
    const line = `${JSON.stringify(view)}\n`;
    if (member.input === null || (this.#sent.get(member.input) === line && Object.keys(more).length === 0))
      return;
    this.#sent.set(member.input, line);
    member.input.write(line);
  }

  note(line: string): void {
    this.#log.push(`${new Date().toISOString()} ${line}`);
  }

  async until(what: string, check: () => boolean): Promise<void> {
    const isInTime = await waitUntil(() => this.#crash !== undefined || check(), WAIT_MS, 20);
    if (this.#crash !== undefined) throw this.failure(this.#crash);
    if (!isInTime) throw this.failure(`timed out before ${what}`);
  }

  failure(message: string): Error {
    const kernels = this.members.map(({ host }) =>
      host.console
        .match(/^.*drbd.*$/gm)
        ?.slice(-60)
        .join("\n"),
    );
    return new Error([message, this.#log.slice(-80).join("\n"), ...kernels].join("\n\n"));
  }
}
