/** A cluster with two equal guests on one host, of which Quorate manages one, and a client for each. */
import { existsSync } from "node:fs";
import { QuorateError } from "@quorate/contracts";
import { LAB_NODES } from "../../configuration.ts";
import type { DebianHost } from "../../debian/debian-host.ts";
import { DebianHosts } from "../../debian/debian-hosts.ts";
import type { Guest } from "../../guest/guests.ts";
import { ROOT } from "../../paths.ts";
import { poll, waitUntil } from "../../processes.ts";
import { pick } from "../../soak/steps.ts";
import { Client } from "./client.ts";
import { diskBytes, guestXml, MANAGED, TWIN } from "./guest.ts";
import { type ClusterPlan, formCluster, LONG, plugManagement } from "./hosts.ts";
import { masterIfWhole } from "./whole.ts";

export const SIDES = ["master", "other"] as const;
/** Whether the guests' host is the master's. */
export type Side = (typeof SIDES)[number];

const LIMIT_MS = 240_000;
/** Right after a fault the cluster still looks whole, so it must do so for longer than the default token. */
const CALM_MS = 2000;
const POLL_MS = 500;

const LOGS = `quorate status; quorate log | tail -n 60
tail -n 150 /var/lib/quorate/log/*.log /var/log/libvirt/qemu/*-serial.log`;

export class TwinBed {
  readonly debian: DebianHosts;
  /** The host of both guests, which the events hit. */
  readonly home: DebianHost;
  readonly others: readonly DebianHost[];
  readonly managed: Client;
  readonly twin: Client;

  private constructor(debian: DebianHosts) {
    this.debian = debian;
    this.home = pick(debian.hosts, LAB_NODES.length - 1);
    this.others = debian.hosts.filter((host) => host !== this.home);
    this.managed = new Client(debian.network.clientPid(), MANAGED.address);
    this.twin = new Client(debian.network.clientPid(), TWIN.address);
  }

  static async start(plan: ClusterPlan): Promise<TwinBed> {
    const bed = new TwinBed(await DebianHosts.start({ root: ROOT, guests: 2, diskBytes: diskBytes() }));
    try {
      await formCluster(bed.debian, plan);
      // The adoption migrates the guest, so it begins on another host.
      const first = pick(bed.others, 0);
      await Promise.all([define(first, MANAGED), define(bed.home, TWIN)]);
      await bed.#requireCalm();
      // This fails unless the guest agent answers.
      await first.run(`virsh domtime ${MANAGED.name}`);
      await first.run(`quorate vm adopt ${MANAGED.name} --yes`, LONG);
    } catch (error) {
      await bed[Symbol.asyncDispose]();
      throw error;
    }
    return bed;
  }

  /** Undoes what the last event left: both guests then commit on their host, and the master is where `side` says. */
  async arrange(side: Side): Promise<void> {
    const { home } = this;
    if (!home.isOn) {
      await home.boot();
      await plugManagement(this.debian, home);
      await home.run(`virsh start ${TWIN.name}`, LONG);
    }
    let master = await this.#requireCalm(0);
    if (!runsManaged(home)) {
      await home.run(`quorate vm move ${MANAGED.name} ${home.name}`, LONG);
      master = await this.#requireCalm();
    }
    if ((master === home) === (side === "master")) return;
    await home.run(`quorate master move ${(side === "master" ? home : pick(this.others, 0)).name}`, LONG);
    await this.#requireCalm();
  }

  /** Waits for each guest's next commit. Returns false on timeout. */
  untilCommits(): Promise<boolean> {
    const startMs = performance.now();
    const clients = this.home.isOn ? [this.managed, this.twin] : [this.managed];
    return waitUntil(() => clients.every((client) => client.hasCommittedSince(startMs)), LIMIT_MS);
  }

  /**
   * Waits until both guests commit and the cluster has been whole for `calmMs`, and returns the master's host. While the
   * guests' host is off, it waits only for the managed guest. Returns null on timeout.
   */
  async untilCalm(calmMs = CALM_MS): Promise<DebianHost | null> {
    if (!(await this.untilCommits())) return null;
    if (!this.home.isOn) return pick(this.others, 0);
    let sinceMs = performance.now();
    const check = async () => {
      const master = await masterIfWhole(this.debian.hosts);
      if (master === null) sinceMs = performance.now();
      return performance.now() - sinceMs >= calmMs ? master : null;
    };
    const master = await poll(check, LIMIT_MS, POLL_MS);
    return master !== null && (await this.untilCommits()) ? master : null;
  }

  async logs(): Promise<string> {
    const hosts = this.debian.hosts.filter((host) => host.isOn);
    const logs = hosts.map(async (host) => `# ${host.name}\n${(await host.try(LOGS)).stdout}`);
    return (await Promise.all(logs)).join("\n");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.managed, this.twin].map((client) => client[Symbol.asyncDispose]()));
    await this.debian.stop();
  }

  async #requireCalm(calmMs = CALM_MS): Promise<DebianHost> {
    const master = await this.untilCalm(calmMs);
    if (master !== null) return master;
    const message = `a guest does not commit, or the cluster is not whole:\n${await this.logs()}`;
    throw new QuorateError("SERVICE_FAILED", message, "The hosts' logs are above; run it again.");
  }
}

export function runsManaged(host: DebianHost): boolean {
  return existsSync(host.pathOf(`/run/libvirt/qemu/${MANAGED.name}.pid`));
}

async function define(host: DebianHost, guest: Guest): Promise<void> {
  await host.run(`cat > ~/guest.xml; virsh define ~/guest.xml; virsh start ${guest.name}`, {
    ...LONG,
    input: guestXml(guest),
  });
}
