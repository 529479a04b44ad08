/**
 * Two hosts with their own kernel and one replicated disk, without the rest of Quorate. They run the real core and driver
 * (replication-guest.ts), and qemu-io writes numbered sectors as fast as it can. This class is their quorum and master.
 */
import { join } from "node:path";
import type { Writable } from "node:stream";
import type { CopyReport, DiskCopy, Replication } from "@quorate/contracts";
import { command } from "../../src/command.ts";
import { bedError, TOKEN_MS } from "../../src/emulated/cluster.ts";
import type { EmulatedHost } from "../../src/emulated/emulated-host.ts";
import { IMAGE_DIRECTORY } from "../../src/emulated/image-disk.ts";
import { StorageBed } from "../../src/emulated/storage-bed.ts";
import { waitUntil } from "../../src/processes.ts";
import { ROOT } from "../stand-in-plan.ts";

const SERVICE = "services/failover-actuator";
const ID = "0a1b2c3d";
const IMAGE = `${IMAGE_DIRECTORY}/disk.raw`;
const DEVICE = `/dev/quorate/${ID}-0`;
const SECTORS = 65_536;
/** The VM number, and the user that belongs to it. */
const [VM_NUMBER, VM_USER] = [1, 0x4000_0001];
const UNTIL_DISKLESS = "until grep -q ds:Diskless /proc/drbd; do sleep 0.2; done";
const WAIT_MS = 180_000;

interface Member {
  readonly host: EmulatedHost;
  input: Writable | null;
  hasQuorum: boolean;
  /** The record as this host last read it. */
  record?: Replication;
  use: "owner" | "unconfirmed" | "none";
  reports: CopyReport[];
  access: string;
}

/** Each run writes its own byte to the sectors 0, 1, 2, …, one at a time. */
interface Run {
  readonly byte: number;
  acknowledged: number;
}

export interface PairFault {
  readonly name: string;
  begin(bed: StorageBed, host: EmulatedHost): Promise<unknown> | void;
  /** The host boots at the end, so its core must be started again. */
  readonly reboots?: true;
  end(bed: StorageBed, host: EmulatedHost): Promise<unknown> | void;
}

export class ReplicatedPair {
  readonly bed: StorageBed;
  isEncrypted = false;
  #owner: Member;
  #peer: Member;
  #record: Replication;
  #run: Run = { byte: 0, acknowledged: 0 };
  readonly #log: string[] = [];

  constructor(bed: StorageBed) {
    this.bed = bed;
    const member = (host: EmulatedHost): Member => ({
      host,
      input: null,
      hasQuorum: true,
      use: "none",
      reports: [],
      access: "",
    });
    [this.#owner, this.#peer] = [member(bed.hosts[0]), member(bed.hosts[1])];
    const copy = ({ id: node }: EmulatedHost, stage: DiskCopy["stage"]): DiskCopy => ({
      ...{ id: `0000000${node}`, node, paths: [IMAGE], hasOwnFiles: stage === "blank" },
      ...{ stage, isCurrent: false, stamp: null },
    });
    this.#record = {
      ...{ id: ID, epoch: 1, vmNumber: VM_NUMBER, port: 17_400, secret: "secret", spared: [] },
      disks: [{ target: "vda", path: IMAGE, sizeBytes: SECTORS * 512 }],
      copies: [copy(bed.hosts[0], "source"), copy(bed.hosts[1], "blank")],
    };
  }

  static async build(): Promise<ReplicatedPair> {
    const bundle = [
      join(ROOT, "deploy/build/bundle.ts"),
      "test/vm/replication-guest.ts",
      "replication-guest.mjs",
    ];
    await command(["env", "-C", join(ROOT, SERVICE), process.execPath, ...bundle]);
    return new ReplicatedPair(await StorageBed.build(ROOT, { hasSlowTime: false }));
  }

  /** Resolves when the first host writes to two current copies. */
  async start(): Promise<void> {
    await Promise.all(
      [this.#owner, this.#peer].map(async (member) => {
        await member.host.boot();
        if (member === this.#owner) await member.host.run(`truncate -s ${SECTORS * 512} ${IMAGE}`);
        // Node starts much faster from the host's own disk.
        await member.host.run("cp -L /usr/local/bin/node /root/node; sync");
        this.#launch(member);
      }),
    );
    await this.#untilCurrent();
    await this.#grant(this.#owner);
    await this.#write(this.#owner);
  }

  /** Fails the writing host, lets the other one take over, and brings the first back. Returns the old run's counts. */
  async failOver(fault: PairFault): Promise<{ acknowledged: number; lost: number }> {
    const [from, to, run] = [this.#owner, this.#peer, this.#run];
    await fault.begin(this.bed, from.host);
    Object.assign(from, { hasQuorum: false, use: "unconfirmed" });
    await this.#grant(to);
    [this.#owner, this.#peer] = [to, from];
    const read = `dd if=${DEVICE} bs=1M iflag=direct status=none`;
    const expected = `<(tr '\\0' '\\${run.byte.toString(8)}' < /dev/zero)`;
    const firstOther = /(?:byte|char) (\d+)/.exec(
      (await to.host.try(`${read} | cmp - ${expected} 2>&1`)).stdout,
    )?.[1];
    const found = Math.floor(Number(firstOther) / 512);
    await this.#write(to);
    from.use = "none";
    await fault.end(this.bed, from.host);
    if (fault.reboots === true) this.#launch(from);
    // This is what its VM core does when it learns of the new owner. A process that waits for DRBD dies only later.
    await from.host.try(`setpriv --reuid ${VM_USER} --regid ${VM_USER} --clear-groups sh -c 'kill -KILL -1'`);
    from.hasQuorum = true;
    this.#tell();
    await this.#untilCurrent();
    await this.#compareCopies();
    // The old host's acknowledgements count up to its return.
    return { acknowledged: run.acknowledged, lost: Math.max(0, run.acknowledged - found) };
  }

  /** Commits a new secret. Returns what DRBD has on each host once both have changed, and the writes until then. */
  async replaceSecret(): Promise<{ after: string[]; written: number; hasReconnected: boolean }> {
    const onBoth = (script: string) => Promise.all(this.bed.hosts.map((host) => host.run(script)));
    const secrets = () => onBoth(`drbdsetup show quorate-${ID} | grep shared-secret`);
    const handshakes = async () => (await onBoth("dmesg | grep -c 'Peer authenticated'")).join();
    const [before, connections, { acknowledged }] = [await secrets(), await handshakes(), this.#run];
    this.#record = { ...this.#record, epoch: this.#record.epoch + 1, secret: `${this.#record.secret}-new` };
    this.#tell();
    let after = before;
    await this.#until("loads the new secret", async () => {
      after = await secrets();
      return after.every((secret) => !before.includes(secret));
    });
    const written = this.#run.acknowledged - acknowledged;
    return { after, written, hasReconnected: connections !== (await handshakes()) };
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.bed[Symbol.asyncDispose]();
  }

  async #compareCopies(): Promise<void> {
    const signal = (name: string) => this.#owner.host.run(`kill -${name} "$(cat /run/writer.pid)"`);
    const isIdle = "until grep -q ' lo:0 pe:0 ua:0 ap:0 ' /proc/drbd; do sleep 0.1; done";
    await signal("STOP");
    await this.#owner.host.run(isIdle);
    const read = `set -o pipefail; dd if=${IMAGE} bs=4M iflag=direct status=none | cksum`;
    const sums = await Promise.all(this.bed.hosts.map((host) => host.run(read)));
    if (new Set(sums).size > 1) throw bedError(`the copies differ: ${sums.join("")}`);
    await signal("CONT");
    const before = this.#run.acknowledged;
    await this.#until("writes again", () => this.#run.acknowledged > before + 10);
  }

  async #grant(member: Member): Promise<void> {
    member.use = "owner";
    this.#tell();
    await this.#until("gets the disk", () => member.access === "granted");
  }

  async #write({ host }: Member): Promise<void> {
    const run = { byte: (this.#run.byte % 255) + 1, acknowledged: 0 };
    this.#run = run;
    const commands = `seq -f 'write -P ${run.byte} %.0f 512' 0 512 ${(SECTORS - 1) * 512}`;
    const user = `setpriv --reuid ${VM_USER} --regid ${VM_USER} --clear-groups`;
    const script = `chown ${VM_USER} ${DEVICE}; echo $$ > /run/writer.pid
exec ${user} qemu-io -f raw -t none ${DEVICE} < <(${commands})`;
    host.follow(script, (line) => {
      if (line.includes("wrote 512/512")) run.acknowledged += 1;
    });
    await this.#until("writes", () => run.acknowledged > 10);
  }

  #untilCurrent(): Promise<void> {
    const isCurrent = ({ reports: [report] }: Member) =>
      report?.state === "current" && report.connection === "connected";
    const isRecorded = () => this.#record.copies.every((copy) => copy.isCurrent);
    const isWhole = () => [this.#owner, this.#peer].every(isCurrent) && isRecorded();
    return this.#until("has two current copies", isWhole);
  }

  async #until(what: string, check: () => boolean | Promise<boolean>): Promise<void> {
    if (await waitUntil(check, WAIT_MS, 50)) return;
    throw bedError(`no host ${what}:\n${this.#log.slice(-60).join("\n")}`);
  }

  #launch(member: Member): void {
    const { host } = member;
    const other = this.bed.other(host);
    const program = `/root/node /root/quorate/${SERVICE}/dist/replication-guest.mjs`;
    const script = `echo $$ > /run/core.pid; exec ${program} ${host.id} ${other.id} ${TOKEN_MS} ${host.address} ${other.address} 2>&1`;
    Object.assign(member, { reports: [], access: "" });
    member.input = host.follow(script, (line) => {
      this.#log.push(`${new Date().toISOString()} ${host.name}: ${line}`);
      if (!line.startsWith("{")) return;
      const { commit, toPeer, ...status } = JSON.parse(line) as { commit?: Replication; toPeer?: object };
      if (toPeer !== undefined)
        this.#send(member === this.#owner ? this.#peer : this.#owner, { fromPeer: toPeer });
      Object.assign(member, status);
      if (commit !== undefined) this.#commit(member, commit);
      this.#tell();
    });
    this.#tell();
  }

  #commit(member: Member, next: Replication): void {
    const isNext = next.epoch === this.#record.epoch + 1;
    if (member.hasQuorum && isNext) this.#record = next;
    this.#send(member, { commit: member.hasQuorum ? (isNext ? "stored" : "conflict") : "failed" });
  }

  #tell(): void {
    for (const member of [this.#owner, this.#peer]) this.#send(member);
  }

  /** A host without a quorum learns of no commit and no report. */
  #send(member: Member, more: object = {}): void {
    const other = member === this.#owner ? this.#peer : this.#owner;
    if (member.hasQuorum) member.record = this.#record;
    const peer = member.hasQuorum && other.hasQuorum ? other.reports : [];
    const encryption = { isOn: this.isEncrypted, isPeerOlder: false };
    member.input?.write(
      `${JSON.stringify({ record: member.record, use: member.use, peer, encryption, ...more })}\n`,
    );
  }
}

const signalCore = (name: string) => (_: StorageBed, host: EmulatedHost) =>
  host.run(`kill -${name} "$(cat /run/core.pid)"`);

export const PAIR_FAULTS = {
  powerCut: {
    name: "power-cut",
    begin: (_, host) => host.cutPower(),
    end: (_, host) => host.boot(),
    reboots: true,
  },
  cut: {
    name: "cut",
    begin: (bed, host) => bed.disconnect(host, ["cluster"]),
    end: (bed, host) => bed.reconnect(host),
  },
  /** The link is intact and the writer goes on, so only the new owner's disconnect stops it. */
  hang: { name: "hang", begin: signalCore("STOP"), end: signalCore("CONT") },
  /** The same, while the old host's core keeps asking to go on alone. */
  lostQuorum: { name: "lost-quorum", begin: () => {}, end: () => {} },
  freeze: { name: "freeze", begin: (_, host) => host.freeze(), end: (_, host) => host.thaw() },
  /** The writer goes on through the peer. Only the first run finds holes in its file. */
  fullDisk: {
    name: "full-disk",
    begin: (_, host) =>
      host.run(`for size in 64G 1G 64M 1M 4K; do while fallocate -l $size "$(mktemp ${IMAGE_DIRECTORY}/filler.XXXXXX)"; do :; done; done
${UNTIL_DISKLESS}; sleep 1`),
    end: (_, host) => host.run(`rm ${IMAGE_DIRECTORY}/filler.*`),
  },
  /** The primary then reaches no data at all. It resolves only if DRBD's handler kills the writer. */
  failedDiskAndCut: {
    name: "failed-disk-and-cut",
    async begin(bed, host) {
      await host.run(`chattr +i ${IMAGE}; ${UNTIL_DISKLESS}; kill -STOP "$(cat /run/core.pid)"`);
      await bed.disconnect(host, ["cluster"]);
      const isAlive = `grep -qs '^ShdPnd:\\s0*$' "/proc/$(cat /run/writer.pid)/status"`;
      await host.run(`while ${isAlive}; do sleep 0.5; done`, { timeoutMs: WAIT_MS });
    },
    async end(bed, host) {
      await host.run(`chattr -i ${IMAGE}; kill -CONT "$(cat /run/core.pid)"`);
      await bed.reconnect(host);
    },
  },
  /** The control: the old host's fence-peer handler succeeds without a commit. */
  withoutFence: {
    name: "without-fence",
    async begin(bed, host) {
      await signalCore("STOP")(bed, host);
      await host.run(`touch /var/lib/quorate/replication/${ID}/alone`);
    },
    end: signalCore("CONT"),
  },
} satisfies Record<string, PairFault>;
