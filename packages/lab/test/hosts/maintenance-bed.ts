/** Stock hosts with three VMs. Clients write through each guest throughout, and on request through the cluster address. */
import { join } from "node:path";
import { vi } from "vitest";
import { z } from "zod";
import { question } from "../../src/cluster/query.ts";
import { inNamespaces } from "../../src/command.ts";
import type { DebianHost } from "../../src/debian/debian-host.ts";
import type { DebianHosts, DebianHostsPlan } from "../../src/debian/debian-hosts.ts";
import { type GuestObservation, guestOf, GuestWatch, VIP } from "../../src/index.ts";
import { ASSETS } from "../../src/paths.ts";
import { inviteWitness } from "../../src/test-bed.ts";
import { LabProcess } from "../../src/watch/lab-process.ts";
import { NotificationSchema } from "../support/notifications.ts";
import { expectNoHarm, bootCounts } from "./no-harm.ts";
import { startHosts, untilConverged } from "./stock-cluster.ts";
import { copyGuestImage, installedXml } from "./stock-vm.ts";

export const POLL = { timeout: 300_000, interval: 500 };
const LONG = { timeoutMs: POLL.timeout };
const VMS = [1, 2, 3];

const RunSchema = z.object({ maintenance: z.object({ state: z.string(), text: z.string() }).optional() });
const ListSchema = z.object({ machines: z.array(z.object({ node: z.int().nullable() })) });

export class MaintenanceBed {
  readonly hosts: DebianHosts;
  /** `quorate up` numbers them from 1. */
  readonly cluster: readonly DebianHost[];
  readonly first: DebianHost;
  readonly guests: GuestWatch;
  readonly #answers: GuestObservation;

  private constructor(hosts: DebianHosts, size: number, guests: GuestWatch) {
    this.hosts = hosts;
    this.cluster = hosts.hosts.slice(0, size);
    this.first = hosts.host(2);
    this.guests = guests;
    this.#answers = guests.observe();
  }

  /** With two hosts, the third computer is their witness. `prepare` runs on each host before the cluster is created. */
  static async start(
    size: 2 | 3,
    plan: Partial<DebianHostsPlan> = {},
    prepare?: (host: DebianHost) => Promise<void>,
  ): Promise<MaintenanceBed> {
    const hosts = await startHosts({ ...plan, guests: VMS.length });
    const bed = new MaintenanceBed(
      hosts,
      size,
      await GuestWatch.start(hosts.network, { intervalMs: 50, timeoutMs: 2000 }),
    );
    const { first, cluster } = bed;
    await Promise.all([hosts.follow("install"), copyGuestImage(cluster)]);
    if (prepare !== undefined) await Promise.all(cluster.map(prepare));
    const addresses = cluster.map(({ address }) => address).join(" ");
    await first.run(
      `quorate up ${addresses} --address ${VIP}/24 --service vmmgr.service --port 1500 --token 3000 --yes`,
      LONG,
    );
    if (size === 2) await inviteWitness(first, hosts.host(8));
    for (const number of VMS)
      await first.run(`quorate vm define --node ${((number - 1) % size) + 1} -`, {
        input: installedXml(`web${number}`, guestOf(number)),
      });
    await bed.onAll(
      "umask 077; printf 'command {\\n run: /usr/bin/tee -a /root/notified\\n}\\n' > /etc/quorate/notify.conf; touch /root/notified",
    );
    await bed.settle();
    return bed;
  }

  onAll(script: string): Promise<string[]> {
    return Promise.all(this.cluster.map((host) => host.run(script)));
  }

  bootIds(): Promise<string[]> {
    return this.onAll("cat /proc/sys/kernel/random/boot_id");
  }

  /** Waits until nothing is degraded and all guests answer. Returns how often each has booted. */
  async settle(): Promise<number[]> {
    await untilConverged(this.cluster);
    const counts = await bootCounts(this.guests, this.#answers, this.first);
    expectNoHarm(this.guests, this.#answers);
    return counts;
  }

  /** Writes through the cluster address during `work`. Each host's service stores what it has acknowledged. */
  async writeThroughAddress(work: () => Promise<void>): Promise<{ lost: string[]; hosts: number }> {
    const { network } = this.hosts;
    await this.onAll(": > /var/lib/service-writes");
    const acknowledged: string[] = [];
    const client = [process.execPath, join(ASSETS, "service-writer.mjs"), `http://${VIP}:1500`];
    const onLine = (line: string) => void acknowledged.push(line);
    const writer = await LabProcess.start(
      network,
      inNamespaces(network.clientPid(), "network", client),
      { onLine },
      /^\d/,
    );
    try {
      await work();
    } finally {
      await writer.stop();
    }
    const files = await this.onAll("cat /var/lib/service-writes");
    const stored = new Set(files.join("").split("\n"));
    return { lost: acknowledged.filter((each) => !stored.has(each)), hosts: files.filter(Boolean).length };
  }

  /** The run as the first host that answers shows it. */
  async run() {
    return RunSchema.parse((await this.#ask("status")) ?? {}).maintenance;
  }

  async untilRunEnds() {
    await vi.waitUntil(async () => ((await this.run())?.state ?? "running") !== "running", POLL);
    return this.run();
  }

  async vmNodes(): Promise<(number | null)[]> {
    return ListSchema.parse(await this.#ask("vms")).machines.map(({ node }) => node);
  }

  async notified(): Promise<string[]> {
    const lines = (await this.onAll("cat /root/notified")).join("").split("\n").filter(Boolean);
    return lines.map((line) => NotificationSchema.parse(JSON.parse(line)).title).sort();
  }

  async #ask(what: "status" | "vms"): Promise<unknown> {
    for (const host of this.cluster) {
      const answer = await host.try(question(what).join(" ")).catch(() => null);
      if (answer?.code === 0) return JSON.parse(answer.stdout);
    }
    return null;
  }

  async stop(): Promise<void> {
    await this.guests.stop();
    await this.hosts.stop();
  }
}
