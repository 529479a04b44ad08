/** Debian hosts that are configured like those of another distribution, with guests that are watched from outside. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import type { DebianHost } from "../../src/debian/debian-host.ts";
import { DebianHosts } from "../../src/debian/debian-hosts.ts";
import { type GuestObservation, guestOf, GuestWatch } from "../../src/index.ts";
import { ASSETS } from "../../src/paths.ts";
import { NEW } from "../hosts/manual.ts";
import { bootCounts } from "../hosts/no-harm.ts";
import { firstCluster } from "../hosts/stock-cluster.ts";
import { copyGuestImage, installedXml } from "../hosts/stock-vm.ts";
import { ROOT } from "../stand-in-plan.ts";

export type Variant = "ubuntu" | "el" | "pacemaker";

export const LONG = { timeoutMs: 300_000 };
export const POLL = { timeout: 120_000, interval: 500 };
export const ADDRESSES = "172.31.223.46 172.31.223.47 172.31.223.48";

export const definitionOf = (number: number) =>
  installedXml(`web${number}`, guestOf(number)).replace(/<emulator>.*/, "");

export async function configure(host: DebianHost, variant: Variant): Promise<void> {
  await copyGuestImage([host]);
  if (variant === "pacemaker") return;
  await host.run(readFileSync(join(ASSETS, `like-${variant}.sh`), "utf8"));
  await host.reboot();
  // NetworkManager sets the bridge up only after the boot has ended.
  if (variant === "el") await host.run("nm-online --wait-for-startup --quiet --timeout 120");
}

export async function jsonOf(host: DebianHost, command: string): Promise<unknown> {
  const { stdout, stderr } = await host.try(`${command} --json`, LONG);
  return stdout === "" ? stderr : JSON.parse(stdout);
}

export class VariantBed {
  readonly hosts: DebianHosts;
  readonly cluster: readonly DebianHost[];
  readonly guests: GuestWatch;
  readonly answers: GuestObservation;

  private constructor(hosts: DebianHosts, guests: GuestWatch) {
    this.hosts = hosts;
    this.cluster = firstCluster(hosts);
    this.guests = guests;
    this.answers = guests.observe();
  }

  static async start(variant: Variant, guests: number): Promise<VariantBed> {
    const hosts = await DebianHosts.start({ root: ROOT, suite: variant, guests, later: [NEW] });
    await Promise.all(firstCluster(hosts).map((host) => configure(host, variant)));
    return new VariantBed(hosts, await GuestWatch.start(hosts.network, { intervalMs: 50, timeoutMs: 2000 }));
  }

  get first(): DebianHost {
    return this.hosts.host(2);
  }

  boots(): Promise<number[]> {
    return bootCounts(this.guests, this.answers, this.first);
  }

  async moveVm(vm: string, to: DebianHost): Promise<void> {
    const { node } = z.object({ node: z.int() }).parse(await jsonOf(this.first, `quorate vm show ${vm}`));
    if (this.cluster[node - 1] !== to) await this.first.run(`quorate vm move ${vm} ${to.name}`);
  }

  async stop(): Promise<void> {
    await this.guests.stop();
    await this.hosts.stop();
  }
}
